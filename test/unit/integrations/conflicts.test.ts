/** Conflicts show wherever entries show, also when nothing else of an entry changes. */
import { createCollection } from '@tanstack/db'
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { derive } from '../../../src/entry/derive.ts'
import { conflictsOf, indexOf, searchOf } from '../../../src/entry/indexes.ts'
import { resolveConflicts, text, type Conflicts } from '../../../src/entry/public.ts'
import { renderedEntries, renderedEntry } from '../../../src/entry/rendered.ts'
import { dynameshOptions } from '../../../src/entry/tanstack.ts'
import { testCluster } from '../../../src/entry/testing.ts'
import { earlyRows } from '../../../src/app/rendered/early-rows.ts'
import type { Live } from '../../../src/store/support/live.ts'
import { eventually } from '../../setup/until.ts'
import { reconnect, twoUsers } from '../app/devices.ts'
import { itemsOf, renamedApart, type Item } from './renamed-apart.ts'

type Shown = { readonly value: Item | undefined; readonly conflicts?: Conflicts<Item> } | undefined

const titlesOf = (shown: Shown): readonly unknown[] => [
  shown?.value?.title,
  ...(shown?.conflicts?.title ?? []).map(({ value }) => value)
]

function followed<State>(live: Live<State>): () => State {
  let latest = live.snapshot()
  onTestFinished(live.subscribe(state => void (latest = state)))
  return () => latest
}

function lastOf<State>(states: AsyncIterable<State>): () => State | undefined {
  let latest: State | undefined
  void (async () => {
    for await (const state of states) latest = state
  })().catch(() => undefined)
  return () => latest
}

test('each view notices a losing value that arrives, and one that is dismissed', async () => {
  const { ada, ben } = await renamedApart()
  const items = itemsOf(ben)
  const table = createCollection(dynameshOptions(items))
  onTestFinished(() => table.cleanup())
  await table.preload()
  const byTitle = indexOf(items, { name: 'title', keys: ({ title }) => [[title]] })
  const [live, liveEntry] = [followed(items.live()), followed(items.liveEntry('milk'))]
  const indexed = followed(byTitle.live())
  const found = followed(searchOf(items, ({ title }) => title).live('milk'))
  const toReview = followed(conflictsOf(items).liveCount())
  const [watched, watchedEntry] = [lastOf(items.watch()), lastOf(items.watch('milk'))]
  let changed: Shown
  void (async () => {
    for await (const { changes } of items.changes()) changed = changes.at(-1) ?? changed
  })().catch(() => undefined)
  const untilAllShow = (...titles: readonly string[]) =>
    eventually(async () => {
      const row = table.get('milk')
      const views: Record<string, Shown> = {
        live: live().entries[0],
        liveEntry: liveEntry(),
        watched: watched()?.entries[0],
        watchedEntry: watchedEntry(),
        changed,
        indexed: indexed().entries[0],
        found: found().entries[0],
        queried: (await byTitle.entries()).entries[0],
        row: { value: row, ...(row?.$conflicts && { conflicts: row.$conflicts }) }
      }
      for (const [name, view] of Object.entries(views)) expect(titlesOf(view), name).toEqual(titles)
      expect(toReview().count).toBe(titles.length - 1)
    })

  await untilAllShow('Soy milk')
  await reconnect(ada)
  await untilAllShow('Soy milk', 'Oat milk')
  await table.update('milk', draft => void (draft.done = true)).when('settled')
  expect((await items.get('milk')).value).toEqual({ title: 'Soy milk', done: true })
  await untilAllShow('Soy milk', 'Oat milk')
  await resolveConflicts(itemsOf(ada), 'milk', liveEntry().conflicts?.title)
  await untilAllShow('Soy milk')
})

test('a rendered page has the conflicts, until an early edit changes their field', async () => {
  const { cluster, ada } = await renamedApart()
  await reconnect(ada)
  const items = itemsOf(cluster.server)
  const login = { user: 'ben', grants: [{ prefix: 'items', read: true }] }
  const asJson = <Rows>(rows: Rows) => JSON.parse(JSON.stringify(rows)) as Rows
  const list = asJson(await renderedEntries(items, login))
  const entry = asJson(await renderedEntry(items, 'milk', login))
  expect(titlesOf(list.entries[0])).toEqual(['Soy milk', 'Oat milk'])
  const shown = () => titlesOf(earlyRows(entry).shown.snapshot() as Shown)
  expect(shown()).toEqual(['Soy milk', 'Oat milk'])
  earlyRows(entry).set('milk', { title: 'Soy milk', done: true })
  expect(shown()).toEqual(['Soy milk', 'Oat milk'])
  earlyRows(entry).set('milk', { title: 'Rice milk', done: true })
  expect(shown()).toEqual(['Rice milk'])
})

test('the issues of an entry reach the same views', async () => {
  const { cluster, ada } = await twoUsers()
  await cluster.server.collection('names', { of: text() }).put('ada', 'Adalbert')
  const schema = z.string().max(3, 'too long')
  const names = ada.collection('names', { of: text(), schema })
  const table = createCollection(dynameshOptions(names, { field: 'name' }))
  onTestFinished(() => table.cleanup())
  await table.preload()
  const { entries } = await indexOf(names, { name: 'all', keys: () => [[]] }).entries()
  const login = { user: 'ada', grants: [{ prefix: 'names', read: true }] }
  const atServer = cluster.server.collection('names', { of: text(), schema })
  const rendered = await renderedEntries(atServer, login)
  for (const issues of [table.get('ada')?.$issues, entries[0]?.issues, rendered.entries[0]?.issues])
    expect(issues).toEqual([{ path: [], message: 'too long' }])
})

test('a row that two back ends have derived at once has no conflict', async () => {
  const derivedAt = async (title: string) => {
    const cluster = await testCluster()
    onTestFinished(() => cluster.stop())
    const { server } = cluster
    const into = server.collection('titles', { of: text() })
    await itemsOf(server).put('milk', { title, done: false })
    const derivation = derive(server, {
      from: itemsOf(server),
      into,
      rows: item => [{ value: item.title }]
    })
    await derivation.settled()
    await derivation.stop()
    return { server, into }
  }
  const [one, other] = [await derivedAt('Oat milk'), await derivedAt('Soy milk')]
  await one.server.import(other.server.export())
  const [id = ''] = await one.into.keys()
  const { values, conflicts } = await one.into.get(id)
  expect([values.toSorted(), conflicts]).toEqual([['Oat milk', 'Soy milk'], undefined])
})
