/**
 * What a new release writes into its fixtures. Add to it whatever the project learns to store.
 *
 * What is expected is noted as it is written, and never read back, so that a fault of the release
 * cannot become a promise.
 */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { Doc, encodeStateAsUpdate } from 'yjs'
import { DynameshLevel } from '../../../src/entry/level.ts'
import * as library from '../../../src/entry/nodejs.ts'
import type { Collection, Context, Peer } from '../../../src/entry/nodejs.ts'
import { move, placeFor } from '../../../src/entry/order.ts'
import { deleteDoc, syncDoc, type SyncedDoc } from '../../../src/entry/yjs.ts'
import { poll } from '../../setup/poll.ts'
import type { Expected } from '../../setup/releases/fixtures.ts'
import { cardsOf } from '../../setup/releases/servers.ts'
import { bytesOf, collectionOf, described, keyOf } from '../../setup/releases/stored-data.ts'
import type {
  StoredCollection,
  StoredData,
  StoredEntry,
  StoredKey
} from '../../setup/releases/stored-data.ts'
import { caughtUp } from './feed-reader.ts'

/**
 * Three peers of one cluster. Writing through each of them puts several authors into the records.
 */
export type Writers = readonly [Peer, Peer, Peer]

const everywhere = { w: 3 }

/** A large value that compresses well, and in which no two blocks of 4 KiB are equal. */
const pattern = (length: number): Uint8Array =>
  Uint8Array.from({ length }, (_, at) => (at % 4096 === 0 ? at >> 12 : 128 + (at % 61)))

export async function writeKeys([a, b, c]: Writers): Promise<{
  readonly keys: readonly StoredEntry[]
  readonly context: Expected['context']
}> {
  const keys: StoredEntry[] = []
  const add = async (
    key: StoredKey,
    ...values: readonly (string | Uint8Array)[]
  ): Promise<void> => {
    for (const [at, value] of values.entries())
      await ([a, b, c][(keys.length + at) % 3] ?? a).put(keyOf(key), null, value, everywhere)
    keys.push({ key, values: await Promise.all(values.map(described)) })
  }
  const first = async (key: string, value: string): Promise<Context> =>
    (await a.put(key, null, value, everywhere)).context

  await add('plain', 'hello')
  await add('cart:text', 'a plain key with a colon')
  await add('Grüße 🙂', 'süß 🙂')
  await add('empty', '')
  await add({ hex: '0001feff' }, bytesOf('00ff10fe'))
  await add({ hex: 'ff0001616263' }, 'a binary key that begins with 0xff')
  await add('k'.repeat(1024), 'the longest key')
  await add('siblings', 'milk', 'eggs', 'tea')
  await add('medium', pattern(40_000))
  await add('large', pattern(1_048_576))
  await add('large siblings', pattern(700_000), pattern(600_000))

  await b.put('replaced', await first('replaced', 'first'), 'second', everywhere)
  await c.delete('deleted', await first('deleted', 'gone'), everywhere)
  const old = await first('deleted and written', 'old')
  await b.delete('deleted and written', old, everywhere)
  await c.put('deleted and written', old, 'new', everywhere)
  const token = Buffer.from(await first('half seen', 'seen')).toString('base64url')
  await b.put('half seen', null, 'unseen', everywhere)
  const expiresAt = Date.UTC(2200, 0, 1)
  await a.put('expiring', null, 'until 2200', { ...everywhere, expiresAt })
  keys.push(
    { key: 'replaced', values: ['second'] },
    { key: 'deleted', values: [null] },
    { key: 'deleted and written', values: [null, 'new'] },
    { key: 'half seen', values: ['seen', 'unseen'] },
    { key: 'expiring', values: ['until 2200'], expiresAt }
  )
  return { keys, context: { key: 'half seen', token, unseen: ['unseen'] } }
}

const milk = {
  title: 'Milk',
  done: true,
  amount: 1,
  tags: ['hot'],
  notes: { ada: { body: 'green', stars: 4 } }
}
const olderKey = { id: '2026', hex: '11'.repeat(32) }
const newerKey = { id: '2027', hex: '22'.repeat(32) }

/**
 * Each of these entries is written once, by one peer. So its bytes are the same in every run, but
 * for ids and times.
 */
export const writtenOnce: readonly StoredCollection[] = [
  { name: 'texts', type: 'text', entries: { one: 'Grüße' } },
  { name: 'numbers', type: 'number', entries: { one: -2.5 } },
  { name: 'flags', type: 'flag', entries: { off: false, on: true } },
  { name: 'registers', type: 'register', entries: { one: { unit: 'kg', steps: [1, null] } } },
  { name: 'polls', type: 'map of counters', entries: { lunch: { salad: 1, soup: 2 } } },
  { name: 'items', group: 'groceries', type: 'item', entries: { milk } }
]

export const likes: StoredCollection = { name: 'likes', type: 'counter', entries: { post: 9 } }

const on = <Value>(peer: Peer, stored: StoredCollection): Collection<Value> =>
  collectionOf<Value>({ library, peer }, stored)

/** Writes every entry of a collection with a data type. */
export async function fill(
  peer: Peer,
  stored: StoredCollection,
  options = everywhere
): Promise<void> {
  for (const [id, value] of Object.entries(stored.entries))
    await on(peer, stored).update(id, () => value, options)
}

export async function writeCollections([a, b, c]: Writers): Promise<readonly StoredCollection[]> {
  for (const stored of writtenOnce) await fill(a, stored)

  const addSibling = (
    peer: Peer,
    stored: StoredCollection,
    id: string,
    value: unknown
  ): Promise<unknown> => on(peer, stored).put(id, null, value, everywhere)
  const carts: StoredCollection = {
    name: 'cart',
    type: 'json, union',
    entries: { 7: ['eggs', 'tea'], gone: null }
  }
  await addSibling(a, carts, '7', ['eggs'])
  await addSibling(b, carts, '7', ['tea'])
  await addSibling(a, carts, 'gone', ['nothing'])
  await c.delete(['cart', 'gone'], (await c.get(['cart', 'gone'])).context, everywhere)
  const settings: StoredCollection = {
    name: 'settings',
    type: 'json, last write',
    entries: { theme: { colour: 'dark' } }
  }
  for (const colour of ['light', 'dark']) await addSibling(a, settings, 'theme', { colour })

  const tags: StoredCollection = { name: 'tags', type: 'set', entries: { post: [3, 'new', 'top'] } }
  await fill(a, { ...tags, entries: { post: [3, 'new', 'old'] } })
  await fill(b, tags)
  await fill(a, { ...likes, entries: { post: 10 } })
  await fill(c, likes)

  // Two devices create one entry without seeing each other, so it stays stored as two siblings.
  const stock: StoredCollection = {
    name: 'stock counts',
    type: 'map of counters',
    entries: { tea: { green: 3, black: 1 } }
  }
  const apart = await library.createPeer({ cluster: 'apart', storage: 'memory', listen: [] })
  await fill(apart, { ...stock, entries: { tea: { green: 2 } } }, { w: 1 })
  await fill(a, { ...stock, entries: { tea: { green: 1, black: 1 } } })
  for (const value of (await apart.get([stock.name, 'tea'])).values)
    await b.put([stock.name, 'tea'], null, value, everywhere)
  await apart.stop()

  const upgraded = { title: 'Upgraded', shops: ['kiosk', 'market'] }
  const notes: StoredCollection = {
    name: 'notes',
    type: 'note, version 2',
    entries: { old: { title: 'Old', shops: ['market'] }, upgraded }
  }
  await fill(a, {
    ...notes,
    type: 'note, version 1',
    entries: { old: { title: 'Old' }, upgraded: { title: 'Upgraded' } }
  })
  await fill(b, { ...notes, entries: { upgraded } })

  // An old app has added a euro without seeing the upgrade. Its edit lies beside the upgraded
  // entry.
  const costs: StoredCollection = {
    name: 'costs',
    type: 'cost, version 2',
    entries: { tea: { euros: 4, cents: 450 } }
  }
  const late = await library.createPeer({ cluster: 'late', storage: 'memory', listen: [] })
  await fill(a, { ...costs, type: 'cost, version 1', entries: { tea: { euros: 3 } } })
  for (const value of (await a.get([costs.name, 'tea'])).values)
    await late.put([costs.name, 'tea'], null, value)
  await fill(late, { ...costs, type: 'cost, version 1', entries: { tea: { euros: 4 } } }, { w: 1 })
  await fill(b, { ...costs, entries: { tea: { euros: 3, cents: 350 } } })
  for (const value of (await late.get([costs.name, 'tea'])).values)
    await c.put([costs.name, 'tea'], null, value, everywhere)
  await late.stop()

  const gifts: StoredCollection = {
    name: 'gifts',
    type: 'text',
    keys: [newerKey, olderKey],
    entries: { ada: 'a book', ben: 'a kite' }
  }
  await fill(a, { ...gifts, keys: [olderKey], entries: { ben: 'a kite' } })
  await fill(b, { ...gifts, entries: { ada: 'a book' } })
  const wishes: StoredCollection = {
    name: 'wishes',
    type: 'json, union',
    keys: [newerKey],
    entries: { cyd: ['a bike', 'a drum'] }
  }
  await addSibling(a, wishes, 'cyd', ['a bike'])
  await addSibling(c, wishes, 'cyd', ['a drum'])

  return [...writtenOnce, carts, settings, tags, likes, stock, notes, costs, gifts, wishes].map(
    stored => ({ ...stored, isListed: true })
  )
}

/** A list, and what the bindings keep in lists. */
export async function writeLists([a, b, c]: Writers): Promise<
  Required<Pick<StoredData, 'lists' | 'documents' | 'levels'>>
> {
  await a.put(['chat:7', '09:12'], null, 'hello', everywhere)
  await b.put(['chat:7', '09:15'], null, 'hi', everywhere)
  await c.put(['chat:7', '09:15'], null, 'hi too', everywhere)
  await c.delete(
    ['chat:7', '09:16'],
    (await a.put(['chat:7', '09:16'], null, 'gone', everywhere)).context,
    everywhere
  )
  const items = [
    ['09:12', 'hello'],
    ['09:15', 'hi', 'hi too']
  ]

  const [key, doc, other] = [['recipes', 'soup'] as const, new Doc(), new Doc()]
  const synced = syncDoc(a, key, doc)
  doc.getText('text').insert(0, 'Boil the water.')
  doc.getText('text').delete(5, 4)
  doc.getArray('list').push(['salt', 'leek'])
  await synced.stop()
  other.getMap('map').set('serves', 4)
  await b.put(key, null, encodeStateAsUpdate(other), everywhere)

  const entries = Object.entries({ apples: 3, pears: { kg: 5 } })
  const database = new DynameshLevel<string, unknown>(a, 'stock', { valueEncoding: 'json' })
  for (const [name, value] of entries) await database.put(name, value)
  await database.close()

  return {
    lists: [{ list: 'chat:7', items }],
    documents: [
      { key, content: { text: 'Boil water.', list: ['salt', 'leek'], map: { serves: 4 } } }
    ],
    levels: [{ list: 'stock', entries }]
  }
}

async function editDoc(
  peer: Peer,
  key: string,
  edit: (doc: Doc, synced: SyncedDoc) => unknown
): Promise<void> {
  const doc = new Doc()
  const synced = syncDoc(peer, key, doc)
  await synced.loaded
  await edit(doc, synced)
  await synced.stop()
}

/** Yjs logs: one with a snapshot and later saves, one with a save in parts, and a deleted one. */
export async function writeLogs([a, b, c]: Writers): Promise<NonNullable<StoredData['documents']>> {
  const itemsOf = async (key: string): Promise<readonly string[]> =>
    (await a.range(`${key}:@yjs`, { limit: 1000 })).entries.map(({ itemText = '' }) => itemText)
  // Short saves would share an item, and a log is compacted only when it has 100 items.
  const paragraph = 'Each paragraph is saved by itself. '.repeat(16)
  const typed = paragraph.repeat(128)
  await editDoc(a, 'diary', async (doc, synced) => {
    for (let at = 0; at < typed.length; at += paragraph.length) {
      doc.getText('text').insert(at, paragraph)
      await synced.saved()
    }
    // The name of a save begins with the generation 0.
    await poll('the log has a snapshot', async () =>
      (await itemsOf('diary')).some(item => !item.startsWith('0.'))
    )
  })
  await editDoc(b, 'diary', doc => doc.getText('text').delete(0, 'Each '.length))
  await editDoc(c, 'diary', doc => doc.getMap('map').set('days', 1))

  const novel = Array.from(
    { length: 300 },
    (_, page) => `${page}: ${'and so on, '.repeat(360)}`
  ).join('\n')
  await editDoc(b, 'novel', doc => doc.getText('text').insert(0, novel))
  assert.ok((await itemsOf('novel')).length > 1, 'the novel is saved in parts')

  await editDoc(a, 'draft', doc => doc.getText('text').insert(0, 'Thrown away.'))
  await deleteDoc(c, 'draft')
  return [
    {
      key: 'diary',
      content: { text: await described(typed.slice('Each '.length)), list: [], map: { days: 1 } }
    },
    { key: 'novel', content: { text: await described(novel), list: [], map: {} } },
    { key: 'draft', content: { text: '', list: [], map: {} }, isDeleted: true }
  ]
}

/** Cards that were inserted and moved. One was written before the type had a place. */
export async function writeOrders([a, b, c]: Writers): Promise<NonNullable<StoredData['orders']>> {
  const name = 'cards'
  await fill(a, { name, type: 'note, version 1', entries: { unplaced: { title: 'unplaced' } } })
  const inserts = [
    [a, 'plan', { column: 'open' }],
    [b, 'ship', { column: 'open' }],
    [c, 'build', { before: 'ship' }],
    [a, 'check', { after: 'build' }],
    [b, 'wish', { column: 'done' }]
  ] as const
  const entries = async () => (await cardsOf(a, name).entries({ r: 3 })).entries
  for (const [peer, id, destination] of inserts)
    await cardsOf(peer, name).put(
      id,
      { title: id, place: placeFor(await entries(), id, destination) },
      everywhere
    )
  await move(cardsOf(c, name), await entries(), 'plan', { column: 'done', index: 0 })
  return [
    { name, columns: { open: ['unplaced', 'build', 'check', 'ship'], done: ['plan', 'wish'] } }
  ]
}

/** A back end follows a list and saves. Then an item is changed, one deleted and one added. */
export async function writeFeed([a, b, c]: Writers): Promise<NonNullable<Expected['feed']>> {
  const list = 'orders'
  for (const item of ['1', '2', '3']) await a.put([list, item], null, 'ordered', everywhere)
  const { cursor, copy } = await caughtUp(b, list)
  await a.update([list, '1'], () => 'paid', everywhere)
  await b.delete([list, '2'], (await b.get([list, '2'])).context, everywhere)
  await c.put([list, '4'], null, 'ordered', everywhere)
  return { list, saved: { cursor, copy }, items: { 1: 'paid', 3: 'ordered', 4: 'ordered' } }
}

/** So many requests that the counter remembers the first ones in its short form. */
export async function writeJobs([a]: Writers): Promise<NonNullable<Expected['jobs']>> {
  const requestIds = Array.from({ length: 80 }, () => randomBytes(16).toString('hex'))
  const counters: StoredCollection = {
    name: 'jobs',
    type: 'counter',
    entries: { done: requestIds.length }
  }
  for (const requestId of requestIds)
    await on<number>(a, counters).update('done', count => (count ?? 0) + 1, {
      ...everywhere,
      requestId
    })
  return {
    counters,
    requestIds: requestIds.filter((_id, at) => at % 20 === 0 || at === requestIds.length - 1)
  }
}
