/** What operators see and do, in a simulated cluster: top, repair, metrics and health. */
import { describe, expect, test } from 'vitest'
import { ringTools } from '../../../../src/platforms/nodejs/control/ring-tools.ts'
import { encodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import { hotKeysMax } from '../../../../src/dynamo/core/limits.ts'
import { Monitor } from '../../../../src/store/peer/operations/monitor.ts'
import {
  repairRange,
  type RepairProgress
} from '../../../../src/store/peer/operations/range-repair.ts'
import { HotKeys } from '../../../../src/dynamo/protocol/inspection/hot-keys.ts'
import { prefixes } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { isWithheld } from '../../../../src/simulation/run/healing.ts'
import { runOf } from '../../../../src/store/peer/service/direct-link.ts'
import { samplesOf } from '../../../setup/scrape.ts'
import { guardedCluster } from '../../authority.ts'
import { ada, addTab, ben, clusterOf, cutOff, eve } from '../../../setup/dynamo/cast.ts'

const { signal } = new AbortController()
const keysOf = (count: number): readonly string[] =>
  Array.from({ length: count }, (_, index) => `key-${index}`)
const top = (cluster: Cluster, timeoutMs = 60_000) =>
  cluster.ask(ada, peer => ringTools(peer).top({ limit: 2, timeoutMs }, signal))

describe('top', () => {
  test('finds keys that the asked peer does not own, and counts each request once', async () => {
    const cluster = await clusterOf(5)
    const [hot = '', torn = ''] = keysOf(100).filter(key => !cluster.owners(key).includes(ada))
    for (const at of cluster.peers) {
      await cluster.ask(at, async peer => [
        await peer.update(hot, () => 'x', { w: 3 }),
        await peer.range('chat'),
        await peer.get(hot)
      ])
      if (at !== ada) await cluster.put(at, torn, 'value', { quorum: 3 })
    }
    expect(await top(cluster)).toMatchObject({
      hottest: [
        { key: hot, readsPerMinute: 10, writesPerMinute: 5 },
        { key: '["chat",""]', readsPerMinute: 5 }
      ],
      largest: [{ key: torn, bytes: 20 }, { key: hot }],
      conflicting: [{ key: torn, siblings: 4, conflictsPerMinute: 3 }],
      unfinished: []
    })
    cluster.crash(eve)
    await cluster.run(120_000)
    const later = await top(cluster)
    expect(later).toMatchObject({
      hottest: [],
      conflicting: [{ key: torn, siblings: 4 }],
      unfinished: [eve],
      partitionsCovered: later.partitions
    })
  })

  test('finds a list that is appended to, and does not repeat a hot item as its list', async () => {
    const cluster = await clusterOf(3)
    await cluster.ask(ada, async peer => {
      for (const item of keysOf(20)) await peer.put(['log', item], null, 'line')
      for (const value of keysOf(5)) await peer.put(['cart', '42'], null, value)
    })
    expect((await top(cluster)).hottest).toMatchObject([
      { key: '["log",""]', writesPerMinute: 20 },
      { key: '["cart","42"]', writesPerMinute: 5 }
    ])
  })

  test('reads every page of keys, or says that the time was too short', async () => {
    const cluster = await clusterOf(1)
    await cluster.ask(ada, peer =>
      Promise.all([
        ...keysOf(1100).map(key => peer.put(key, null, '')),
        peer.put('last', null, new Uint8Array(500_000))
      ])
    )
    expect(await top(cluster)).toMatchObject({
      copies: 1101,
      largest: [{ key: 'last', bytes: 500_000 }]
    })
    expect(await top(cluster, 0)).toMatchObject({ partitionsCovered: 0, unfinished: [ada] })
  })

  test('is not served to a client, even for keys that it may read', async () => {
    const cluster = await guardedCluster()
    const client = await cluster.client({ grants: [{ prefix: 'k', read: true }] })
    const asked = cluster.ask(client, peer =>
      ringTools(peer).top({ limit: 1, timeoutMs: 1000 }, signal)
    )
    await expect(asked).rejects.toMatchObject({ code: 'ERR_FORBIDDEN' })
    const scan = {
      type: 'inspect',
      id: 1,
      task: 'scan',
      after: new Uint8Array(),
      owners: [],
      partitions: []
    } as const
    expect(await cluster.raw(client, ada, scan)).toEqual([])
    expect(await cluster.raw(ben, ada, scan)).toMatchObject([{ type: 'inspected', status: 'ok' }])
  })

  test('keeps a hot key among many rare ones in bounded memory', () => {
    const hot = new HotKeys()
    for (let index = 0; index < 20 * hotKeysMax; index++)
      hot.count(0, encodeUtf8(index % 128 === 127 ? 'hot' : `${index}`), 'reads')
    const rates = hot.rates(0).toSorted((a, b) => b.reads - a.reads)
    expect(rates.length).toBeLessThanOrEqual(hotKeysMax)
    expect(rates[0]?.reads).toBeGreaterThanOrEqual((20 * hotKeysMax) / 128 - 20)
  })
})

describe('repair', () => {
  const keys = keysOf(40)
  const repair = (cluster: Cluster, first: number, last: number, until = signal) =>
    cluster.ask(ada, async peer => {
      let result: RepairProgress | undefined
      for await (const progress of repairRange(peer, { first, last }, until)) result = progress
      return result
    })

  /** Ben holds old versions. Nobody has a hint for it, and background comparisons are lost. */
  async function withStaleOwner(): Promise<Cluster> {
    const cluster = await clusterOf(3, { partitions: 64 })
    const writeAll = (value: string) =>
      cluster.ask(ada, peer =>
        Promise.all(keys.map(key => peer.update(key, () => value, { w: 3 })))
      )
    await writeAll('old')
    const rows = [prefixes.row, prefixes.index].flatMap(prefix =>
      cluster.peer(ben).storage.rows(prefix)
    )
    await writeAll('new')
    cluster.crash(ben)
    for (const row of rows) cluster.peer(ben).storage.tamper({ type: 'put', ...row })
    cluster.withholds = effect => isWithheld('hints', effect)
    cluster.start(ben)
    await cluster.run(30_000)
    return cluster
  }

  test('has stored the chosen range when it ends, and nothing outside it', async () => {
    const cluster = await withStaleOwner()
    const chosen = await cluster.ask(ada, async peer =>
      keys.filter(key => peer.place(key).partition >= 20)
    )
    expect(await repair(cluster, 20, 63)).toMatchObject({
      compared: 44,
      incomplete: 0,
      unfinished: []
    })
    expect(keys.filter(key => cluster.copyValues(ben, key).join() === 'new')).toEqual(chosen)
    expect(await repair(cluster, 20, 63)).toMatchObject({ copies: 0 })
    expect((await repair(cluster, 0, 63))?.copies).toBeGreaterThanOrEqual(
      keys.length - chosen.length
    )
  })

  test('names an owner whose disk is full or that is away, and can be aborted', async () => {
    const cluster = await withStaleOwner()
    cluster.peer(ben).storage.isFull = true
    expect(await repair(cluster, 0, 63)).toMatchObject({ incomplete: 64, unfinished: [ben] })
    cluster.crash(ben)
    expect(await repair(cluster, 0, 9)).toMatchObject({ incomplete: 10, unfinished: [ben] })
    await expect(repair(cluster, 0, 9, AbortSignal.abort())).rejects.toMatchObject({
      code: 'ERR_ABORTED'
    })
  })
})

test("metrics and health follow another peer's requests, an outage and a lost disk", async () => {
  const cluster = await clusterOf(2, { partitions: 64 })
  const tab = await addTab(cluster, 0)
  const monitor = await cluster.ask(ada, async peer => new Monitor(peer))
  await cutOff(cluster, ben)
  await cluster.put(tab, 'key', 'value', { quorum: 1 })
  await cluster.run(90_000)
  await cluster.put(tab, 'key', 'a second write does not make the hint younger', { quorum: 1 })
  expect(monitor.health()).toMatchObject({ healthy: true, ready: false })
  expect(samplesOf(monitor.text())).toMatchObject({
    'request_duration_seconds_bucket{operation="put",le="0.0005"}': 0,
    'request_duration_seconds_bucket{operation="put",le="1"}': 2,
    'hints{age="1m_to_10m"}': 1,
    partitions_with_all_owners: 0,
    partitions_without_server: 0,
    servers_unreachable: 1
  })
  cluster.peer(ada).storage.isFull = true
  await cluster.put(tab, 'other', 'value', { quorum: 1 })
  cluster.peer(ada).storage.isFull = false
  cluster.heal()
  await cluster.run(30_000)
  expect(samplesOf(monitor.text())).toMatchObject({
    'request_errors_total{code="ERR_QUOTA"}': 1,
    'repairs_total{kind="handoff"}': 1,
    hint_oldest_age_seconds: 0,
    partitions_with_all_owners: 64,
    ready: 1
  })
  const { driver, ringPeer } = await cluster.ask(ada, async peer => runOf(peer))
  driver.step(() => ringPeer.witness.accuse('false-sums', ben, 'evidence'))
  expect(samplesOf(monitor.text())['misconduct_total']).toBe(1)
  cluster.peer(ada).storage.unplug(true)
  await cluster.run(30_000)
  expect(monitor.health()).toEqual({ state: 'storage-lost', healthy: false, ready: false })
  expect(samplesOf(monitor.text())['ready']).toBe(0)
})

test('a peer whose disk hangs is unhealthy until the disk answers', async () => {
  const cluster = await clusterOf(3)
  const monitor = await cluster.ask(ada, async peer => new Monitor(peer))
  const { storage } = cluster.peer(ada)
  const [write, answers] = [storage.write.bind(storage), Promise.withResolvers<void>()]
  storage.write = batch => answers.promise.then(() => write(batch))
  await cluster.put(ben, 'key', 'value')
  const seen: boolean[] = []
  for (const ms of [1000, 30_000, 40_000]) {
    await cluster.run(ms)
    seen.push(monitor.health().healthy)
  }
  expect(seen).toEqual([true, true, false])
  answers.resolve()
  await cluster.run(1000)
  expect(monitor.health()).toMatchObject({ healthy: true, ready: true })
})
