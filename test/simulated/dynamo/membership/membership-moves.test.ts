/** Handoff after a ring change: each record is sent about once, and progress is reported. */
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import type { MoveProgress } from '../../../../src/dynamo/protocol/machine/move-progress.ts'
import type { Cluster, ClusterOptions } from '../../../../src/simulation/cluster/cluster.ts'
import { inTurn } from '../../../setup/in-turn.ts'
import { long } from '../../../setup/sample.ts'
import { ada, ben, clusterOf, cyd, dee, eve } from '../../../setup/dynamo/cast.ts'
import { expectRest, filledCluster, watchMovement, type Movement } from '../movement.ts'
import { settledRingKey } from '../../../../src/dynamo/protocol/machine/meta-rows.ts'

const keys = Array.from({ length: 400 }, (_, index) => `key-${index}`)

const filled = (peers: number, options: Omit<ClusterOptions, 'peers'> = {}): Promise<Cluster> =>
  filledCluster(peers, keys, { partitions: 64, ...options })

const comesToRest = (cluster: Cluster): Promise<void> => expectRest(cluster, keys)

/** Without faults, no peer is sent a record that it already holds. */
function expectOnce(moves: Movement): void {
  expect(moves.least()).toBeGreaterThan(50)
  expect(moves.total()).toBe(moves.least())
}

describe('each record travels once', () => {
  test('when a peer joins', async () => {
    const cluster = await filled(6)
    const moves = watchMovement(cluster, keys)
    cluster.add()
    await comesToRest(cluster)
    expectOnce(moves)
  })

  test('when a peer leaves, though it holds everything that the pending owners need and three owners must have it', async () => {
    const cluster = await filled(6)
    const moves = watchMovement(cluster, keys)
    cluster.peer(cyd).leave()
    await comesToRest(cluster)
    expect(cluster.keys(cyd)).toEqual([])
    expectOnce(moves)
  })

  test('when a tab vanishes and is evicted', async () => {
    const cluster = await filled(6, {
      evictAfterMs: 60_000,
      profile: index => ({ durable: index !== 3 })
    })
    const moves = watchMovement(cluster, keys)
    cluster.crash(dee)
    cluster.departed.add(dee)
    await cluster.runUntil(
      () => cluster.peer(ada).ringPeer?.view.get(dee)?.status === 'evicted',
      300_000
    )
    await comesToRest(cluster)
    expectOnce(moves)
  })

  test('and from several peers, none of which carries two thirds of it', long, async () => {
    const seeds = [1, 2, 3, 4]
    let givers = 0
    for (const seed of seeds) {
      const cluster = await filled(6, { seed })
      const moves = watchMovement(cluster, keys)
      cluster.add()
      await comesToRest(cluster)
      givers += moves.sent.size
      expect(Math.max(...moves.sent.values())).toBeLessThan((moves.total() * 2) / 3)
    }
    expect(givers / seeds.length).toBeGreaterThanOrEqual(4)
  })
})

/**
 * Batches in flight during a failure are sent again. One batch per peer is a large share of so few
 * records.
 */
const withBatchesInFlight = 1.8

describe('few records are sent needlessly', () => {
  test('when three peers join at once', long, async () => {
    // The order in which the joins become known decides: most seeds give 1, a few up to 1.5.
    const ratios = await inTurn([1, 2, 3, 4, 5, 6, 7, 8], async seed => {
      const cluster = await filled(6, { seed })
      const moves = watchMovement(cluster, keys)
      for (let newcomer = 0; newcomer < 3; newcomer++) cluster.add()
      await comesToRest(cluster)
      return moves.ratio()
    })
    expect(ratios.reduce((sum, ratio) => sum + ratio) / ratios.length).toBeLessThan(1.3)
  })

  test('when everybody writes while a peer joins', async () => {
    const cluster = await filled(5)
    const moves = watchMovement(cluster, keys)
    let written = 0
    const write = (): void => {
      cluster.startPut(
        [ada, ben, cyd][written % 3] ?? ada,
        `new-${written}`,
        'new',
        { quorum: 2 },
        () => undefined
      )
      written += 1
      if (written < 400) cluster.time.after(2, write)
    }
    cluster.add()
    write()
    await comesToRest(cluster)
    expect(written).toBe(400)
    expect(moves.ratio()).toBeLessThan(1.1)
  })

  test('when the newcomer is cut off from all others for a while, and then resumes', async () => {
    const cluster = await filled(5)
    const moves = watchMovement(cluster, keys)
    const newcomer = cluster.add()
    await cluster.runUntil(() => cluster.keys(newcomer).length > 20)
    cluster.partition([newcomer], [ada, ben, cyd, dee, eve])
    await cluster.run(4000)
    expect(cluster.peer(newcomer).ringPeer?.status).toBe('joining')
    cluster.heal()
    await comesToRest(cluster)
    expect(moves.ratio()).toBeLessThan(withBatchesInFlight)
  })

  test('when the newcomer crashes during the handoff', async () => {
    const cluster = await filled(5)
    const moves = watchMovement(cluster, keys)
    const newcomer = cluster.add()
    await cluster.runUntil(() => cluster.keys(newcomer).length > 50)
    await cluster.restart(newcomer)
    await comesToRest(cluster)
    expect(moves.ratio()).toBeLessThan(withBatchesInFlight)
  })

  test('when all senders crash during the handoff', async () => {
    const cluster = await filled(5)
    const moves = watchMovement(cluster, keys)
    const newcomer = cluster.add()
    await cluster.runUntil(() => cluster.keys(newcomer).length > 50)
    for (const peer of [ada, ben, cyd, dee, eve]) await cluster.restart(peer)
    await comesToRest(cluster)
    expect(moves.ratio()).toBeLessThan(withBatchesInFlight)
  })
})

describe('progress', () => {
  function watched(cluster: Cluster): Map<PeerId, MoveProgress[]> {
    const reports = new Map<PeerId, MoveProgress[]>()
    cluster.observer = {
      ...cluster.observer,
      reported: (peer, event) => {
        if (event.type === 'progress')
          reports.set(peer, [...(reports.get(peer) ?? []), event.moves])
      }
    }
    return reports
  }

  test('reaches completion at the senders and the receiver, and their counts agree', async () => {
    const cluster = await filled(5)
    const reports = watched(cluster)
    const newcomer = cluster.add()
    await comesToRest(cluster)
    const ends = [...reports.values()].map(seen => seen.at(-1))
    for (const end of ends) {
      expect(end?.give.partitionsDone).toBe(end?.give.partitions)
      expect(end?.give.bytesDone).toBe(end?.give.bytes)
      expect(end?.take.partitionsDone).toBe(end?.take.partitions)
      expect(end?.take.bytesDone).toBe(end?.take.bytes)
    }
    expect(reports.get(newcomer)?.at(-1)?.take.partitions).toBeGreaterThan(10)
    const bytes = (direction: 'give' | 'take'): number =>
      ends.reduce((sum, end) => sum + (end?.[direction].bytes ?? 0), 0)
    expect(bytes('take')).toBeGreaterThan(1000)
    expect(bytes('take')).toBe(bytes('give'))
    for (const seen of reports.values()) {
      const done = seen.map(({ give, take }) => give.partitionsDone + take.partitionsDone)
      expect(done).toEqual(done.toSorted((a, b) => a - b))
    }
  })

  test('is available during the handoff: the newcomer knows how much remains', async () => {
    const cluster = await filled(5, { disks: { writeMs: 40 } })
    const newcomer = cluster.add()
    const underWay = (): MoveProgress['take'] | undefined =>
      cluster.peer(newcomer).ringPeer?.member?.moves.progress.take
    expect(
      await cluster.runUntil(
        () => (underWay()?.partitionsDone ?? 0) > 2 && (underWay()?.bytes ?? 0) > 0
      )
    ).toBe(true)
    expect(underWay()?.partitionsDone).toBeLessThan(underWay()?.partitions ?? 0)
    expect(cluster.peer(newcomer).ringPeer?.status).toBe('joining')
    await comesToRest(cluster)
    expect(underWay()?.partitionsDone).toBe(underWay()?.partitions)
  })

  test('is reported a few times a second at most', async () => {
    const cluster = await filled(5, { disks: { writeMs: 40 } })
    const reports = watched(cluster)
    const sinceMs = cluster.time.nowMs
    const newcomer = cluster.add()
    await cluster.settle(600_000)
    const seconds = (cluster.time.nowMs - sinceMs) / 1000
    expect(reports.get(newcomer)?.length).toBeLessThanOrEqual(seconds * 4 + 2)
  })
})

test('the marker of a settled ring is removed after a ring change, even if the disk fails its deletion', async () => {
  const cluster = await clusterOf(4)
  for (const key of keys.slice(0, 20)) await cluster.put(ada, key, key, { quorum: 3 })
  await cluster.run(10_000)
  const { storage } = cluster.peer(ada)
  expect(storage.get(settledRingKey)).toBeDefined()
  cluster.partition([ada], [ben, cyd, dee])
  let failed = 0
  storage.onAsked = asked => {
    if (asked.kind !== 'write' || asked.batch.length > 1 || asked.batch[0]?.key !== settledRingKey)
      return
    storage.failuresLeft = 1
    failed += 1
  }
  cluster.peer(ada).evict(dee)
  expect((await cluster.put(ada, 'k', 'v', { quorum: 1 })).status).toBe('ok')
  cluster.crash(ada, 'kept')
  expect(failed).toBeGreaterThan(0)
  expect(storage.get(settledRingKey)).toBeUndefined()
})
