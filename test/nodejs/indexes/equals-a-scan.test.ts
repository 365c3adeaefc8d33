/** An index gives what a scan gives, whatever happens to its device, its list and its function. */
import { cpSync, existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { ClassicLevel } from 'classic-level'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { indexOf } from '../../../src/entry/indexes.ts'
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
import { addressOf, startPeer, temporaryFolder } from '../../setup/peers.ts'
import { eventually, until } from '../../setup/until.ts'

const id = fc.constantFrom('a', 'b', 'c', 'd\0', 'é')
const value = fc.record({
  at: fc.integer({ min: -3, max: 3 }),
  note: fc.constantFrom('', 'tea', 'tea milk', 'team \x01', 'fails')
})
const step = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({ do: fc.constantFrom('put', 'put there', 'batch'), id, value })
  },
  { weight: 2, arbitrary: fc.record({ do: fc.constantFrom('delete', 'delete there'), id, value }) },
  {
    weight: 6,
    arbitrary: fc.record({
      do: fc.constantFrom(
        'new function',
        'new function',
        'expire',
        'garble',
        'cut',
        'cut',
        'restart',
        'crash',
        'reset',
        'upgrade'
      ),
      id,
      value
    })
  }
)
type Step = typeof step extends fc.Arbitrary<infer Each> ? Each : never
type Value = { readonly at: number; readonly note: string }

const logOf = (peer: Peer, version = 1) =>
  peer.collection('log', {
    of: record({ at: number(), note: text() }),
    version,
    upgrade: (old, from) => ({ ...old, at: old.at + 10 * (version - from) })
  })

type Keys = (value: Value) => [string, number][]

function keys({ at, note }: Value): [string, number][] {
  if (note === 'fails') throw new Error('no keys')
  return note === '' ? [] : note.split(' ').map(word => [word, at])
}

/** All have one source, and each differs from `keys` only for the entries of one time. */
const shifting =
  (shifted: number): Keys =>
  entry =>
    keys(entry.at === shifted ? { ...entry, at: 7 } : entry)

/** Has no free variable, so its stored index is resumed. The text 'fails' has no tenth letter. */
const closed: Keys = ({ at, note }) =>
  note === 'fails'
    ? [[(note[9] as string).trim(), at]]
    : note.split(' ').flatMap(word => (word === '' ? [] : [[word, at] as [string, number]]))

async function expectSameAsScan(log: ReturnType<typeof logOf>, keysOf: Keys): Promise<void> {
  const index = indexOf(log, { keys: keysOf })
  const [all, last, count] = await Promise.all([
    index.keys(),
    index.entries({ prefix: ['tea'], reverse: true, limit: 2 }),
    index.count({ startsWith: 'tea', and: [{ from: ['milk', 0], to: ['tea', 0] }] })
  ])
  const { entries, unreadable } = await log.entries()
  const failing = entries.filter(entry => entry.value.note === 'fails')
  const compare = (a: string, b: string): number => Number(a > b) - Number(a < b)
  const rows = entries
    .filter(entry => !failing.includes(entry))
    .flatMap(entry => keysOf(entry.value).map(key => ({ key, id: entry.id, value: entry.value })))
    .sort((a, b) => compare(a.key[0], b.key[0]) || a.key[1] - b.key[1] || compare(a.id, b.id))
  const idsOf = (list: readonly { id: string }[]) => new Set(list.map(each => each.id))
  expect(all.keys).toEqual(rows.map(row => ({ key: row.key, id: row.id })))
  expect(idsOf(all.unreadable)).toEqual(idsOf([...unreadable, ...failing]))
  expect(last.entries).toMatchObject(
    rows
      .filter(({ key }) => key[0] === 'tea')
      .toReversed()
      .slice(0, 2)
  )
  const inRange = rows.filter(({ key: [word, at] }) =>
    word === 'milk' ? at >= 0 : word === 'tea' && at < 0
  )
  expect(count).toBe(idsOf(inRange).size)
}

/** Makes the stored cursors unusable, so that the feeds begin with a reset. */
async function spoilCursors(folder: string): Promise<void> {
  const level = new ClassicLevel<string, { state: object }>(folder, { valueEncoding: 'json' })
  for (const [key, head] of await level.iterator().all())
    if (key.endsWith(' head'))
      await level.put(key, { ...head, state: { ...head.state, cursor: 'c1.AAAA' } })
  await level.close()
}

/** The other peer never upgrades, so it may not edit an entry that the device has converted. */
async function putByOldApp(other: Peer, each: Step): Promise<void> {
  await logOf(other)
    .put(each.id, each.value)
    .catch((error: unknown) => expect(error).toMatchObject({ code: 'ERR_STORE_VERSION' }))
}

async function play(
  first: Partial<PeerOptions>,
  own: Partial<PeerOptions>,
  steps: readonly Step[]
): Promise<void> {
  const other = await startPeer({ ...first, storage: await temporaryFolder() })
  const [storage, copy] = [await temporaryFolder(), await temporaryFolder()]
  const folder = join(storage, 'dynamesh-indexes')
  const start = () => startPeer({ ...own, storage, join: [addressOf(other)] })
  let device = await start()
  let [version, isCut] = [1, false]
  await device.keepOffline('log')
  await until(() => device.status().connections.length > 0)
  await logOf(device).watch()[Symbol.asyncIterator]().next()
  let open = shifting(0)
  const expectAllAsScans = (log: ReturnType<typeof logOf>) =>
    Promise.all([closed, open, keys, shifting(1)].map(each => expectSameAsScan(log, each)))
  await expectAllAsScans(logOf(device))
  for (const each of steps) {
    const log = logOf(device, version)
    if (each.do === 'put' || each.do === 'batch') {
      // Nobody else writes the second entry, so the next result must have exactly its new keys.
      for (const name of [each.id, 'own'])
        await (each.do === 'put'
          ? log.put(name, each.value)
          : device.batch(batch => batch.put(log, name, each.value)))
      const found = await indexOf(log, { keys }).keys()
      const expected =
        each.value.note === 'fails' ? [] : keys(each.value).toSorted(([a], [b]) => (a < b ? -1 : 1))
      expect(found.keys.filter(row => row.id === 'own').map(row => row.key)).toEqual(expected)
    } else if (each.do === 'put there') await putByOldApp(other, each)
    else if (each.do === 'delete') await log.delete(each.id)
    else if (each.do === 'delete there') await logOf(other).delete(each.id)
    else if (each.do === 'garble') await other.put(['log', `${each.id}!`], undefined, 'no record')
    else if (each.do === 'expire') {
      const expiresAt = Date.now() + 150
      await log.put(`${each.id}?`, each.value, { expiresAt })
      await indexOf(log, { keys }).count()
      await until(() => Date.now() > expiresAt)
    } else if (each.do === 'cut') device.cutNetwork((isCut = !isCut))
    else if (each.do === 'upgrade') version++
    else if (each.do === 'new function') {
      // Nobody else writes this entry, so the very first result must be the new function's.
      await log.put('own', { ...each.value, note: 'tea' })
      open = shifting(each.value.at)
      const found = await indexOf(log, { keys: open }).keys()
      expect(found.keys.filter(row => row.id === 'own')).toEqual([{ key: ['tea', 7], id: 'own' }])
    } else {
      await device.stop()
      // A crash takes the index's latest commits, so its folder goes back to an earlier state.
      if (each.do === 'crash') {
        rmSync(folder, { recursive: true, force: true })
        if (existsSync(join(copy, 'CURRENT'))) cpSync(copy, folder, { recursive: true })
      } else if (each.do === 'reset') await spoilCursors(folder)
      else if (existsSync(folder)) {
        rmSync(copy, { recursive: true })
        cpSync(folder, copy, { recursive: true })
      }
      device = await start()
      device.cutNetwork(isCut)
    }
    await eventually(() => expectAllAsScans(logOf(device, version)))
  }
  await Promise.all([device.stop(), other.stop()])
}

const key = createKey()
const ticketed = (terms: object): Partial<PeerOptions> => ({
  authority: authorityOf(key),
  ticket: ({ peerId }) => issueTicket(key, { cluster: 'test', peerId, ...terms })
})
const member = { replicas: 'all', durable: false } as const

test.each([
  ['a member of a group', { ...member, founder: true }, member],
  [
    "a server's client",
    ticketed({ role: 'operator' }),
    ticketed({ grants: [{ prefix: 'log', read: true, write: true }] })
  ]
] as const)('on %s', async (_, first, own) => {
  const steps = fc.array(step, { minLength: 20, maxLength: 20 })
  await fc.assert(
    fc.property(steps, each => play(first, own, each)),
    { numRuns: Number(process.env['INDEX_RUNS'] ?? 2), endOnFailure: true }
  )
})
