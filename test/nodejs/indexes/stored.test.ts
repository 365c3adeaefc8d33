/** What an index keeps in a peer's folder, and what it refuses. */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ClassicLevel } from 'classic-level'
import { expect, test, vi } from 'vitest'
import { indexOf } from '../../../src/entry/indexes.ts'
import { encrypted, number, record, text, type Peer } from '../../../src/entry/nodejs.ts'
import { errorOf, startPeer, temporaryFolder } from '../../setup/peers.ts'
import { until } from '../../setup/until.ts'

const type = record({ at: number(), note: text() })
const logOf = (peer: Peer) => peer.collection('log', { of: type })
const byTime = { name: 'time', keys: ({ at }: { at: number }) => [[at]] }

/** Counts the entries that an index reads. A spy in place of `keys` would be another function. */
function counted(peer: Peer) {
  const log = logOf(peer)
  return { ...log, decode: vi.fn<typeof log.decode>(log.decode) }
}

function fill(peer: Peer, count: number): Promise<unknown> {
  const log = logOf(peer)
  return peer.batch(batch => {
    for (let at = 0; at < count; at++) batch.put(log, `entry ${at}`, { at, note: '' })
  })
}

test('an index of many pages outlasts a restart, follows by changes, and goes with forget', async () => {
  const storage = await temporaryFolder()
  const first = await startPeer({ storage })
  await fill(first, 1200)
  expect(await indexOf(logOf(first), byTime).count()).toBe(1200)
  await first.stop()

  const second = await startPeer({ storage })
  const log = counted(second)
  await log.put('entry 5', { at: 9000, note: '' })
  await log.delete('entry 1199')
  const index = indexOf(log, byTime)
  const { entries, hasMore } = await index.entries({ reverse: true, limit: 2 })
  expect([entries.map(({ id }) => id), hasMore]).toEqual([['entry 5', 'entry 1198'], true])
  expect(await index.count({ from: [3], to: [1000] })).toBe(996)
  expect(log.decode.mock.calls.length).toBeLessThan(10)
  await log.clear()
  expect(await index.count()).toBe(0)
  await second.stop()

  const third = await startPeer({ storage })
  await third.forget({ force: true, timeoutMs: 0 })
  expect(existsSync(join(storage, 'dynamesh-indexes'))).toBe(false)
})

test('a first build that a stop has interrupted goes on after the next start', async () => {
  const [storage, count] = [await temporaryFolder(), 6000]
  const first = await startPeer({ storage })
  await fill(first, count)
  const progress = indexOf(logOf(first), byTime).progress()
  const stopping = Promise.withResolvers<unknown>()
  progress.subscribe(({ entries }) => entries > 0 && stopping.resolve(first.stop()))
  await stopping.promise

  const log = counted(await startPeer({ storage }))
  expect(await indexOf(log, byTime).count()).toBe(count)
  expect(log.decode.mock.calls.length).toBeGreaterThan(0)
  expect(log.decode.mock.calls.length).toBeLessThan(count)
})

test("an app's own folder `indexes` within the storage outlasts forget and an empty start", async () => {
  const storage = await temporaryFolder()
  const peer = await startPeer({ storage })
  const own = join(storage, 'indexes')
  mkdirSync(own)
  await peer.forget({ force: true, timeoutMs: 0 })
  await startPeer({ storage })
  expect(existsSync(own)).toBe(true)
})

test("a group's member finds all entries of its own large batch at once", async () => {
  const peer = await startPeer({ replicas: 'all', durable: false, founder: true })
  const index = indexOf(logOf(peer), byTime)
  expect(await index.count()).toBe(0)
  await fill(peer, 1500)
  expect(await index.count()).toBe(1500)
})

test('the records have format 1', async () => {
  const storage = await temporaryFolder()
  const peer = await startPeer({ storage })
  await logOf(peer).put('a', { at: 1, note: 'tea' }, { expiresAt: 4e12 })
  await indexOf(logOf(peer), { name: 'n', keys: ({ at, note }) => [[note, at, true]] }).current()
  await peer.stop()
  const level = new ClassicLevel<string, unknown>(join(storage, 'dynamesh-indexes'), {
    valueEncoding: 'json'
  })
  const [used = ''] = await level.keys({ gt: 'used ', lt: 'used!' }).all()
  const prefix = used.slice('used '.length)
  expect(prefix.replace(/"[\da-f]{32}"/, 'HASH')).toBe(`${peer.peerId} 1 ["log","n",1,1,HASH]0 `)
  const head = (await level.get(`${prefix}head`)) as { pages: [[string, number]] }
  const row = 'etea\x01d\xbf\xf0\0\0\0\0\0\0c\0ea\x014000000000000'
  expect(head).toMatchObject({
    state: { isWhole: true, entries: 1 },
    pages: [['', expect.any(Number)]]
  })
  expect(await level.get(`${prefix}${head.pages[0][1]}`)).toEqual([row, `hea\x01\x20${row}`])
  await level.close()
})

test('a live value follows edits and an expiry, and keeps unchanged entries', async () => {
  const peer = await startPeer()
  const log = logOf(peer)
  await log.put('a', { at: 1, note: '' })
  const live = indexOf(log, byTime).live()
  live.subscribe(() => undefined)
  const shows = (ids: string) =>
    until(
      () =>
        live
          .snapshot()
          .entries.map(({ id }) => id)
          .join() === ids
    )
  await shows('a')
  const [a] = live.snapshot().entries
  await log.put('b', { at: 0, note: '' })
  await shows('b,a')
  await log.put('b', { at: 0, note: 'new' })
  await until(() => live.snapshot().entries[0]?.value.note === 'new')
  await log.put('b', { at: 0, note: '' }, { expiresAt: Date.now() + 200 })
  await shows('a')
  expect(live.snapshot().entries[0]).toBe(a)
  await peer.forget({ force: true, timeoutMs: 0 })
  await until(() => live.snapshot().error?.code === 'ERR_CLOSED')
  expect(live.snapshot().entries).toEqual([])
})

test('a shown entry has each keystroke within its call, so a text field loses no letter', async () => {
  const log = logOf(await startPeer())
  await log.put('a', { at: 1, note: '' })
  const [live, entry] = [indexOf(log, byTime).live(), log.liveEntry('a')]
  for (const each of [live, entry]) each.subscribe(() => undefined)
  await until(() => live.snapshot().entries.length === 1 && entry.snapshot().isKnown)
  const note = () => live.snapshot().entries[0]?.value.note
  const writes: Promise<unknown>[] = []
  for (const letter of 'Pizza') {
    const typed = `${note()}${letter}`
    writes.push(log.update('a', () => ({ at: 1, note: typed })))
  }
  expect(note()).toBe('Pizza')
  await Promise.all(writes)
  expect((await log.get('a')).value?.note).toBe('Pizza')
})

test('an index that cannot be stored works in memory, and says why', async () => {
  const storage = await temporaryFolder()
  const peer = await startPeer({ storage })
  mkdirSync(storage, { recursive: true })
  writeFileSync(join(storage, 'dynamesh-indexes'), 'a file in the place of the folder')
  await fill(peer, 3)
  const index = indexOf(logOf(peer), byTime)
  expect(await index.count()).toBe(3)
  const progress = index.progress()
  progress.subscribe(() => undefined)
  await until(() => progress.snapshot().isCurrent)
  expect(progress.snapshot()).toMatchObject({ entries: 3, storageError: { code: 'ERR_IO' } })
})

test('an index of an encrypted collection is not stored', async () => {
  const storage = await temporaryFolder()
  const peer = await startPeer({ storage })
  const log = peer.collection('log', {
    of: encrypted(type, [{ id: 'k', key: new Uint8Array(32).fill(7) }])
  })
  await log.put('a', { at: 1, note: 'secret' })
  const index = indexOf(log, { name: 'notes', keys: ({ note }) => [[note]] })
  await index.current()
  expect(await index.count({ prefix: ['secret'] })).toBe(1)
  await peer.stop()
  expect(existsSync(join(storage, 'dynamesh-indexes'))).toBe(false)
})

test('bad arguments are refused, and too many or too long keys are left out and reported', async () => {
  const log = logOf(await startPeer())
  const index = indexOf(log, byTime)
  for (const call of [
    () => indexOf(undefined as never, byTime),
    () => indexOf(log, { ...byTime, name: '' }),
    () => indexOf(log, { name: 'time' } as never),
    () => index.entries({ limit: 0 }),
    () => index.entries({ prefix: [Number.NaN] }),
    () => index.count({ and: [{ limit: 1 }] } as never),
    () => index.live({ startsWith: 1 } as never)
  ])
    expect((await errorOf(call)).code).toBe('ERR_OPTIONS')
  expect((await errorOf(() => index.count({ signal: AbortSignal.abort() }))).code).toBe(
    'ERR_ABORTED'
  )
  await log.put('many', { at: 10_001, note: '' })
  await log.put('long', { at: 1, note: 'x'.repeat(2047) })
  await log.put('fits', { at: 10_000, note: '' })
  const bounded = indexOf(log, {
    name: 'bounded',
    keys: ({ at, note }) => Array.from({ length: at }, (_, each) => [note, each])
  })
  const { entries, unreadable } = await bounded.entries()
  expect([entries, unreadable].map(list => list.map(({ id }) => id))).toEqual([
    ['fits', 'many'],
    ['long', 'many']
  ])
})
