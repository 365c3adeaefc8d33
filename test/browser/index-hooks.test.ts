/** The hooks of `dynamesh/indexes/react`, with inline arguments and under StrictMode. */
import { createElement, StrictMode } from 'react'
import { flushSync } from 'react-dom'
import { createRoot } from 'react-dom/client'
import { expect, onTestFinished, test } from 'vitest'
import { createPeer, encrypted, number, record, text } from '../../src/entry/browser-split.ts'
import { useConflicts, useIndex, useIndexCount, useSearch } from '../../src/entry/indexes-react.ts'
import { useEntries } from '../../src/entry/react.ts'
import { eventually } from '../setup/until.ts'

const idsOf = ({ entries }: { entries: readonly { id: string }[] }) =>
  entries.map(({ id }) => id).join('')

test('a list stays while the user types, and never shows the entries of another list', async () => {
  const peer = await createPeer({ cluster: 'home', storage: 'memory' })
  const root = createRoot(document.createElement('div'))
  onTestFinished(async () => {
    root.unmount()
    await peer.stop()
  })
  const logOf = (list: string) =>
    peer.collection(list, { of: record({ at: number(), note: text() }) })
  function useAll(list: string | undefined, typed: string) {
    const log = list === undefined ? undefined : logOf(list)
    return {
      latest: useIndex(log, { name: 'at', keys: ({ at }) => [[at]] }, { reverse: true, limit: 2 }),
      late: useIndexCount(log, { name: 'at', keys: ({ at }) => [[at]] }, { from: [2] }),
      found: useSearch(log, ({ note }) => note, typed, { limit: 1, orderBy: ({ at }) => at }),
      conflicts: useConflicts(log, { limit: 5 })
    }
  }
  const renders: ReturnType<typeof useAll>[] = []
  function Log({ list, typed }: { readonly list: string | undefined; readonly typed: string }) {
    renders.push(useAll(list, typed))
    return null
  }
  const last = () => renders.at(-1) as ReturnType<typeof useAll>
  const show = (list: string | undefined, typed: string) =>
    flushSync(() => root.render(createElement(StrictMode, {}, createElement(Log, { list, typed }))))
  const untilShown = (...expected: unknown[]) =>
    eventually(() => {
      const { latest, late, found, conflicts } = last()
      expect([idsOf(latest), late.count, idsOf(found), found.count]).toEqual(expected)
      expect(found).toMatchObject({ isWhole: true, isStale: false, progress: undefined })
      expect(conflicts).toMatchObject({ isWhole: true, count: 0 })
    })

  show(undefined, 'fe')
  expect(last().found).toMatchObject({ isKnown: false, entries: [], count: 0 })
  for (const [at, note] of ['feed', 'fever', 'fed'].entries())
    await logOf('log').put('abc'.charAt(at), { at, note })
  show('log', 'fe')
  await untilShown('cb', 1, 'a', 3)

  const before = last()
  renders.length = 0
  show('log', 'fev')
  await untilShown('cb', 1, 'b', 1)
  expect(renders.filter(({ found }) => found.entries.length === 0)).toEqual([])
  expect(last().latest).toBe(before.latest)

  await logOf('log').put('d', { at: 3, note: 'Fever' })
  await untilShown('dc', 2, 'b', 2)

  renders.length = 0
  show('other', 'fev')
  await untilShown('', 0, '', 0)
  expect(renders.filter(({ found }) => found.entries.length > 0)).toEqual([])
})

test('a list and a search read by the encryption keys of the latest render', async () => {
  await using peer = await createPeer({ cluster: 'home', storage: 'memory' })
  const element = document.createElement('div')
  const root = createRoot(element)
  onTestFinished(() => root.unmount())
  const notesBy = (ids: readonly string[]) => {
    const keys = ids.map(id => ({ id, key: new Uint8Array(32).fill(id.length) }))
    return peer.collection('notes', { of: encrypted(text(), keys) })
  }
  function Notes({ ids }: { readonly ids: readonly string[] }): string {
    const notes = notesBy(ids)
    return `${idsOf(useEntries(notes))} ${idsOf(useSearch(notes, note => note, 'tea'))}`
  }
  await notesBy(['old']).put('a', 'tea')
  await notesBy(['newer']).put('b', 'tea')
  root.render(createElement(Notes, { ids: ['old'] }))
  await eventually(() => expect(element.textContent).toBe('a a'))
  root.render(createElement(Notes, { ids: ['old', 'newer'] }))
  await eventually(() => expect(element.textContent).toMatch(/^ab (ab|ba)$/))
})

test('an inline closure is followed when its value changes, and costs no pass for each render', async () => {
  await using peer = await createPeer({ cluster: 'home', storage: 'memory' })
  const element = document.createElement('div')
  const root = createRoot(element)
  onTestFinished(() => root.unmount())
  const notes = peer.collection('notes', { of: record({ title: text(), body: text() }) })
  let decoded = 0
  const decode: typeof notes.decode = (...entry) => (decoded++, notes.decode(...entry))
  function Notes({ field }: { readonly field: 'title' | 'body' }): string {
    const found = useSearch({ ...notes, decode }, note => note[field], 'tea')
    return `${field} ${found.isWhole} ${idsOf(found)}`
  }
  const show = (field: 'title' | 'body') =>
    flushSync(() => root.render(createElement(StrictMode, {}, createElement(Notes, { field }))))
  const untilShown = (expected: string) =>
    eventually(() => expect(element.textContent).toBe(expected))

  // Both functions agree on the empty list, and differ only for an entry that comes later.
  show('title')
  await untilShown('title true ')
  show('body')
  await notes.put('a', { title: 'milk', body: 'tea' })
  await untilShown('body true a')
  show('title')
  expect(element.textContent).toBe('title false ')
  await untilShown('title true ')

  // The one entry for which they differ is neither shown nor among those that were read last.
  await peer.batch(batch => {
    for (let at = 0; at < 500; at++) batch.put(notes, `n${at}`, { title: 'x', body: 'x' })
  })
  await notes.put('z', { title: 'tea', body: 'tea' })
  await untilShown('title true z')
  show('body')
  await untilShown('body true az')

  decoded = 0
  for (let render = 0; render < 100; render++) {
    show('body')
    expect(element.textContent).toBe('body true az')
    await notes.get('a')
  }
  expect(decoded).toBeLessThan(5 * 500)
})
