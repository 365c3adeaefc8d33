/** Dynamo (SOSP 2007), section 6 Experiences & Lessons Learned: one test per claim. */
import { describe, expect, test } from 'vitest'
import { encodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import { formatDot } from '../../../../src/dynamo/core/versions/dot.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import {
  backgroundRecordsPerSecondMax,
  backgroundRecordsPerSecondMin,
  handoffBytesMax,
  transferHintsMax,
  transferPageRows,
  transferSlicesMax
} from '../../../../src/dynamo/core/limits.ts'
import { encodeMember } from '../../../../src/dynamo/core/members/member-record.ts'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import {
  emptyRecord,
  valueBytes,
  type StoredRecord
} from '../../../../src/dynamo/core/versions/record.ts'
import { createRing, type RingMember } from '../../../../src/dynamo/core/ring/ring.ts'
import { membershipMs } from '../../../../src/dynamo/protocol/membership/membership.ts'
import { partitionOfKey } from '../../../../src/dynamo/protocol/partition/routing.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { divergences } from '../../../../src/simulation/checks/convergence.ts'
import { lastWritten } from '../../../../src/store/support/last-write-wins.ts'
import { loadsOf } from '../../../bench/ring/measures.ts'
import { clockwiseWalks, firstOf, strategyOne, strategyThree } from '../../../bench/ring/rivals.ts'
import { ada, ben, clusterOf, cyd, dee, eve, fay, keyOwnedBy } from '../../../setup/dynamo/cast.ts'
import { startCluster } from '../../../setup/peers.ts'
import { inTurn } from '../../../setup/in-turn.ts'
import { long } from '../../../setup/sample.ts'

async function timed(cluster: Cluster, call: () => Promise<unknown>): Promise<number> {
  const startMs = cluster.time.nowMs
  await call()
  return cluster.time.nowMs - startMs
}

function mean(numbers: readonly number[]): number {
  return numbers.reduce((sum, number) => sum + number, 0) / numbers.length
}

async function recordAt(cluster: Cluster, peer: PeerId, key: string): Promise<StoredRecord> {
  let found: StoredRecord | undefined
  cluster.startGet(peer, key, { quorum: 3 }, (_answer, record) => {
    found = record ?? emptyRecord
  })
  await cluster.runUntil(() => found !== undefined)
  return found ?? emptyRecord
}

describe('6 Patterns of use', () => {
  test('timestamp based reconciliation: of divergent versions the one with the largest physical timestamp is chosen, whichever came last', async () => {
    const cluster = await clusterOf(3)
    cluster.partition([ada], [ben, cyd])
    await cluster.run(20_000)
    cluster.peer(ada).clock.wallSkewMs = 60_000
    await cluster.put(ada, 'session', 'of a clock that is ahead', { quorum: 1 })
    await cluster.run(5000)
    await cluster.put(ben, 'session', 'of five seconds later', { quorum: 1 })
    cluster.heal()
    await cluster.settle()
    const { siblings } = await recordAt(cluster, cyd, 'session')
    const dated = siblings.map(({ wallTime, dot, value }) => ({
      hybridTime: wallTime,
      dot: formatDot(dot),
      value
    }))
    expect(dated).toHaveLength(2)
    expect(lastWritten(dated)?.value).toEqual(encodeUtf8('of a clock that is ahead'))
  })

  test('high performance read engine: with R = 1 and W = N any single node answers, with the last acknowledged write', async () => {
    const cluster = await clusterOf(3)
    let { context } = await cluster.put(ada, 'product', 'v0', { quorum: 3 })
    for (let version = 1; version <= 10; version++) {
      ;({ context } = await cluster.put(
        cluster.peers[version % 3] ?? ada,
        'product',
        `v${version}`,
        { quorum: 3, context }
      ))
      for (const reader of cluster.peers)
        expect((await cluster.get(reader, 'product', { quorum: 1 })).values).toEqual([
          `v${version}`
        ])
    }
    for (const peer of [ada, ben]) cluster.crash(peer)
    await cluster.run(10_000)
    expect((await cluster.get(cyd, 'product', { quorum: 1 })).values).toEqual(['v10'])
  })

  test.each([1, 2, 3])(
    'the value of N determines the durability of each object: N = %i survives the loss of N - 1 disks',
    async replicas => {
      const survives = async (disksLost: number): Promise<boolean> => {
        const cluster = await clusterOf(4, { replicas })
        await cluster.put(ada, 'k', 'v', { quorum: replicas })
        for (const owner of cluster.owners('k').slice(0, disksLost)) {
          cluster.crash(owner)
          cluster.peer(owner).storage.wipe()
          cluster.start(owner)
        }
        await cluster.settle()
        return (await cluster.get(ada, 'k', { quorum: replicas })).values.includes('v')
      }
      expect(await survives(replicas - 1)).toBe(true)
      expect(await survives(replicas)).toBe(false)
    }
  )

  test('low W: a write that was returned to the client at one node has a vulnerability window; a larger W makes it smaller', async () => {
    const survives = async (quorum: number): Promise<boolean> => {
      const cluster = await clusterOf(3, { network: { delayMinMs: 20, delayMaxMs: 20 } })
      const key = keyOwnedBy(cluster, ada, ben, cyd)
      expect((await cluster.put(ada, key, 'v', { quorum })).status).toBe('ok')
      for (const other of [ben, cyd]) cluster.network.block(ada, other)
      cluster.crash(ada)
      cluster.peer(ada).storage.wipe()
      await cluster.run(30_000)
      return (await cluster.get(ben, key, { quorum: 1 })).values.includes('v')
    }
    expect(await survives(1)).toBe(false)
    expect(await survives(2)).toBe(true)
  })

  test('increasing W decreases availability: more nodes must be alive to process a write', async () => {
    for (const quorum of [1, 2, 3]) {
      const accepted = await inTurn([0, 1, 2], async down => {
        const cluster = await clusterOf(3)
        for (const owner of [cyd, ben].slice(0, down)) cluster.crash(owner)
        await cluster.run(10_000)
        return (await cluster.put(ada, 'k', 'v', { quorum })).status === 'ok'
      })
      expect(accepted).toEqual([0, 1, 2].map(down => down <= 3 - quorum))
    }
  })

  test('the common (N, R, W) is (3, 2, 2): what a peer does unless it is told otherwise', async () => {
    const [first] = await startCluster(3)
    if (first === undefined) throw new Error('three peers started')
    expect(await first.put('k', undefined, 'v')).toMatchObject({ n: 3, w: 2 })
    expect(await first.get('k')).toMatchObject({ n: 3, r: 2 })
  })
})

describe('6.1 Balancing Performance and Durability', () => {
  test('write latencies are higher than read latencies, because a write always goes to the disk', async () => {
    const cluster = await clusterOf(3)
    const [writes, reads]: [number[], number[]] = [[], []]
    for (let request = 0; request < 50; request++) {
      writes.push(await timed(cluster, () => cluster.put(ada, `k${request}`, 'v', { quorum: 2 })))
      reads.push(await timed(cluster, () => cluster.get(ada, `k${request}`, { quorum: 2 })))
    }
    expect(mean(writes)).toBeGreaterThan(mean(reads) + 2)
  })

  test('reads are answered from memory where the object is there, and not from the disk', async () => {
    const cluster = await clusterOf(3)
    await cluster.put(ada, 'k', 'v', { quorum: 3 })
    for (const peer of cluster.peers) cluster.peer(peer).storage.slowness = 1000
    expect(await timed(cluster, () => cluster.get(ada, 'k', { quorum: 2 }))).toBeLessThan(50)
  })

  test('no write is acknowledged from a buffer, where the paper trades durability for speed: with slow disks a put waits for W of them', async () => {
    const cluster = await clusterOf(3, { disks: { writeMs: 400 } })
    const tookMs = await timed(cluster, () => cluster.put(ada, 'k', 'v', { quorum: 2 }))
    for (const peer of cluster.peers) cluster.crash(peer, 'lost')
    expect(tookMs).toBeGreaterThan(200)
    expect(
      cluster.peers.filter(peer => cluster.copyValues(peer, 'k').includes('v')).length
    ).toBeGreaterThanOrEqual(2)
  })
})

describe('6.2 Ensuring Uniform Load distribution', () => {
  const peersOf = (count: number, seed: number): string[] =>
    Array.from({ length: count }, (_, index) => `${seed}.${index}`)
  const membersOf = (peers: readonly string[]): RingMember[] =>
    peers.map(peer => ({ peerId: peer as PeerId, weight: 1, durable: true, zone: undefined }))
  const efficiency = (loads: readonly number[]): number => mean(loads) / Math.max(...loads)
  const named = (owners: readonly (readonly number[])[]): number[] => [
    ...loadsOf(owners.map(row => row.map(String))).values()
  ]

  /**
   * The share of nodes whose requests deviate from the mean by more than 15 %, for requests to
   * `popularKeys` keys.
   */
  function imbalance(popularKeys: number): number {
    const shares = [1, 2, 3].map(seed => {
      const ring = createRing(membersOf(peersOf(30, seed)), {
        cluster: 'paper',
        partitions: 1024,
        replicas: 3
      })
      const random = prng(`requests ${seed}`)
      const loads = new Map<PeerId, number>(ring.members.map(({ peerId }) => [peerId, 0]))
      for (let key = 0; key < popularKeys; key++) {
        const requests = 1 + random.below(3)
        for (const owner of ring.owners(partitionOfKey(ring, encodeUtf8(`popular-${seed}-${key}`))))
          loads.set(owner, (loads.get(owner) ?? 0) + requests)
      }
      const fair = mean([...loads.values()])
      return [...loads.values()].filter(load => Math.abs(load - fair) > fair * 0.15).length / 30
    })
    return mean(shares)
  }

  test('Figure 6: with many popular keys the load is even, with few it is not: the imbalance ratio decreases with the load', () => {
    const ratios = [20, 200, 2000, 20_000].map(imbalance)
    expect(ratios).toEqual(ratios.toSorted((a, b) => b - a))
    expect(ratios[0]).toBeGreaterThan(0.2)
    expect(ratios[3]).toBeLessThan(0.1)
  })

  test.each([16, 64])(
    'Figure 8: of the strategies the third is the most efficient with %i tokens per node; ours is close to it, as peers may hold 5 % more to move less',
    tokens => {
      const seeds = [1, 2, 3]
      const by = (loads: (peers: readonly string[], seed: number) => readonly number[]): number =>
        mean(seeds.map(seed => efficiency(loads(peersOf(30, seed), seed))))
      const first = by(peers => strategyOne(peers, tokens, 3))
      const second = by(peers => named(firstOf(clockwiseWalks(peers, 4096, tokens, 3), 3)))
      const third = by((peers, seed) => named(strategyThree(peers, tokens * 30, 3, seed)))
      const partitions = 2 ** Math.round(Math.log2(tokens * 30))
      const ours = by(peers => {
        const ring = createRing(membersOf(peers), { cluster: 'paper', partitions, replicas: 3 })
        return ring.members.map(({ peerId }) => ring.partitionsOf(peerId).length)
      })
      expect(third).toBeGreaterThan(Math.max(first, second))
      expect(ours).toBeGreaterThan(Math.max(first, second))
      expect(ours).toBeGreaterThan(third - 0.05)
    }
  )

  test('strategies 2 and 3 decouple partitioning from placement: whoever comes or goes, a key stays in its partition', () => {
    const rings = [5, 6, 30].map(count =>
      createRing(membersOf(peersOf(count, 1)), { cluster: 'paper', partitions: 1024, replicas: 3 })
    )
    for (let key = 0; key < 200; key++)
      expect(new Set(rings.map(ring => partitionOfKey(ring, encodeUtf8(`key-${key}`)))).size).toBe(
        1
      )
  })

  test('strategy 3 keeps Q/S partitions for each node through joins and leaves, here without the coordination that the paper needs', () => {
    for (const count of [10, 11, 12, 11, 10, 9]) {
      const ring = createRing(membersOf(peersOf(count, 7)), {
        cluster: 'paper',
        partitions: 1024,
        replicas: 3
      })
      const again = createRing(membersOf(peersOf(count, 7).toReversed()), {
        cluster: 'paper',
        partitions: 1024,
        replicas: 3
      })
      const loads = ring.members.map(({ peerId }) => ring.partitionsOf(peerId).length)
      expect(efficiency(loads)).toBeGreaterThan(0.93)
      expect(again.digest).toBe(ring.digest)
    }
  })

  test('the membership that each node keeps is small, and does not grow with the number of partitions', async () => {
    const bytesOf = async (partitions: number): Promise<number> => {
      const cluster = await clusterOf(3, { partitions })
      const members = cluster.peer(ada).ringPeer?.view.all() ?? []
      return members.reduce((sum, member) => sum + encodeMember(member).length, 0) / members.length
    }
    expect(await bytesOf(1024)).toBe(await bytesOf(16))
    expect(await bytesOf(16)).toBeLessThan(256)
  })
})

describe('6.3 Divergent Versions: When and How Many?', () => {
  test('one writer at a time, and no failure: one version, whichever nodes coordinate', async () => {
    const cluster = await clusterOf(5)
    for (let request = 0; request < 60; request++) {
      const peer = cluster.peers[request % 5] ?? ada
      const { values, context } = await cluster.get(peer, 'cart')
      expect(values.length).toBe(request === 0 ? 0 : 1)
      await cluster.put(peer, 'cart', `v${request}`, { context })
    }
  })

  test('versions diverge by failures: a partition with a writer on both sides', async () => {
    const cluster = await clusterOf(4)
    const { context } = await cluster.put(ada, 'cart', 'v', { quorum: 3 })
    cluster.partition([ada, ben], [cyd, dee])
    await cluster.run(20_000)
    for (const peer of [ada, cyd])
      await cluster.put(peer, 'cart', `of ${peer}`, { context, quorum: 1 })
    cluster.heal()
    await cluster.settle()
    expect((await cluster.get(ben, 'cart', { quorum: 3 })).values).toEqual(['of ada', 'of cyd'])
  })

  test('versions diverge by concurrent writers without any failure, and more writers make more versions', async () => {
    const versionsOf = async (writers: number): Promise<number> => {
      const cluster = await clusterOf(6)
      const { context } = await cluster.put(ada, 'cart', 'v', { quorum: 3 })
      let open = writers
      for (let writer = 0; writer < writers; writer++)
        cluster.startPut(
          cluster.peers[writer % 6] ?? ada,
          'cart',
          `of ${writer}`,
          { context },
          () => void (open -= 1)
        )
      await cluster.runUntil(() => open === 0)
      return (await cluster.get(ben, 'cart', { quorum: 3 })).values.length
    }
    expect(await inTurn([1, 2, 3, 4], versionsOf)).toEqual([1, 2, 3, 4])
  })
})

describe('6.4 Client-driven or Server-driven Coordination', () => {
  /**
   * Five peers that store, and fay, a client: she takes part in the ring's membership and stores
   * nothing.
   */
  const withClient = (): Promise<Cluster> =>
    clusterOf(6, {
      profile: index => ({ weight: index === 5 ? 0 : 1 }),
      network: { delayMinMs: 10, delayMaxMs: 10 },
      disks: { readMs: 0, writeMs: 0 }
    })
  const roundTripMs = 20

  test('a client determines by itself which nodes form the preference list of any key, and is in none', async () => {
    const cluster = await withClient()
    for (let key = 0; key < 50; key++) {
      expect(cluster.preferenceList(`key-${key}`, fay)).toEqual(
        cluster.preferenceList(`key-${key}`, ada)
      )
      expect(cluster.preferenceList(`key-${key}`, fay)).not.toContain(fay)
    }
  })

  test('reads are coordinated at the client, without a further hop: they take one round trip', async () => {
    const cluster = await withClient()
    await cluster.put(ada, 'k', 'v', { quorum: 3 })
    const senders = new Set<PeerId>()
    cluster.observer = {
      sent: (from, _to, message) => (message.type === 'fetch' ? senders.add(from) : undefined)
    }
    expect(await timed(cluster, () => cluster.get(fay, 'k', { quorum: 2 }))).toBeLessThan(
      roundTripMs * 1.5
    )
    expect([...senders]).toEqual([fay])
  })

  test('writes are forwarded to a node of the preference list, which costs a hop that a writer on the list does not pay', async () => {
    const cluster = await withClient()
    const key = keyOwnedBy(cluster, ada, ben, cyd)
    const byOwner = await timed(cluster, async () =>
      expect((await cluster.put(ada, key, 'v', { quorum: 2 })).coordinator).toBe(ada)
    )
    const byClient = await timed(cluster, async () =>
      expect([ada, ben, cyd]).toContain(
        (await cluster.put(fay, key, 'w', { quorum: 2 })).coordinator
      )
    )
    expect(byClient - byOwner).toBeGreaterThan(roundTripMs * 0.8)
    expect(byClient - byOwner).toBeLessThan(roundTripMs * 1.5)
    expect(cluster.copy(fay, key)).toBeUndefined()
  })

  test('no load balancer is needed: the near uniform assignment of keys spreads the coordination of what one client writes', async () => {
    const cluster = await clusterOf(6, {
      partitions: 1024,
      profile: index => ({ weight: index === 5 ? 0 : 1 })
    })
    const coordinated = new Map<PeerId, number>()
    for (let key = 0; key < 500; key++) {
      const { coordinator = fay } = await cluster.put(fay, `key-${key}`, 'v', { quorum: 1 })
      coordinated.set(coordinator, (coordinated.get(coordinator) ?? 0) + 1)
    }
    expect([...coordinated.keys()].toSorted()).toEqual([ada, ben, cyd, dee, eve])
    expect(Math.max(...coordinated.values())).toBeLessThan((500 / 5) * 1.5)
  })

  test('a client whose membership is stale is served anyway, and has the new membership after a few exchanges', async () => {
    const cluster = await withClient()
    await cluster.put(ada, 'k', 'v', { quorum: 3 })
    cluster.partition([fay], [ada, ben, cyd, dee, eve])
    await cluster.run(5000)
    const newcomer = cluster.add({})
    cluster.partition([fay], [newcomer])
    await cluster.runUntil(() => cluster.peer(newcomer).ringPeer?.status === 'up')
    expect(cluster.peer(fay).ringPeer?.view.get(newcomer)).toBeUndefined()
    cluster.heal()
    await cluster.runUntil(() => cluster.network.isConnected(fay, ada))
    expect((await cluster.get(fay, 'k')).values).toEqual(['v'])
    const { context } = await cluster.get(fay, 'k')
    expect((await cluster.put(fay, 'k', 'w', { context })).status).toBe('ok')
    await cluster.run(membershipMs.exchange * 3)
    expect(cluster.peer(fay).ringPeer?.ring().digest).toBe(
      cluster.peer(ada).ringPeer?.ring().digest
    )
  })
})

describe('6.5 Balancing background vs. foreground tasks', () => {
  const keys = Array.from({ length: 1500 }, (_, index) => `key-${index}`)
  const background = new Set(['handoff', 'compare', 'compared'])

  /** A cluster that holds much, and is about to move it. */
  async function loadedCluster(): Promise<Cluster> {
    const cluster = await clusterOf(4, { partitions: 64 })
    const value = 'x'.repeat(2000)
    for (const key of keys) cluster.startPut(ada, key, value, { quorum: 3 }, () => undefined)
    await cluster.run(30_000)
    expect(divergences(cluster, keys.slice(0, 20))).toEqual([])
    return cluster
  }

  test(
    'replica synchronization and handoff use a lane of their own, with its own flow control; nothing else does',
    long,
    async () => {
      const cluster = await loadedCluster()
      const lanes = new Map<string, Set<string>>()
      cluster.observer = {
        sent: (from, to, { type }, lane) => {
          if (from !== to) lanes.set(type, (lanes.get(type) ?? new Set()).add(lane))
        }
      }
      cluster.crash(dee)
      cluster.peer(dee).storage.wipe()
      cluster.start(dee)
      cluster.add()
      for (let request = 0; request < 50; request++) {
        await cluster.put(ada, `key-${request}`, 'v')
        await cluster.get(ben, `key-${request}`)
      }
      await cluster.settle()
      await cluster.run(60_000)
      for (const type of ['handoff', 'compare', 'fetch', 'replicate'])
        expect([...lanes.keys()]).toContain(type)
      for (const [type, used] of lanes) {
        // Small read repairs use the request lane.
        if (background.has(type))
          expect([type, ...used].filter(each => type !== 'handoff' || each !== 'request')).toEqual([
            type,
            'bulk'
          ])
        if (
          ['fetch', 'fetched', 'replicate', 'replicated', 'forward-put', 'put-result'].includes(
            type
          )
        )
          expect([type, ...used]).toEqual([type, 'request'])
      }
    }
  )

  test(
    'a background task has a few bounded slices in flight to each node, and takes the next when one is done',
    long,
    async () => {
      const cluster = await loadedCluster()
      const underWay = new Map<string, number>()
      const most = { slices: 0, entries: 0, bytes: 0 }
      cluster.observer = {
        sent: (from, to, message) => {
          if (message.type === 'handed-off')
            underWay.set(`${to}/${from}`, (underWay.get(`${to}/${from}`) ?? 0) - 1)
          if (message.type !== 'handoff') return
          const link = `${from}/${to}`
          underWay.set(link, (underWay.get(link) ?? 0) + 1)
          most.slices = Math.max(most.slices, underWay.get(link) ?? 0)
          most.entries = Math.max(most.entries, message.entries.length)
          const bytes = message.entries.reduce(
            (sum, { key, record }) => sum + key.length + valueBytes(record),
            0
          )
          most.bytes = Math.max(most.bytes, bytes)
        }
      }
      cluster.add()
      await cluster.settle()
      expect(most.slices).toBeLessThanOrEqual(transferSlicesMax)
      expect(most.entries).toBeLessThanOrEqual(transferPageRows)
      expect(most.entries).toBeGreaterThan(10)
      expect(most.bytes).toBeLessThanOrEqual(handoffBytesMax)
    }
  )

  test(
    'an admission controller gives background tasks less while foreground operations are slow, and more again when they are not; they still end',
    long,
    async () => {
      const cluster = await loadedCluster()
      const rate = (peer: PeerId): number =>
        cluster.peer(peer).ringPeer?.member?.admission.recordsPerSecond ?? Number.NaN
      const atWork = async (rounds: number): Promise<void> => {
        for (let round = 0; round < rounds; round++) {
          for (const peer of [ada, ben, cyd, dee])
            cluster.startPut(peer, `key-${round}`, 'v', { quorum: 2 }, () => undefined)
          await cluster.run(100)
        }
      }
      const givers = [ada, ben, cyd, dee]
      await atWork(20)
      expect(Math.min(...givers.map(rate))).toBe(backgroundRecordsPerSecondMax)
      for (const peer of givers) cluster.peer(peer).storage.slowness = 40
      const newcomer = cluster.add()
      await atWork(60)
      expect(Math.max(...givers.map(rate))).toBeLessThan(backgroundRecordsPerSecondMax / 8)
      expect(Math.min(...givers.map(rate))).toBeGreaterThanOrEqual(backgroundRecordsPerSecondMin)
      await cluster.settle()
      expect(cluster.keys(newcomer).length).toBeGreaterThan(0)
      for (const peer of givers) cluster.peer(peer).storage.slowness = 1
      await atWork(10)
      const recovering = givers.map(rate)
      await atWork(20)
      for (const [number, peer] of givers.entries())
        expect(rate(peer)).toBeGreaterThanOrEqual(recovering[number] ?? 0)
      await cluster.run(10_000)
      await cluster.put(ada, 'key-0', 'v')
      expect(Math.max(...givers.map(rate))).toBe(backgroundRecordsPerSecondMax)
    }
  )

  test(
    'a background task does not take on more than it can get done: a node that hands off everything stays close to its deliveries',
    long,
    async () => {
      const cluster = await loadedCluster()
      const rows = cluster.keys(dee).length
      let most = 0
      cluster.observer = {
        becameDurable: peer =>
          peer === dee ? void (most = Math.max(most, cluster.hintCount(dee))) : undefined
      }
      cluster.peer(dee).leave()
      expect(await cluster.runUntil(() => cluster.departed.has(dee))).toBe(true)
      expect(rows * 3).toBeGreaterThan(transferHintsMax * 3)
      // The bound, plus one page, plus the hints in flight when the scan began.
      expect(most).toBeLessThanOrEqual(transferHintsMax + transferPageRows * 3 * 2)
      expect(cluster.keys(dee)).toEqual([])
    }
  )

  // Virtual disks do not slow each other down, so this shows that no request waits behind
  // background work by the protocol's own doing.
  test(
    'regular puts and gets are not affected significantly while everything moves',
    long,
    async () => {
      const cluster = await loadedCluster()
      const worst = async (): Promise<number> => {
        const latencies: number[] = []
        for (let request = 0; request < 60; request++) {
          latencies.push(await timed(cluster, () => cluster.get(ada, `key-${request * 7}`)))
          latencies.push(await timed(cluster, () => cluster.put(ben, `other-${request}`, 'v')))
        }
        return Math.max(...latencies)
      }
      const idleMs = await worst()
      const newcomer = cluster.add()
      await cluster.runUntil(() => cluster.keys(newcomer).length > 0)
      const busyMs = await worst()
      expect(cluster.peer(newcomer).ringPeer?.status).toBeDefined()
      expect(busyMs).toBeLessThan(idleMs * 1.5 + 5)
    }
  )
})
