/**
 * How weights, durable owners and zones affect where copies are placed and which failures a cluster
 * survives.
 */
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { divergences } from '../../../../src/simulation/checks/convergence.ts'
import { clusterOf, holders } from '../../../setup/dynamo/cast.ts'

const keys = Array.from({ length: 200 }, (_, index) => `key-${index}`)
const someKeys = keys.slice(0, 40)

async function fill(cluster: Cluster, names = keys): Promise<void> {
  const [writer] = cluster.peers
  for (const key of names)
    await cluster.put(writer as PeerId, key, `value of ${key}`, { quorum: 3 })
  await cluster.run(2000)
}

/** Zones of the peers that hold a key, sorted. */
function zonesOf(cluster: Cluster, key: string): readonly (string | undefined)[] {
  return holders(cluster, key)
    .map(peer => cluster.peer(peer).ringPeer?.membership.record?.zone)
    .toSorted()
}

describe('weights', () => {
  test('an edge peer of weight 4 stores four times what a tab does', async () => {
    const cluster = await clusterOf(12, {
      partitions: 512,
      profile: index => (index < 6 ? { weight: 4 } : { durable: false })
    })
    await fill(cluster)
    const stored = cluster.peers.map(peer => cluster.keys(peer).length)
    const mean = (counts: readonly number[]): number =>
      counts.reduce((sum, count) => sum + count, 0) / counts.length
    const ratio = mean(stored.slice(0, 6)) / mean(stored.slice(6))
    expect(ratio).toBeGreaterThan(3.2)
    expect(ratio).toBeLessThan(4.8)
  })
})

describe('one edge peer and nine tabs', () => {
  const oneEdge = (): Promise<Cluster> =>
    clusterOf(10, {
      partitions: 64,
      evictAfterMs: 60_000,
      profile: index => (index === 0 ? { weight: 4 } : { durable: false })
    })

  test('the edge peer has a copy of everything', async () => {
    const cluster = await oneEdge()
    await fill(cluster)
    const [edge] = cluster.peers as [PeerId]
    expect(cluster.keys(edge).toSorted()).toEqual(keys.toSorted())
  })

  test('closing all tabs at once, disks and all, loses nothing', async () => {
    const cluster = await oneEdge()
    await fill(cluster)
    const [edge, ...tabs] = cluster.peers as [PeerId, ...PeerId[]]
    for (const tab of tabs) {
      cluster.crash(tab)
      cluster.departed.add(tab)
    }
    for (const key of keys)
      expect((await cluster.get(edge, key, { quorum: 1 })).values).toEqual([`value of ${key}`])
    // An isolated peer evicts nobody, so the closed tabs are evicted only after a new tab connects.
    const newTab = cluster.add({ durable: false })
    const isAlone = (): boolean => cluster.peer(edge).ringPeer?.ring().members.length === 2
    expect(await cluster.runUntil(isAlone, 300_000)).toBe(true)
    expect(await cluster.settle()).toBe(true)
    await cluster.run(5000)
    for (const key of keys)
      expect((await cluster.get(newTab, key)).values).toEqual([`value of ${key}`])
    expect(cluster.keys(newTab).length).toBe(keys.length)
  })
})

describe('three zones', () => {
  const inZones = (count: number): Promise<Cluster> =>
    clusterOf(count, {
      partitions: 64,
      profile: index => ({ zone: ['north', 'east', 'west'][index % 3] ?? 'north' })
    })

  test('each hold a copy of every key', async () => {
    const cluster = await inZones(6)
    await fill(cluster, someKeys)
    for (const key of someKeys) expect(zonesOf(cluster, key)).toEqual(['east', 'north', 'west'])
  })

  test('each hold a copy also while they grow one peer at a time', async () => {
    const cluster = await inZones(3)
    await fill(cluster, someKeys)
    for (const zone of ['north', 'east', 'west']) {
      cluster.add({ zone })
      expect(await cluster.settle()).toBe(true)
      await cluster.run(5000)
      for (const key of someKeys) expect(zonesOf(cluster, key)).toEqual(['east', 'north', 'west'])
    }
    expect(divergences(cluster, someKeys)).toEqual([])
  })

  test('survive the loss of a whole zone: the others keep reading and writing with R = W = 2', async () => {
    const cluster = await inZones(6)
    await fill(cluster, someKeys)
    const [north] = cluster.peers as [PeerId]
    for (const peer of cluster.peers)
      if (cluster.peer(peer).ringPeer?.membership.record?.zone === 'west') cluster.crash(peer)
    for (const key of someKeys) {
      const { values, context } = await cluster.get(north, key, { quorum: 2 })
      expect(values).toEqual([`value of ${key}`])
      expect((await cluster.put(north, key, 'rewritten', { context, quorum: 2 })).status).toBe('ok')
    }
  })
})

describe('what a ring cannot do', () => {
  test('one peer alone in a zone does not get a copy of everything, and the ring says so', async () => {
    const cluster = await clusterOf(9, {
      partitions: 256,
      profile: index => ({ zone: index === 0 ? 'small' : `big ${index % 2}` })
    })
    await fill(cluster)
    const [lone] = cluster.peers as [PeerId]
    const share = (keys.length * 3) / 9
    expect(cluster.keys(lone).length).toBeLessThan(share * 1.9)
    expect(cluster.peer(lone).ringPeer?.ring().warnings.join()).toMatch(/no owner in zone "small"/)
  })

  test.each<
    [
      what: string,
      profile: (index: number) => { readonly durable?: boolean; readonly zone?: string },
      warning: RegExp
    ]
  >([
    [
      'too few zones',
      index => ({ zone: index % 2 === 0 ? 'north' : 'south' }),
      /Only 2 zones for 3 owners/
    ],
    ['no durable peer', () => ({ durable: false }), /No member is durable/]
  ])('with %s it takes writes anyway, and warns at every peer', async (_what, profile, warning) => {
    const cluster = await clusterOf(4, { profile })
    await fill(cluster, someKeys)
    for (const key of someKeys) expect(holders(cluster, key)).toHaveLength(3)
    for (const { ringPeer } of cluster.running())
      expect(ringPeer?.ring().warnings.join()).toMatch(warning)
  })
})
