/**
 * No read misses a write that a newcomer acknowledged, even if a displaced owner has not heard of
 * the newcomer. Writes succeed even if those owners cannot be notified.
 */
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { isLong } from '../../../setup/sample.ts'
import { ada, ben, clusterOf, cyd, dee, eve, keyOwnedBy } from '../../../setup/dynamo/cast.ts'
import { filledCluster } from '../movement.ts'

const keys = Array.from({ length: 120 }, (_, index) => `key-${index}`)
const everybody: readonly PeerId[] = [ada, ben, cyd, dee]

/**
 * Messages are slow and disks are fast, so a write is durable long before all peers have heard of
 * the join.
 */
const filled = (replicas: number, seed = 1): Promise<Cluster> =>
  filledCluster(4, keys, {
    seed,
    replicas,
    partitions: 64,
    disks: { readMs: 0, writeMs: 1 },
    network: { delayMinMs: 1, delayMaxMs: 120 }
  })

interface Writing {
  acknowledged: number
  readonly missed: string[]
}

/**
 * Writes each key at one of `writers`, and reads it at all others as soon as that is acknowledged.
 */
async function writeAndRead(
  cluster: Cluster,
  writers: readonly PeerId[],
  quorum: { readonly w: number; readonly r: number }
): Promise<Writing> {
  const writing: Writing = { acknowledged: 0, missed: [] }
  const write = (key: string, number: number): void => {
    const writer = writers[number % writers.length] ?? ada
    const value = `${writer} ${key} ${number}`
    cluster.startPut(writer, key, value, { quorum: quorum.w, sloppy: false }, ({ status }) => {
      if (status !== 'ok') return
      writing.acknowledged += 1
      for (const reader of [...everybody, ...writers])
        cluster.startGet(reader, key, { quorum: quorum.r }, answer => {
          if (!answer.values.includes(value))
            writing.missed.push(
              `${key} of ${writer} at ${reader}: ${answer.status} ${answer.values.join()}`
            )
        })
    })
  }
  for (const [number, key] of keys.entries())
    cluster.time.after(number * 10, () => write(key, number))
  await cluster.run(keys.length * 10 + 10_000)
  return writing
}

describe.each([
  { replicas: 1, w: 1, r: 1 },
  ...(isLong ? [{ replicas: 2, w: 1, r: 2 }] : []),
  { replicas: 3, w: 2, r: 2 }
])('with N=$replicas, W=$w and R=$r reads see at once', ({ replicas, w, r }) => {
  test('the writes acknowledged by a peer that has just joined', async () => {
    const cluster = await filled(replicas)
    const newcomer = cluster.add()
    await cluster.runUntil(() => cluster.peer(newcomer).ringPeer?.ring().members.length === 5)
    const { acknowledged, missed } = await writeAndRead(cluster, [newcomer], { w, r })
    expect(missed).toEqual([])
    expect(acknowledged).toBe(keys.length)
  })

  test.each([1, 11, 24])(
    'the writes acknowledged by two peers that join at the same time, with seed %i',
    async seed => {
      const cluster = await filled(replicas, seed)
      const newcomers = [cluster.add(), cluster.add()]
      await cluster.runUntil(() =>
        newcomers.every(peer => (cluster.peer(peer).ringPeer?.ring().members.length ?? 0) >= 5)
      )
      const { acknowledged, missed } = await writeAndRead(cluster, newcomers, { w, r })
      expect(missed).toEqual([])
      expect(acknowledged).toBe(keys.length)
    }
  )
})

test('a write has reached the owners of both rings when it is acknowledged', async () => {
  const cluster = await filled(1)
  const before = new Map(keys.map(key => [key, cluster.owners(key)[0] ?? ada]))
  const newcomer = cluster.add()
  await cluster.runUntil(() => cluster.peer(newcomer).ringPeer?.ring().members.length === 5)
  const taken = keys.filter(key => cluster.owners(key, newcomer).includes(newcomer))
  const lacking: string[] = []
  let acknowledged = 0
  for (const key of taken)
    cluster.startPut(newcomer, key, 'new', { quorum: 1, sloppy: false }, () => {
      acknowledged += 1
      const isJoining = cluster.peer(newcomer).ringPeer?.status === 'joining'
      if (isJoining && !cluster.copyValues(before.get(key) ?? ada, key)?.includes('new'))
        lacking.push(key)
    })
  await cluster.runUntil(() => acknowledged === taken.length)
  expect(taken.length).toBeGreaterThan(5)
  expect(lacking).toEqual([])
})

test('a newcomer accepts writes even if it cannot announce itself to the owners that it displaces', async () => {
  const cluster = await filled(1)
  const newcomer = cluster.add()
  await cluster.runUntil(() => cluster.peer(newcomer).ringPeer?.ring().members.length === 5)
  cluster.withholds = ({ to, message }) =>
    to !== newcomer && (message.type.startsWith('view-') || message.type === 'ping')
  for (const key of keys.slice(0, 20))
    expect(
      (await cluster.put(newcomer, key, 'taken', { quorum: 1, timeoutMs: 1500 })).status,
      key
    ).toBe('ok')
  expect(eve).toBe(newcomer)
})

test('a put succeeds when a joining peer and an owner die, and the other owner has not heard of the join', async () => {
  const cluster = await clusterOf(3)
  cluster.partition([dee], [cyd])
  cluster.withholds = ({ to, message }) => to === cyd && message.type.startsWith('view')
  cluster.add()
  await cluster.runUntil(() => cluster.peer(ada).ringPeer?.view.size === 4)
  for (const peer of [dee, ben]) cluster.crash(peer)
  const key = keyOwnedBy(cluster, ada, ben, dee)
  expect((await cluster.put(ada, key, 'value')).acknowledged.toSorted()).toEqual([ada, cyd])
  expect(cluster.peer(cyd).ringPeer?.view.size).toBe(3)
})
