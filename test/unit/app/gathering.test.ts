/** When the changes of an app wait for each other. */
import { expect, test } from 'vitest'
import { Gathering } from '../../../src/app/jobs/gathering.ts'

const timesMs = (apartMs: number) => Array.from({ length: 200 }, (_, at) => 1 + at * apartMs)

test('of ten changes a second, none waits', () => {
  const gathering = new Gathering()
  expect(timesMs(100).map(atMs => gathering.dueMsOf(atMs))).toEqual(timesMs(100))
})

test('a hundred changes a second share four turns, until the app is quiet again', () => {
  const gathering = new Gathering()
  const dueMs = timesMs(10).map(atMs => gathering.dueMsOf(atMs))
  expect(new Set(dueMs.slice(100))).toEqual(new Set([1250, 1500, 1750, 2000]))
  expect(gathering.dueMsOf(3101)).toBe(3101)
})
