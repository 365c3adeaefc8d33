/**
 * No read misses an acknowledged write because its key changed owners. An owner does not count as
 * complete until it has received its copies.
 */
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { isLong } from '../../../setup/sample.ts'
import { ada, ben, clusterOf, cyd, dee, eve, fay } from '../../../setup/dynamo/cast.ts'
import { filledCluster } from '../movement.ts'

const keys = Array.from({ length: 60 }, (_, index) => `key-${index}`)

interface Reading {
  /** Keys whose read found nothing, or found no quorum, each with the reading peer. */
  readonly missed: string[]
  answered: number
}

/** Reads every key again and again, at one of `readers` each time, for `forMs`. */
async function readAll(
  cluster: Cluster,
  readers: readonly PeerId[],
  quorum: number,
  forMs: number
): Promise<Reading> {
  const reading: Reading = { missed: [], answered: 0 }
  const untilMs = cluster.time.nowMs + forMs
  const read = (key: string, round: number): void => {
    if (cluster.time.nowMs >= untilMs || (reading.answered > 500 && cluster.isSettled())) return
    const reader = readers[round % readers.length] ?? ada
    if (cluster.peer(reader).ringPeer === undefined) return
    cluster.startGet(reader, key, { quorum }, answer => {
      reading.answered += 1
      if (answer.status !== 'ok' || answer.values.length === 0)
        reading.missed.push(`${key} at ${reader}: ${answer.status}`)
      cluster.time.after(90, () => read(key, round + 1))
    })
  }
  for (const [number, key] of keys.entries()) read(key, number)
  await cluster.run(forMs + 6000)
  expect(reading.answered).toBeGreaterThan(500)
  return reading
}

const slow = { readMs: 5, writeMs: 60 } as const

describe.each([
  { replicas: 1, quorum: 1 },
  ...(isLong ? [{ replicas: 2, quorum: 1 }] : []),
  { replicas: 3, quorum: 1 },
  { replicas: 3, quorum: 2 }
])(
  'with N=$replicas and R=$quorum no read of a write that all owners acknowledged is empty',
  ({ replicas, quorum }) => {
    const filled = (peers: number): Promise<Cluster> =>
      filledCluster(peers, keys, {
        replicas,
        partitions: 64,
        disks: slow,
        network: { delayMaxMs: 60 }
      })

    test('while a peer joins', async () => {
      const cluster = await filled(4)
      const newcomer = cluster.add()
      await cluster.runUntil(() => cluster.peer(newcomer).ringPeer?.ring().members.length === 5)
      expect((await readAll(cluster, [ada, ben, cyd, dee, newcomer], quorum, 8000)).missed).toEqual(
        []
      )
      expect(cluster.peer(newcomer).ringPeer?.status).toBe('up')
    })

    test('while two peers join', async () => {
      const cluster = await filled(4)
      const [first, second] = [cluster.add(), cluster.add()]
      await cluster.run(300)
      expect((await readAll(cluster, [ada, ben, cyd, dee], quorum, 8000)).missed).toEqual([])
      for (const newcomer of [first, second])
        expect(cluster.peer(newcomer).ringPeer?.status).toBe('up')
    })

    test('while a peer leaves', async () => {
      const cluster = await filled(5)
      cluster.peer(eve).leave()
      expect((await readAll(cluster, [ada, ben, cyd, dee], quorum, 8000)).missed).toEqual([])
      expect(cluster.departed).toContain(eve)
    })

    test('while one joins and another leaves', async () => {
      const cluster = await filled(5)
      cluster.add()
      await cluster.run(200)
      cluster.peer(eve).leave()
      expect((await readAll(cluster, [ada, ben, cyd, dee], quorum, 10_000)).missed).toEqual([])
    })

    // With one copy of each key only the evicted peer has it, and a restart forgets that evicted
    // peers may still have copies to hand off.
    test.skipIf(replicas === 1)(
      'when an owner restarts while it is still receiving its copies',
      async () => {
        const cluster = await filled(5)
        cluster.peer(ada).evict(eve)
        await cluster.runUntil(() => !(cluster.peer(ben).ringPeer?.ring().isMember(eve) ?? true))
        await cluster.run(100)
        await cluster.restart(ben)
        const { missed } = await readAll(cluster, [ada, ben, cyd, dee], quorum, 8000)
        expect(missed.filter(miss => !miss.endsWith('quorum'))).toEqual([])
      }
    )

    test('when an operator evicts a live peer', async () => {
      const cluster = await filled(5)
      cluster.peer(ada).evict(eve)
      expect((await readAll(cluster, [ada, ben, cyd, dee, eve], quorum, 8000)).missed).toEqual([])
      expect(fay).toBeDefined()
    })
  }
)

test('an owner filled by a peer that was itself missing copies does not say "not found"', async () => {
  const cluster = await filledCluster(4, keys, { replicas: 1, partitions: 64 })
  const ofDee = keys.filter(key => cluster.owners(key)[0] === dee)
  const there = [ada, ben, cyd]
  const joinWithoutDee = async (): Promise<PeerId> => {
    cluster.partition(there, [dee])
    const newcomer = cluster.add()
    there.push(newcomer)
    cluster.partition(there, [dee])
    expect(await cluster.runUntil(() => cluster.peer(newcomer).ringPeer?.status === 'up')).toBe(
      true
    )
    await cluster.run(3000)
    return newcomer
  }
  const [first, second, third] = [
    await joinWithoutDee(),
    await joinWithoutDee(),
    await joinWithoutDee()
  ]
  const unknown = ofDee.filter(key =>
    [first, second, third].includes(cluster.owners(key, ada)[0] ?? ada)
  )
  expect(unknown.length).toBeGreaterThan(2)
  for (const key of unknown)
    expect((await cluster.get(ada, key, { quorum: 1 })).status, key).toBe('quorum')
  cluster.heal()
  await cluster.run(20_000)
  for (const key of ofDee)
    expect((await cluster.get(ada, key, { quorum: 1 })).values, key).toEqual([`value of ${key}`])
})

test.each([1, 3])(
  'with N=%i, a peer that reaches no earlier owner does not say "not found", though it restarts while it joins and afterwards',
  async replicas => {
    const cluster = await filledCluster(4, keys, { replicas, partitions: 64 })
    const elsewhere = keys.filter(key => !cluster.owners(key).includes(ada))
    cluster.withholds = ({ message }) =>
      ['compare', 'handoff', 'transfer-done'].includes(message.type)
    const newcomer = cluster.add()
    await cluster.run(1000)
    cluster.partition([ada, newcomer], [ben, cyd, dee])
    await cluster.restart(newcomer)
    cluster.withholds = () => false
    expect(
      await cluster.runUntil(() => cluster.peer(ada).ringPeer?.view.get(newcomer)?.status === 'up')
    ).toBe(true)
    const lacked = elsewhere.filter(key => cluster.owners(key, ada).includes(newcomer))
    expect(lacked.length).toBeGreaterThan(2)
    for (const key of lacked) expect((await cluster.get(ada, key)).status, key).toBe('quorum')
    await cluster.restart(newcomer)
    await cluster.run(10_000)
    for (const key of lacked)
      expect((await cluster.get(ada, key)).status, `${key} after the second restart`).toBe('quorum')
    cluster.heal()
    await cluster.settle()
    for (const key of lacked)
      expect((await cluster.get(newcomer, key)).values, key).toEqual([`value of ${key}`])
    for (const key of keys)
      expect((await cluster.get(newcomer, `no ${key}`)).status, key).toBe('ok')
  }
)

test('a peer that has handed off its copies does not say "not found" to a peer that still considers it their owner', async () => {
  const cluster = await filledCluster(3, keys, { replicas: 1, partitions: 64 })
  cluster.network.block(dee, cyd)
  cluster.network.block(cyd, dee)
  cluster.withholds = ({ to, message }) => to === cyd && message.type.startsWith('view-')
  cluster.add()
  const moved = (): readonly string[] =>
    keys.filter(
      key => cluster.owners(key, ada).includes(dee) && !cluster.owners(key, cyd).includes(cyd)
    )
  const isGiven = (key: string): boolean =>
    [ada, ben].every(peer => cluster.copy(peer, key) === undefined)
  expect(await cluster.runUntil(() => moved().length > 0 && moved().every(isGiven))).toBe(true)
  cluster.withholds = () => false
  const [key = ''] = moved()
  expect(cluster.owners(key, cyd)).not.toContain(dee)
  cluster.network.heal()
  expect((await cluster.get(cyd, key, { quorum: 1 })).values).toEqual([`value of ${key}`])
})

test('a pending owner stays joining while it lacks copies, even if another newcomer finishes first', async () => {
  const cluster = await filledCluster(1, keys, { replicas: 1, partitions: 64 })
  const [sooner, later] = [cluster.add(), cluster.add()]
  cluster.withholds = ({ to, message }) => to === later && message.type === 'compare'
  const statusOf = (peer: PeerId): string | undefined =>
    cluster.peer(ada).ringPeer?.view.get(peer)?.status
  const isBehind = (): boolean =>
    statusOf(sooner) === 'up' && cluster.peer(later).ringPeer?.view.get(sooner)?.status === 'up'
  expect(await cluster.runUntil(isBehind)).toBe(true)
  expect(statusOf(later)).toBe('joining')
  for (const reader of [ada, sooner, later])
    for (const key of keys)
      expect((await cluster.get(reader, key, { quorum: 1 })).values, `${key} at ${reader}`).toEqual(
        [`value of ${key}`]
      )
})

test.each([1, 3])(
  '%i servers that restart after a tab was closed while it joined say "not found" again',
  async servers => {
    const cluster = await filledCluster(servers, keys, { partitions: 64, evictAfterMs: 600_000 })
    const edges = [...cluster.peers]
    cluster.withholds = ({ message }) => message.type === 'transfer-done'
    const tab = cluster.add({ durable: false })
    await cluster.run(1000)
    for (const peer of [tab, ...edges]) cluster.crash(peer)
    cluster.withholds = () => false
    for (const peer of edges) cluster.start(peer)
    await cluster.run(8000)
    for (const key of keys)
      expect((await cluster.ask(ada, peer => peer.get(`no ${key}`))).values).toEqual([])
  }
)

test('two new servers that meet each other before the busy old one are not up without its copies', async () => {
  const cluster = await clusterOf(1)
  await cluster.put(ada, 'cart', 'milk')
  cluster.network.isolate(ada)
  cluster.time.after(1200, () => cluster.network.reconnect(ada))
  const newcomers = [cluster.add(), cluster.add()]
  for (const newcomer of newcomers) {
    expect(await cluster.runUntil(() => cluster.peer(newcomer).ringPeer?.status === 'up')).toBe(
      true
    )
    expect(cluster.keys(newcomer)).toEqual(['cart'])
  }
})
