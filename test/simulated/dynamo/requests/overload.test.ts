/** Servers get more writes than their disks can store. */
import { expect, test } from 'vitest'
import { GroupCommit } from '../../../../src/adapters/rows/group-commit.ts'
import { isStoreError } from '../../../../src/dynamo/core/errors.ts'
import { OpenLoad } from '../../../../src/simulation/faults/open-load.ts'
import { divergences } from '../../../../src/simulation/checks/convergence.ts'
import { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { entryBy } from '../../../stories/devices/login.ts'
import { simulateStory } from '../../../stories/simulate.ts'
import type { TicketOptions } from '../../../../src/store/api/access.ts'
import type { Peer } from '../../../../src/store/api/peer.ts'
import { Monitor } from '../../../../src/store/peer/operations/monitor.ts'
import { ada, aRequest, ben, clusterOf, cyd, dee, fay } from '../../../setup/dynamo/cast.ts'

const valueBytes = 10_000
const impatient = { retryOnOverload: false } as const

/** Each disk stores almost ten values a second. */
async function slowRing(servers: number): Promise<Cluster> {
  const cluster = await clusterOf(servers)
  for (const { storage } of cluster.running()) storage.bytesPerMs = 100
  return cluster
}

const failed = ({ puts }: OpenLoad) => puts.filter(({ result }) => result !== 'ok')

/** As on a real disk, a write then also waits for the later writes of its commit. */
function commitInGroups(cluster: Cluster): void {
  for (const { storage } of cluster.running()) {
    const write = storage.write.bind(storage)
    const group = new GroupCommit({
      turn: () => Promise.resolve(),
      commit: batches => write(batches.flat()).then(() => [])
    })
    storage.write = batch => group.write(batch)
  }
}

test('a ring keeps its goodput in a burst, and recovers by itself', async () => {
  expect((await simulateStory({ seed: 1, peers: 5, faults: ['burst'] })).problems).toEqual([])
}, 60_000)

// The first commits of such a burst grow past the timeout, so its first ten seconds are not judged.
test('a ring that commits in groups regains its goodput in a burst, and recovers', async () => {
  const cluster = await slowRing(5)
  commitInGroups(cluster)
  const capacity = (5 * 10) / 3
  const play = async (name: string, share: number, forMs: number): Promise<OpenLoad> => {
    const load = new OpenLoad(cluster, name, cluster.peers, valueBytes)
    load.offer(share * capacity, forMs)
    await cluster.run(forMs)
    return load
  }
  await play('onset', 3, 10_000)
  const during = await play('during', 3, 20_000)
  await play('recovery', 0.5, 10_000)
  const after = await play('after', 0.5, 10_000)
  await cluster.run(6000)
  expect((during.puts.length - failed(during).length) / 20 / capacity).toBeGreaterThan(0.6)
  expect(failed(after)).toEqual([])
}, 60_000)

test("a server's own impatient caller is refused quickly, and a patient caller is still served", async () => {
  const cluster = await slowRing(1)
  const load = new OpenLoad(cluster, 'scan', [ada], valueBytes, impatient)
  load.offer(30, 12_000)
  await cluster.run(10_000)
  const refused = failed(load).findLast(({ result }) => result !== 'open')
  expect(refused?.result).toMatchObject({ code: 'ERR_OVERLOADED', outcome: 'none' })
  expect(refused?.tookMs).toBeLessThan(100)
  expect(await cluster.put(ada, 'import', 'x', { timeoutMs: 60_000 })).toMatchObject({
    status: 'ok'
  })
  const metrics = await cluster.ask(ada, peer => Promise.resolve(peer.metrics()))
  expect(metrics['shed.put']).toBeGreaterThan(0)
})

test("a back end's own queue refuses its excess quickly, and its metrics say so", async () => {
  const cluster = await clusterOf(4, { profile: index => ({ weight: index < 3 ? 1 : 0 }) })
  for (const { storage } of cluster.running()) storage.answerDelayMs = 500
  // Two such puts fill the queue's slots, so the disks are nearly idle.
  const load = new OpenLoad(cluster, 'scan', [dee], 512 * 1024, impatient)
  load.offer(12, 12_000)
  await cluster.run(18_000)
  const refused = failed(load).filter(({ atMs }) => atMs > (load.puts[0]?.atMs ?? 0) + 9000)
  expect(refused.length).toBeGreaterThan(10)
  for (const { result, tookMs } of refused) {
    expect(result).toMatchObject({ code: 'ERR_OVERLOADED', outcome: 'none' })
    expect(tookMs).toBeLessThan(600)
  }
  const text = await cluster.ask(dee, peer => Promise.resolve(new Monitor(peer).text()))
  const counted = /^dynamesh_shed_total\{work="call"\} (\d+)$/m.exec(text)?.[1]
  expect(Number(counted)).toBeGreaterThan(refused.length)
})

/** Ada stores at once. An import keeps Ben and Cyd busy for twenty seconds. Dee is not durable. */
async function twoOfThreeOverloaded(deesTerms: Partial<TicketOptions>): Promise<Cluster> {
  const entryOf = (terms: Partial<TicketOptions>) =>
    entryBy(
      () => cluster,
      () => terms
    )
  const cluster: Cluster = new Cluster({
    peers: 3,
    trace: false,
    profile: () => ({ entry: entryOf({ role: 'replica' }) })
  })
  await cluster.comeUp()
  cluster.add({ weight: 0, durable: false, isEntrance: false, entry: entryOf(deesTerms) })
  await cluster.run(5000)
  for (const server of [ben, cyd]) cluster.peer(server).storage.bytesPerMs = 100
  const patient = { w: 1, timeoutMs: 60_000 }
  await cluster.ask(ada, async peer => {
    for (let index = 0; index < 300; index++)
      await peer.put(`scan:${index}`, null, new Uint8Array(valueBytes), patient)
  })
  await cluster.run(5000)
  return cluster
}

const copiesOf = (cluster: Cluster, key: string) =>
  [ada, ben, cyd].filter(server => cluster.copy(server, key) !== undefined).length

test('a script without a disk is not told that one copy is a quorum in an overload', async () => {
  const cluster = await twoOfThreeOverloaded({ role: 'replica' })
  const put = cluster.ask(dee, peer => peer.put('note', null, 'x'))
  await expect(put).rejects.toMatchObject({
    code: 'ERR_WRITE_QUORUM',
    outcome: 'indeterminate',
    message: expect.stringContaining('The owners are overloaded.')
  })
  expect(copiesOf(cluster, 'note')).toBe(1)
})

test('in an overload, a device goes on sending its writes until two servers have them', async () => {
  const grants = [{ prefix: 'note', read: true, write: true }]
  const cluster = await twoOfThreeOverloaded({ role: 'client', grants })
  const keys = Array.from({ length: 20 }, (_, index) => `note:${index}`)
  await cluster.ask(dee, async peer => {
    await Promise.all(keys.map(key => peer.put(key, null, 'x')))
    await peer.sent()
  })
  expect(keys.filter(key => copiesOf(cluster, key) < 2)).toEqual([])
})

test("a server's own callers that retry without a pause let its disk go on", async () => {
  const cluster = await slowRing(1)
  // Callers that hold the event loop would also stop virtual time, so only this count ends them.
  let attemptsLeft = 20_000
  const store = async (peer: Peer, key: string): Promise<boolean> => {
    while (attemptsLeft-- > 0)
      if (await peer.put(key, null, new Uint8Array(valueBytes)).catch(() => false)) return true
    return false
  }
  const stored = await cluster.ask(ada, peer =>
    Promise.all(Array.from({ length: 100 }, (_, index) => store(peer, `scan:${index}`)))
  )
  expect(stored.filter(Boolean)).toHaveLength(100)
})

test('a batch that needs nearly all of its timeout is stored whole', async () => {
  const cluster = await slowRing(3)
  const load = new OpenLoad(cluster, 'scan', [ada], valueBytes)
  load.offer(45_000, 1)
  await cluster.run(6000)
  expect(failed(load)).toEqual([])
})

test('a batch is not judged by the fixed cost of its first commit', async () => {
  const cluster = await clusterOf(3, { disks: { writeMs: 100 } })
  for (const { storage } of cluster.running()) storage.bytesPerMs = 300
  commitInGroups(cluster)
  const load = new OpenLoad(cluster, 'scan', [ada], valueBytes)
  load.offer(85_000, 1)
  await cluster.run(6000)
  expect(failed(load)).toEqual([])
})

test('disks that need three seconds for any number of writes take them all', async () => {
  const cluster = await clusterOf(3)
  for (const { storage } of cluster.running()) storage.answerDelayMs = 3000
  const load = new OpenLoad(cluster, 'scan', [ada], 100)
  for (const perSecond of [0.2, 1, 20]) {
    load.offer(perSecond, 10_000)
    await cluster.run(10_000)
  }
  await cluster.run(6000)
  expect(failed(load)).toEqual([])
})

test('disks that pause for longer than a timeout take the writes that outlast the pause', async () => {
  const cluster = await clusterOf(3)
  const resumed = new Promise<void>(resolve => cluster.time.after(8000, resolve))
  for (const { storage } of cluster.running()) {
    const write = storage.write.bind(storage)
    storage.write = batch => resumed.then(() => write(batch))
  }
  new OpenLoad(cluster, 'early', [ada], 100).offer(2, 6000)
  await cluster.run(6000)
  const late = new OpenLoad(cluster, 'late', [ada], 100)
  late.offer(2, 4000)
  await cluster.run(6000)
  expect(failed(late)).toEqual([])
})

test('a pause of a quick disk fails no write that outlasts it, however many wait', async () => {
  const cluster = await clusterOf(1, { disks: { writeMs: 30 } })
  const { storage } = cluster.peer(ada)
  // The rate of these small commits would promise the later backlog a minute.
  new OpenLoad(cluster, 'small', [ada], 100).offer(5, 2000)
  await cluster.run(2500)
  const resumed = new Promise<void>(resolve => cluster.time.after(8000, resolve))
  const write = storage.write.bind(storage)
  storage.write = batch => resumed.then(() => write(batch))
  new OpenLoad(cluster, 'early', [ada], valueBytes).offer(10, 5000)
  await cluster.run(5000)
  const late = new OpenLoad(cluster, 'late', [ada], valueBytes)
  late.offer(10, 5000)
  await cluster.run(10_000)
  expect(failed(late)).toEqual([])
})

test('a retry of a write that still waits for the disk is not shed', async () => {
  const cluster = await slowRing(1)
  const peer = await cluster.ask(ada, each => Promise.resolve(each))
  const put = (key: string, options: object) =>
    peer.put(key, null, new Uint8Array(valueBytes), options).then(
      () => 'ok',
      (error: unknown) => (isStoreError(error) ? `${error.code} ${error.outcome}` : error)
    )
  const requestId = aRequest(1)
  for (let index = 0; index < 25; index++) void put(`before:${index}`, {})
  await cluster.run(10)
  const first = put('note', { requestId, timeoutMs: 1500 })
  await cluster.run(10)
  for (let index = 0; index < 70; index++) void put(`behind:${index}`, { timeoutMs: 60_000 })
  await cluster.run(2000)
  const [retry, fresh] = [
    put('note', { requestId, timeoutMs: 1500 }),
    put('other', { timeoutMs: 1500 })
  ]
  await cluster.run(10_000)
  expect(await Promise.all([first, retry, fresh])).toEqual([
    'ERR_WRITE_QUORUM indeterminate',
    'ok',
    'ERR_OVERLOADED none'
  ])
})

test('two hung disks of five fail no write of an import', async () => {
  const cluster = await clusterOf(6, { profile: index => ({ weight: index < 5 ? 1 : 0 }) })
  for (const { storage } of cluster.running()) storage.bytesPerMs = 400
  cluster.time.after(500, () => {
    for (const server of [ada, ben]) cluster.peer(server).storage.answerDelayMs = 60_000
  })
  const keys = Array.from({ length: 400 }, (_, index) => `scan:${index}`).values()
  const work = async (peer: Peer): Promise<void> => {
    for (const key of keys) await peer.put(key, null, new Uint8Array(valueBytes))
  }
  const imported = cluster.ask(fay, peer =>
    Promise.all(Array.from({ length: 20 }, () => work(peer)))
  )
  await expect(imported).resolves.toHaveLength(20)
})

// Two servers of this ring own more keys than the others, so their backlog outlasts the burst.
test('puts stop failing as soon as one of their owners has time for them', async () => {
  const cluster = await clusterOf(6, { profile: index => ({ weight: index < 5 ? 4 : 0 }) })
  for (const { storage } of cluster.running().slice(0, 5)) storage.bytesPerMs = 500
  const capacity = (5 * 5) / 3
  const load = new OpenLoad(cluster, 'scan', [fay], 100_000)
  load.offer(5 * capacity, 40_000)
  await cluster.run(40_000)
  const endMs = cluster.time.nowMs
  load.offer(0.7 * capacity, 10_000)
  await cluster.run(16_000)
  expect(failed(load).filter(({ atMs }) => atMs > endMs + 2000).length).toBe(0)
}, 60_000)

test('hints are delivered while an overload lasts', async () => {
  const cluster = await slowRing(3)
  cluster.crash(cyd)
  const missed = new OpenLoad(cluster, 'missed', [ada, ben], valueBytes)
  missed.offer(5, 10_000)
  await cluster.run(10_000)
  cluster.start(cyd)
  new OpenLoad(cluster, 'scan', [ada, ben], valueBytes).offer(15, 40_000)
  await cluster.run(40_000)
  const keys = missed.puts.map(({ key }) => key)
  expect(keys.filter(key => cluster.copy(cyd, key) === undefined)).toEqual([])
  expect(await cluster.settle()).toBe(true)
  expect(divergences(cluster, keys)).toEqual([])
})
