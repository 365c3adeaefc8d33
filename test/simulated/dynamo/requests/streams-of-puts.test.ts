/**
 * Puts that follow each other closely share messages and commits. That must cost no write, and
 * little time.
 */
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { affinityMs } from '../../../../src/dynamo/protocol/requests/affinity.ts'
import { lingerMsMax } from '../../../../src/dynamo/protocol/requests/affinity.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { ada, ben, clusterOf, cyd, holders } from '../../../setup/dynamo/cast.ts'

const keysOf = (name: string, count: number): readonly string[] =>
  Array.from({ length: count }, (_, number) => `${name}${number}`)

/** Three owners, of which cyd has the slowest disk. */
async function unequalOwners(): Promise<Cluster> {
  const cluster = await clusterOf(3, {
    network: { delayMinMs: 1, delayMaxMs: 1 },
    disks: { readMs: 0, writeMs: 1 }
  })
  cluster.peer(cyd).storage.slowness = 6
  await stream(cluster, keysOf('warm', 20))
  await cluster.run(1000)
  return cluster
}

/** Puts the keys one after the other. Returns the time that each took. */
async function stream(
  cluster: Cluster,
  keys: readonly string[],
  quorum = 2
): Promise<readonly number[]> {
  const timesMs: number[] = []
  for (const key of keys) {
    const startMs = cluster.time.nowMs
    expect((await cluster.put(ada, key, 'v', { quorum })).status).toBe('ok')
    timesMs.push(cluster.time.nowMs - startMs)
  }
  return timesMs
}

/** The different moments at which `peer` is sent copies from now on. */
function batchesTo(cluster: Cluster, peer: PeerId): ReadonlySet<number> {
  const moments = new Set<number>()
  cluster.observer = {
    sent: (_from, to, { type }) =>
      void (to === peer && type === 'replicate' && moments.add(cluster.time.nowMs))
  }
  return moments
}

describe('the owner that a quorum does not need', () => {
  test('gets a stream of puts in batches, and has all of them a moment later', async () => {
    const cluster = await unequalOwners()
    const [keys, batches] = [keysOf('k', 60), batchesTo(cluster, cyd)]
    await stream(cluster, keys)
    await cluster.run(2 * lingerMsMax)
    expect(batches.size).toBeLessThan(keys.length / 3)
    for (const key of keys) expect(holders(cluster, key)).toEqual([ada, ben, cyd])
  })

  test.each([
    ['single puts', (cluster: Cluster) => cluster.run(2 * lingerMsMax)],
    ['puts that follow a read', (cluster: Cluster) => cluster.get(ada, 'k')]
  ])('gets %s at once', async (_name, between) => {
    const cluster = await unequalOwners()
    const batches = batchesTo(cluster, cyd)
    for (const [number, key] of keysOf('k', 20).entries()) {
      await between(cluster)
      await stream(cluster, [key])
      expect(batches.size).toBe(number + 1)
    }
  })

  test('is not the only other one, even with W=1', async () => {
    const cluster = await unequalOwners()
    const batches = batchesTo(cluster, ben)
    await stream(cluster, keysOf('k', 20), 1)
    expect(batches.size).toBe(20)
  })

  test.each([
    ['hangs', { slowness: 100_000 }],
    ['is full', { isFull: true }]
  ])(
    'takes over when the disk of the needed owner %s: one put waits for its batch',
    async (_name, fault) => {
      const cluster = await unequalOwners()
      await stream(cluster, keysOf('before', 10))
      Object.assign(cluster.peer(ben).storage, fault)
      const [firstMs = 0, ...laterMs] = await stream(cluster, keysOf('k', 30))
      expect(firstMs).toBeLessThan(2 * lingerMsMax)
      expect(Math.max(...laterMs)).toBeLessThan(lingerMsMax / 2)
    }
  )

  test('gets a put with a short timeout at once, because the needed owner may hang', async () => {
    const cluster = await unequalOwners()
    await stream(cluster, keysOf('before', 10))
    cluster.peer(ben).storage.slowness = 100_000
    const batches = batchesTo(cluster, cyd)
    const startMs = cluster.time.nowMs
    expect((await cluster.put(ada, 'k', 'v', { timeoutMs: lingerMsMax })).status).toBe('ok')
    expect([...batches][0]).toBeLessThan(startMs + 1)
  })

  test('gets its batch before the coordinator stops', async () => {
    const cluster = await unequalOwners()
    const sent = new Set<string>()
    cluster.observer = {
      sent: (_from, to, message) =>
        void (to === cyd && message.type === 'replicate' && sent.add(message.key.join()))
    }
    await stream(cluster, keysOf('k', 3))
    expect(sent.size).toBeLessThan(3)
    await cluster.stop(ada)
    expect(sent.size).toBe(3)
  })
})

describe('concurrent puts', () => {
  const withCaller = (durable: boolean): Promise<Cluster> =>
    clusterOf(4, { profile: index => (index === 0 ? { weight: 0, durable } : {}) })

  /** Rounds of eight puts at once. Returns the coordinators of the last round. */
  async function coordinators(
    cluster: Cluster,
    name: string,
    rounds: number
  ): Promise<ReadonlySet<PeerId | undefined>> {
    let found: (PeerId | undefined)[] = []
    for (const round of keysOf(name, rounds)) {
      const statuses: string[] = []
      const ofRound: (PeerId | undefined)[] = (found = [])
      for (const [number, key] of keysOf(`${round}-`, 8).entries())
        cluster.startPut(ada, key, 'v', {}, ({ status, coordinator }) => {
          statuses.push(status)
          // The first of a round is a single put.
          if (number > 0) ofRound.push(coordinator)
        })
      await cluster.runUntil(() => statuses.length === 8)
      expect(new Set(statuses)).toEqual(new Set(['ok']))
    }
    return new Set(found)
  }

  test('of a tab go to one durable owner, and to all again after a pause', async () => {
    const cluster = await withCaller(false)
    expect((await coordinators(cluster, 'a', 5)).size).toBe(1)
    await cluster.run(2 * affinityMs)
    expect((await coordinators(cluster, 'b', 1)).size).toBeGreaterThan(1)
  })

  test('and those that follow each other at once go to one owner, but not those with pauses', async () => {
    const cluster = await withCaller(false)
    const coordinatorsWith = async (pauseMs: number): Promise<ReadonlySet<PeerId | undefined>> => {
      const found = new Set<PeerId | undefined>()
      for (const key of keysOf(`after ${pauseMs} `, 8)) {
        found.add((await cluster.put(ada, key, 'v')).coordinator)
        await cluster.run(pauseMs)
      }
      return found
    }
    expect((await coordinatorsWith(0)).size).toBe(1)
    expect((await coordinatorsWith(2 * lingerMsMax)).size).toBeGreaterThan(1)
  })

  test('of a tab leave an owner that has become slow', async () => {
    const cluster = await withCaller(false)
    const [slow = ben] = await coordinators(cluster, 'a', 5)
    cluster.peer(slow).storage.slowness = 30
    const untilMs = cluster.time.nowMs + affinityMs
    while (cluster.time.nowMs < untilMs) await coordinators(cluster, `b${cluster.time.nowMs}`, 1)
    expect(await coordinators(cluster, 'c', 3)).not.toContain(slow)
  })

  test('of a tab leave a key with the coordinator of its last put, whose clock orders them for last-write-wins', async () => {
    const cluster = await withCaller(false)
    const [preferred] = await coordinators(cluster, 'a', 5)
    const key = cluster.keyWhere(([first]) => first !== preferred)
    await cluster.run(2 * lingerMsMax)
    const { coordinator } = await cluster.put(ada, key, 'first')
    expect(coordinator).not.toBe(preferred)
    cluster.startPut(ada, 'other', 'v', {}, () => undefined)
    expect((await cluster.put(ada, key, 'second')).coordinator).toBe(coordinator)
  })

  test('of a server are spread over the owners', async () => {
    expect((await coordinators(await withCaller(true), 'a', 5)).size).toBeGreaterThan(1)
  })
})
