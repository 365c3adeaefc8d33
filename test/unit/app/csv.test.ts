/** The CSV of an app's downloads. */
import { expect, test } from 'vitest'
import { csvOf } from '../../../src/app/csv/write.ts'

test('no text begins a formula, and a negative number stays a number', () => {
  expect(csvOf([['=1+1', 'a;=b', 'a "b"', -2]])).toBe(`\uFEFF"'=1+1","a;'=b","a ""b""",-2\r\n`)
})

test('each kind of value has a cell, with the chosen separator and decimal mark', () => {
  const row = [1.5, true, null, undefined, new Date(0), new Date(NaN), [1]]
  expect(csvOf([row], { separator: ';', decimal: 'comma' })).toBe(
    '\uFEFF1,5;true;;;1970-01-01T00:00:00.000Z;;"[1]"\r\n'
  )
})

test.each([
  [undefined, {}, /array of arrays/],
  [[{ cents: 1 }], {}, /array of arrays/],
  [[], { separator: '=' }, /separator/],
  [[], { decimal: ',' }, /decimal/]
])('the rows %j with the options %j are refused', (rows, options, message) => {
  expect(() => csvOf(rows as never, options as never)).toThrow(message)
})
