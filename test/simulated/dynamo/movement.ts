/**
 * Counts what a change of the ring moves: the records that peers send each other for it, beside
 * those that had to move.
 */
import { decodeUtf8 } from '../../../src/dynamo/core/bytes/codec.ts'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import { recordHash } from '../../../src/dynamo/core/versions/record-hash.ts'
import { expect } from 'vitest'
import type { Cluster, ClusterOptions } from '../../../src/simulation/cluster/cluster.ts'
import { divergences } from '../../../src/simulation/checks/convergence.ts'
import { ada, clusterOf } from '../../setup/dynamo/cast.ts'

export interface Movement {
  /** Records sent, by the peer that sent them. */
  readonly sent: ReadonlyMap<PeerId, number>
  /** All of them, repairs included. */
  total(): number
  /**
   * The minimum number of records to send: the owners' copies that were missing or different when
   * counting began.
   */
  least(): number
  /** Records sent for each that had to move. */
  ratio(): number
}

/** Watches from now on what becomes of these keys. */
export function watchMovement(cluster: Cluster, keys: readonly string[]): Movement {
  const before = copies(cluster, keys)
  const watched = new Set(keys)
  const sent = new Map<PeerId, number>()
  const { observer } = cluster
  cluster.observer = {
    ...observer,
    sent: (from, to, message, lane) => {
      const entries = message.type === 'handoff' ? message.entries : []
      const records = entries.filter(({ key }) => watched.has(decodeUtf8(key) ?? '')).length
      if (records > 0) sent.set(from, (sent.get(from) ?? 0) + records)
      observer.sent?.(from, to, message, lane)
    }
  }
  const total = (): number => [...sent.values()].reduce((sum, records) => sum + records, 0)
  const least = (): number => {
    const now = copies(cluster, keys)
    return keys.reduce((sum, key) => {
      const moved = cluster
        .owners(key)
        .filter(owner => now.get(`${owner} ${key}`) !== before.get(`${owner} ${key}`))
      return sum + moved.length
    }, 0)
  }
  return { sent, total, least, ratio: () => total() / Math.max(least(), 1) }
}

function copies(cluster: Cluster, keys: readonly string[]): ReadonlyMap<string, string> {
  const found = new Map<string, string>()
  for (const peer of cluster.peers)
    for (const key of keys) {
      const copy = cluster.copy(peer, key)
      if (copy !== undefined) found.set(`${peer} ${key}`, recordHash(copy))
    }
  return found
}

/** A settled cluster in which each key has a value of its own. */
export async function filledCluster(
  peers: number,
  keys: readonly string[],
  options: Omit<ClusterOptions, 'peers'> = {}
): Promise<Cluster> {
  const cluster = await clusterOf(peers, { trace: false, ...options })
  await fill(cluster, ada, keys)
  await cluster.run(20_000)
  return cluster
}

/** Waits until all is where it belongs. */
export async function expectRest(cluster: Cluster, keys: readonly string[]): Promise<void> {
  expect(await cluster.settle(600_000)).toBe(true)
  await cluster.run(20_000)
  expect(divergences(cluster, keys)).toEqual([])
}

/** Puts a value of its own under each key, many at a time. */
export async function fill(
  cluster: Cluster,
  writer: PeerId,
  keys: readonly string[],
  quorum = 3
): Promise<void> {
  let open = 0
  for (const key of keys) {
    open += 1
    cluster.startPut(writer, key, `value of ${key}`, { quorum }, ({ status }) => {
      if (status === 'ok') open -= 1
    })
    if (open >= 100) await cluster.runUntil(() => open < 50)
  }
  if (!(await cluster.runUntil(() => open === 0))) throw new Error(`${open} puts did not succeed`)
}
