/**
 * `dynamesh/level`: the suite of `abstract-level` on real peers, and what only a cluster can show
 * on simulated ones.
 */
import { createRequire } from 'node:module'
import tape from 'tape'
import { expect, test } from 'vitest'
import { DynameshLevel, type DynameshLevelOptions } from '../../../src/entry/level.ts'
import { simulateCluster, type ClusterOptions } from '../../../src/entry/simulation.ts'
import type { Peer } from '../../../src/store/api/peer.ts'
import { withoutStacks } from '../../setup/without-stacks.ts'
import { long } from '../../setup/sample.ts'
import { errorOf, startCluster } from '../../setup/peers.ts'

type Options = DynameshLevelOptions<string, string>
type Suite = (options: { test: unknown; factory: (options?: Options) => DynameshLevel }) => void

/** Three peers take several times as long, so the default is one. */
const suitePeers = Number(process.env['LEVEL_PEERS'] ?? 1)

test('the suite that abstract-level publishes passes', { ...long, timeout: 180_000 }, async () => {
  const suite = createRequire(import.meta.url)('abstract-level/test') as Suite
  const peers = await startCluster(suitePeers, { partitions: 16 })
  const harness = tape.createHarness()
  const failures: object[] = []
  let [databases, passed, title] = [0, 0, '']
  const rows = harness.createStream({ objectMode: true })
  rows.on('data', (row: { type: string; name: string; ok: boolean }) => {
    if (row.type === 'test') title = row.name
    if (row.type !== 'assert') return
    if (row.ok) passed += 1
    else failures.push({ title, ...row })
  })
  suite({
    test: harness,
    factory: options =>
      new DynameshLevel(peers[databases % peers.length] as Peer, `db${databases++}`, options)
  })
  // The suite tells the type of each compared value by calls that throw.
  await withoutStacks(() => new Promise(resolve => rows.on('end', resolve)))
  console.log(`abstract-level: ${passed} assertions passed, ${failures.length} failed`)
  expect(failures).toEqual([])
  expect(passed).toBeGreaterThan(4000)
})

async function simulated(options: ClusterOptions = {}) {
  const cluster = await simulateCluster({ trace: false, ...options })
  const at = async <Answer>(
    index: number,
    use: (db: DynameshLevel, peer: Peer) => Promise<Answer>,
    given?: Options
  ): Promise<Answer> => {
    const name = cluster.peers[index] as (typeof cluster.peers)[number]
    return (
      await cluster.ask(name, async peer => ({
        answer: await use(new DynameshLevel(peer, 'db', given), peer)
      }))
    ).answer
  }
  const split = async (index: number): Promise<void> => {
    cluster.partition(cluster.peers.slice(0, index), cluster.peers.slice(index))
    await cluster.run(10_000)
  }
  const heal = async (): Promise<void> => {
    cluster.heal()
    await cluster.settle()
  }
  return { at, split, heal }
}

const puts = (keys: readonly string[], value = 'v') =>
  keys.map(key => ({ type: 'put' as const, key, value }))

test('another peer reads many pages in both directions, and clears them', async () => {
  const { at } = await simulated()
  const keys = ['', ...Array.from({ length: 120 }, (_, index) => String(1000 + index))]
  await at(0, db => db.batch(puts(keys)))
  expect(await at(1, db => db.keys({ lt: 'z'.repeat(2000) }).all())).toEqual(keys)
  expect(await at(1, db => db.keys({ reverse: true }).all())).toEqual(keys.toReversed())
  await at(2, async db => {
    await db.open()
    void db.clear({ limit: 100 })
    await db.close()
  })
  expect(await at(0, db => db.keys().all())).toEqual(keys.slice(100))
})

test('writes of one key keep their order without being awaited, and close waits for them', async () => {
  const { at } = await simulated()
  const { texts } = await at(0, async (db, peer) => {
    await db.open()
    for (const value of ['1', '2', '3']) void db.put('k', value)
    await db.close()
    return peer.get(['db', '/k'])
  })
  expect(texts).toEqual(['3'])
})

test('of concurrent writes every peer shows the last, a delete too, and the others stay as siblings', async () => {
  const { at, split, heal } = await simulated({
    peers: 4,
    replicas: 4,
    profile: () => ({ quorums: { r: 2, w: 2 } })
  })
  await at(0, db => db.batch(puts(['a', 'b'])))
  await split(2)
  await at(0, db => db.batch(puts(['a', 'b'], 'earlier')))
  await at(3, db => db.batch([...puts(['a'], 'later'), { type: 'del', key: 'b' }]))
  await heal()
  for (const index of [0, 3]) {
    expect(await at(index, db => db.iterator().all())).toEqual([['a', 'later']])
    expect(await at(index, db => db.getMany(['a', 'b']))).toEqual(['later', undefined])
  }
  expect((await at(1, (_, peer) => peer.get(['db', '/a']))).texts).toHaveLength(2)
})

test('an offline device writes a key that it has never read, unless the quorum is strict', async () => {
  const { at, split, heal } = await simulated({
    peers: 4,
    replicas: 2,
    profile: index => ({ durable: index < 3 })
  })
  await split(3)
  expect((await errorOf(() => at(3, db => db.get('k')))).code).toBe('ERR_NOT_KNOWN_YET')
  expect((await errorOf(() => at(3, db => db.put('k', 'strict'), { sloppy: false }))).code).toBe(
    'ERR_READ_QUORUM'
  )
  await at(3, db => db.put('k', 'offline'))
  await heal()
  expect(await at(0, db => db.get('k'))).toBe('offline')
})

test('a batch with a bad key writes nothing', async () => {
  const { at } = await simulated()
  expect((await errorOf(() => at(0, db => db.batch(puts(['a', 'b'.repeat(2000)]))))).code).toBe(
    'ERR_KEY_TOO_LARGE'
  )
  expect(await at(0, db => db.keys().all())).toEqual([])
})

test('a batch that fails half way stays half written, and its error says so', async () => {
  const { at } = await simulated({ peers: 1, profile: () => ({ keysMax: 1 }) })
  await at(0, db => db.put('a', 'old'))
  expect(await errorOf(() => at(0, db => db.batch(puts(['a', 'b'], 'new'))))).toMatchObject({
    outcome: 'indeterminate'
  })
  expect(await at(0, db => db.iterator().all())).toEqual([['a', 'new']])
})
