/**
 * `npm run bench -- edits [--rounds 7]`: what it costs that every field keeps its concurrent values.
 * The rival is 0.10.0, whose fields keep only the latest one. Both edit a record of about 200 bytes.
 *
 * Sizes are those of the stored value. Each visit is a new page, which changes one field. Times are
 * the CPU time of a peer in memory. A machine's speed drifts within seconds, so the two releases
 * take short turns in each round. The table shows the round with the median ratio.
 */
import { parseArgs } from 'node:util'
import type * as Nodejs from '../../src/entry/nodejs.ts'
import { createPeer } from '../../src/entry/nodejs.ts'
import { testCluster } from '../../src/entry/testing.ts'
import { entryOfRelease } from '../setup/release-sources.ts'
import { printTable } from '../setup/table.ts'
import { today } from '../unit/store/crdt/conflict-histories.ts'
import { oldRelease } from '../unit/store/crdt/old-pages.ts'
import { bytesAfter, changes, milk, typeOf } from '../unit/store/crdt/stored-sizes.ts'

const { values } = parseArgs({ options: { rounds: { type: 'string', default: '7' } } })
const rival = '827ddbd4'
const entries = 10_000
const edits = 5000
const editsInTurn = 100

/** The bytes of an entry that a `peer` has just created. */
async function newBytesAt(peer: Nodejs.Peer, list: string, id: string): Promise<number> {
  await peer.collection(list, { of: typeOf(today.types) }).put(id, milk)
  return (await peer.get([list, id])).values[0]?.length ?? 0
}

/** A new entry on real peers of each kind. Its size in 0.10.0 depends on neither peer nor id. */
async function rowsOfNewEntries(): Promise<readonly string[][]> {
  const testing = await testCluster()
  await using member = await createPeer({ cluster: 'group', storage: 'memory', replicas: 'all' })
  const peers = {
    'in a ring': testing.server,
    'on a client': await testing.device(),
    'in a group': member
  }
  const rows = []
  for (const [place, peer] of Object.entries(peers)) {
    const sizes = await Promise.all(
      ['milk', crypto.randomUUID()].map(id => newBytesAt(peer, place, id))
    )
    const theirs = bytesAfter(oldRelease, 0, 1, 1)
    rows.push(rowOf(`bytes when it is new, ${place}`, Math.max(...sizes), theirs))
  }
  await testing.stop()
  return rows
}

async function cpuMsOf(work: () => Promise<void>): Promise<number> {
  const before = process.threadCpuUsage()
  await work()
  const { user, system } = process.threadCpuUsage(before)
  return (user + system) / 1000
}

/** A peer of one release with a full list, and the two jobs that are timed on it. */
async function contenderOf(build: typeof Nodejs) {
  const peer = await build.createPeer({ cluster: 'bench', storage: 'memory' })
  const items = peer.collection('items', { of: typeOf(build) })
  // Entries differ, as real ones do. Equal bytes in a row would be decoded only once.
  const add = (id: number) => items.put(`${id}`, { ...milk, title: `Milk ${id}` })
  for (let from = 0; from < entries; from += 100)
    await Promise.all(Array.from({ length: 100 }, (_, at) => add(from + at)))
  let edit = 0
  return {
    peer,
    edit: async (): Promise<void> => {
      for (const end = edit + editsInTurn; edit < end; edit++)
        await items.update(`${edit % 1000}`, old => old && changes[edit % 3]?.(old, edit))
    },
    read: async (): Promise<void> => {
      const { entries: read } = await items.entries()
      if (read.length !== entries) throw new Error(`${read.length} entries were read`)
    }
  }
}

/** The CPU time of one job for each contender, in milliseconds, as a mean of so many `turns`. */
async function meansOf(jobs: readonly (() => Promise<void>)[], turns: number): Promise<number[]> {
  const timed = jobs.map(job => ({ job, sumMs: 0 }))
  for (let turn = 0; turn < turns; turn++)
    for (const each of turn % 2 === 0 ? timed : timed.toReversed())
      each.sumMs += await cpuMsOf(each.job)
  return timed.map(({ sumMs }) => sumMs / turns)
}

const rowOf = (title: string, ours: number, theirs: number): string[] => [
  title,
  ours.toFixed(0),
  theirs.toFixed(0),
  (ours / theirs).toFixed(2)
]
const sizeRow = (title: string, ...story: [visits: number, devices: number, fields: number]) =>
  rowOf(title, bytesAfter(today, ...story), bytesAfter(oldRelease, ...story))

const builds = [
  await import('../../src/entry/nodejs.ts'),
  await entryOfRelease<typeof Nodejs>(rival, 'nodejs')
]
const editsUs: number[][] = []
const readsMs: number[][] = []
for (let round = 0; round < Number(values.rounds); round++) {
  const contenders = await Promise.all(builds.map(contenderOf))
  const turnsMs = await meansOf(
    contenders.map(({ edit }) => edit),
    edits / editsInTurn
  )
  editsUs.push(turnsMs.map(turnMs => (turnMs * 1000) / editsInTurn))
  readsMs.push(
    await meansOf(
      contenders.map(({ read }) => read),
      4
    )
  )
  for (const { peer } of contenders) await peer.stop()
}
/** The round whose ratio is the median. */
function timeRow(title: string, rounds: readonly number[][]): string[] {
  const ratioOf = ([ours = 0, theirs = 0]: readonly number[]): number => ours / theirs
  const sorted = rounds.toSorted((a, b) => ratioOf(a) - ratioOf(b))
  const [ours = 0, theirs = 0] = sorted[sorted.length >> 1] ?? []
  return rowOf(title, ours, theirs)
}

printTable(
  ['', 'today', '0.10.0', 'ratio'],
  [
    ...(await rowsOfNewEntries()),
    sizeRow('bytes after 100 visits that tick it', 100, 1, 1),
    sizeRow('bytes after 1,000 such visits', 1000, 1, 1),
    sizeRow('bytes after 100 visits of two devices, to all fields', 100, 2, 3),
    sizeRow('bytes after 1,000 such visits', 1000, 2, 3),
    sizeRow('the same with three devices, each with a field of its own', 1000, 3, 3),
    timeRow('CPU time of an edit, µs', editsUs),
    timeRow('CPU time of reading 10,000 entries, ms', readsMs)
  ]
)
