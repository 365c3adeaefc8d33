/** An index gives the results of its own function, and an odd value costs only its key. */
import { join } from 'node:path'
import { ClassicLevel } from 'classic-level'
import { expect, onTestFinished, test, vi } from 'vitest'
import { indexOf, neededFilesOf, searchOf } from '../../../src/entry/indexes.ts'
import {
  authorityOf,
  createKey,
  issueTicket,
  number,
  record,
  text,
  type Peer,
  type PeerOptions
} from '../../../src/entry/nodejs.ts'
import { withReadLog } from '../../../src/store/support/read-log.ts'
import { addressOf, errorOf, startPeer, temporaryFolder } from '../../setup/peers.ts'
import { until } from '../../setup/until.ts'

type Recipe = { readonly title: string; readonly body: string; readonly at: number }
const of = record({ title: text(), body: text(), at: number() })
const recipesOf = (peer: Peer) => peer.collection('recipes', { of })
const idsOf = (list: readonly { id: string }[]) => list.map(({ id }) => id)
const found = async (result: Promise<{ entries: readonly { id: string }[] }>) =>
  idsOf((await result).entries)
const satay = { title: 'Satay', body: 'peanuts', at: 1 }

function fill(peer: Peer, count: number): Promise<unknown> {
  return peer.batch(batch => {
    for (let at = 0; at < count; at++)
      batch.put(recipesOf(peer), `r${at}`, { title: 'soup', body: 'soup', at })
  })
}

async function storedIndexes(storage: string): Promise<number> {
  await using level = new ClassicLevel(join(storage, 'dynamesh-indexes'))
  return (await level.keys().all()).filter(key => key.endsWith(' head')).length
}

function pick(field: 'title' | 'body', recipe: Recipe): string {
  return recipe[field]
}

test.each([
  [
    'sources',
    (field: string) => (field === 'title' ? (r: Recipe) => r.title : (r: Recipe) => r.body)
  ],
  ['closures', (field: 'title' | 'body') => (recipe: Recipe) => recipe[field]],
  ['bound functions', (field: 'title' | 'body') => pick.bind(undefined, field)]
])('two searches with other %s stay apart, also if they agree at first', async (_, by) => {
  const storage = await temporaryFolder()
  const first = await startPeer({ storage })
  const recipes = recipesOf(first)
  const [titles, bodies] = [searchOf(recipes, by('title')), searchOf(recipes, by('body'))]
  const counts = async (word: string) => [await titles.count(word), await bodies.count(word)]
  expect(await counts('soup')).toEqual([0, 0])
  await fill(first, 300)
  expect(await counts('soup')).toEqual([300, 300])
  await recipes.put('satay', satay)
  expect([await counts('satay'), await counts('peanuts')].flat()).toEqual([1, 0, 0, 1])
  await first.stop()

  const later = recipesOf(await startPeer({ storage }))
  expect(await found(searchOf(later, by('body')).entries('peanuts'))).toEqual(['satay'])
  expect(await searchOf(later, by('title')).count('peanuts')).toBe(0)
})

test("a helper that changes for one entry of many shows in a visit's first result", async () => {
  const storage = await temporaryFolder()
  const visit = async (special: number) => {
    const peer = await startPeer({ storage })
    const recipes = recipesOf(peer)
    const wordOf = ({ at }: Recipe) => (at === special ? 'special' : 'plain')
    const search = searchOf(recipes, recipe => wordOf(recipe), { orderBy: ({ at }) => at })
    const photo = (at: number) => ({ path: `group/1/${at}`, size: 1, type: 'image/png', hash: 'a' })
    const files = () => neededFilesOf(recipes, ({ at }) => (at === special ? photo(at) : null))
    return { peer, recipes, search, files }
  }
  const old = await visit(77)
  await fill(old.peer, 1500)
  expect(await found(old.search.entries('special'))).toEqual(['r77'])
  expect(await old.files()).toMatchObject([{ path: 'group/1/77' }])
  await old.peer.stop()

  const { recipes, search, files } = await visit(1234)
  await recipes.delete('r5')
  const shown = new Set<string>()
  const live = search.live('special')
  onTestFinished(live.subscribe(({ entries }) => entries.forEach(({ id }) => shown.add(id))))
  expect(await found(search.entries('special'))).toEqual(['r1234'])
  expect(await search.count('plain')).toBe(1498)
  expect(await files()).toMatchObject([{ path: 'group/1/1234' }])
  await until(() => live.snapshot().isWhole)
  expect([...shown]).toEqual(['r1234'])
})

test('an offline client with a part of the list says that it cannot check its index', async () => {
  const [key, storage] = [createKey(), await temporaryFolder()]
  const ticketed = (terms: object): Partial<PeerOptions> => ({
    authority: authorityOf(key),
    ticket: ({ peerId }) => issueTicket(key, { cluster: 'test', peerId, ...terms })
  })
  const server = await startPeer(ticketed({ role: 'operator' }))
  await fill(server, 3)
  const grants = [{ prefix: 'recipes', read: true, write: true }]
  const start = () => startPeer({ ...ticketed({ grants }), storage, join: [addressOf(server)] })
  const below = (peer: Peer, limit: number) =>
    indexOf(recipesOf(peer), { keys: ({ at }) => (at < limit ? [[at]] : []) })
  const first = await start()
  const built = below(first, 3)
  await built.current()
  expect(await found(built.entries())).toEqual(['r0', 'r1', 'r2'])
  await first.stop()

  const second = await start()
  second.cutNetwork(true)
  const index = below(second, 2)
  const { entries, isWhole } = await index.entries()
  expect([idsOf(entries), isWhole]).toEqual([['r0', 'r1'], false])
  expect((await errorOf(() => index.count())).code).toBe('ERR_NOT_KNOWN_YET')
  second.cutNetwork(false)
  await index.current()
  expect(await index.count()).toBe(2)
})

test('another orderBy gives another order', async () => {
  const peer = await startPeer()
  await fill(peer, 3)
  const first = (sign: number) =>
    searchOf(recipesOf(peer), r => r.title, { orderBy: r => sign * r.at }).entries('s', {
      limit: 1
    })
  expect([await found(first(1)), await found(first(-1))]).toEqual([['r0'], ['r2']])
})

test('inline functions leave one stored index, and kept ones read the list no more', async () => {
  const storage = await temporaryFolder()
  const peer = await startPeer({ storage })
  await fill(peer, 20)
  const recipes = recipesOf(peer)
  for (let limit = 0; limit < 20; limit++)
    expect(await indexOf(recipes, { keys: ({ at }) => (at < limit ? [[at]] : []) }).count()).toBe(
      limit
    )
  await peer.stop()
  expect(await storedIndexes(storage)).toBe(1)

  const later = recipesOf(await startPeer({ storage }))
  const decode = vi.fn<typeof later.decode>(later.decode)
  const kept = [1, 2, 3].map(step => indexOf({ ...later, decode }, { keys: r => [[r.at * step]] }))
  const round = async () => {
    for (const index of kept) await index.count()
    await indexOf({ ...later, decode }, { keys: r => [[r.at]] }).count()
  }
  await round()
  await round()
  decode.mockClear()
  await round()
  expect(decode).not.toHaveBeenCalled()
})

test('more closures at once than can be stored each get their own results', async () => {
  const peer = await startPeer({ storage: await temporaryFolder() })
  await fill(peer, 12)
  const limits = Array.from({ length: 12 }, (_, limit) => limit)
  const countBelow = (limit: number) =>
    indexOf(recipesOf(peer), { keys: ({ at }) => (at < limit ? [[at]] : []) }).count()
  expect(await Promise.all(limits.map(countBelow))).toEqual(limits)
})

test('two versions of an app keep their indexes, and old ones are bounded', async () => {
  const storage = await temporaryFolder()
  const visit = async (versions: readonly number[]) => {
    const peer = await startPeer({ storage })
    const recipes = recipesOf(peer)
    const decode = vi.fn<typeof recipes.decode>(recipes.decode)
    if (versions.length > 1) await fill(peer, 5)
    for (const version of versions)
      await indexOf({ ...recipes, decode }, { version, keys: r => [[r.at]] }).current()
    await peer.stop()
    return decode.mock.calls.length
  }
  await visit(Array.from({ length: 40 }, (_, at) => at + 1))
  expect([await visit([41]), await visit([42]), await visit([41]), await visit([42])]).toEqual([
    5, 5, 0, 0
  ])
  expect(await storedIndexes(storage)).toBe(33)
})

test('a wrong key costs only itself, also in the next visit, until the entry is mended', async () => {
  const storage = await temporaryFolder()
  const read = async (peer: Peer) => {
    const index = indexOf(recipesOf(peer), { keys: r => [[r.at / r.at], [r.body], [r.title]] })
    const { keys, unreadable } = await index.keys()
    return [keys.map(({ key }) => key[0]), unreadable.map(({ id, error }) => [id, error.code])]
  }
  const first = await startPeer({ storage })
  await recipesOf(first).put('a', { title: 'Satay', body: 'x'.repeat(3000), at: 0 })
  expect(await read(first)).toEqual([['Satay'], [['a', 'ERR_KEY_TYPE']]])
  await first.stop()
  const second = await startPeer({ storage })
  expect(await read(second)).toEqual([['Satay'], [['a', 'ERR_KEY_TYPE']]])
  await recipesOf(second).put('a', satay)
  expect(await read(second)).toEqual([[1, 'Satay', 'peanuts'], []])
})

test('a huge text, a number for a text and NaN for an order hide no entry', async () => {
  const recipes = recipesOf(await startPeer())
  const words = Array.from({ length: 12_000 }, (_, at) =>
    at.toString(26).replaceAll(/\d/g, digit => 'qrstuvwxyz'.charAt(Number(digit)))
  ).map(word => `w${word}w`)
  await recipes.put('huge', { title: 'Minutes', body: words.join(' '), at: 1 })
  await recipes.put('nan', { title: 'Minutes', body: '', at: 0 })
  await recipes.put('number', { title: 'Minutes', body: '', at: 2 })
  const search = searchOf(recipes, r => [r.at === 2 ? (r.at as never) : r.body, r.title], {
    orderBy: r => r.at / r.at
  })
  const { entries, unreadable } = await search.entries('minutes')
  expect(idsOf(entries)).toEqual(['nan', 'huge', 'number'])
  expect(idsOf(unreadable)).toEqual(['huge', 'nan', 'number'])
  for (let at = 0; at < 2000; at += 250)
    expect(await search.count(words.slice(at, at + 250).join(' '))).toBe(1)
})

test('a file whose key is left out stops the deletion of files', async () => {
  const peer = await startPeer()
  await recipesOf(peer).put('a', { ...satay, body: 'x'.repeat(3000) })
  const { log } = await withReadLog(peer, () =>
    neededFilesOf(recipesOf(peer), ({ title, body }) =>
      [title, body].map(path => ({ path, size: 1, type: 'image/png', hash: 'a' }))
    )
  )
  expect(log.hasUnreadable).toBe(true)
})
