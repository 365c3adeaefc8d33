/**
 * An acknowledged write is on a durable disk whenever one is reachable, no matter which peer issued
 * it.
 */
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { ada, ben, clusterOf, cyd, dee, eve } from '../../../setup/dynamo/cast.ts'

/** The servers ada and ben, and the tabs cyd, dee and eve. */
async function serversAndTabs(): Promise<Cluster> {
  return await clusterOf(5, {
    profile: index => (index < 2 ? { weight: 1, durable: true } : { weight: 1, durable: false })
  })
}

const servers: readonly PeerId[] = [ada, ben]
const tabs: readonly PeerId[] = [cyd, dee, eve]

describe('a put', () => {
  test("is coordinated by a durable owner (the caller's peer if it is one), even when issued by a tab that owns the key", async () => {
    const cluster = await serversAndTabs()
    for (let key = 0; key < 20; key++) {
      const coordinators: (PeerId | undefined)[] = []
      for (const peer of cluster.peers)
        coordinators.push((await cluster.put(peer, `k${key}`, 'v', { quorum: 1 })).coordinator)
      const owners = cluster.owners(`k${key}`).filter(owner => servers.includes(owner))
      expect(coordinators).toEqual(
        cluster.peers.map(peer => (owners.includes(peer) ? peer : owners[0]))
      )
      // Puts that follow each other at once would keep their coordinator.
      await cluster.run(100)
    }
  })

  test('is not lost when all tabs close right after the acknowledgement', async () => {
    const cluster = await serversAndTabs()
    for (let key = 0; key < 20; key++)
      expect(
        await cluster.put(tabs[key % 3] ?? cyd, `k${key}`, 'last', { quorum: 2 })
      ).toMatchObject({ status: 'ok', durable: true })
    for (const tab of tabs) cluster.crash(tab, 'lost')
    await cluster.run(10_000)
    for (let key = 0; key < 20; key++)
      expect((await cluster.get(ada, `k${key}`)).values).toEqual(['last'])
  })

  test('is coordinated by a durable fallback where no durable owner can be reached', async () => {
    const cluster = await clusterOf(6, { profile: index => ({ durable: index < 3 }) })
    const key = cluster.keyWhere(owners => !owners.includes(cyd))
    for (const server of servers) cluster.crash(server)
    await cluster.run(10_000)
    expect(await cluster.put(dee, key, 'v')).toMatchObject({
      status: 'ok',
      coordinator: cyd,
      durable: true
    })
  })

  test('is accepted by tabs alone if no durable peer is reachable, says so, and is handed off when one returns', async () => {
    const cluster = await serversAndTabs()
    for (const server of servers) cluster.crash(server)
    await cluster.run(10_000)
    expect(await cluster.put(cyd, 'k', 'v')).toMatchObject({ status: 'ok', durable: false })
    for (const server of servers) cluster.start(server)
    await cluster.settle()
    for (const tab of tabs) cluster.crash(tab, 'lost')
    await cluster.run(10_000)
    expect((await cluster.get(ada, 'k')).values).toEqual(['v'])
  })

  test('is coordinated by the tab that issued it, if that is an owner and no durable peer is reachable', async () => {
    const cluster = await clusterOf(5, { profile: () => ({ durable: false }) })
    const owners = cluster.owners('k')
    const coordinators: (PeerId | undefined)[] = []
    for (const peer of cluster.peers)
      coordinators.push((await cluster.put(peer, 'k', 'v')).coordinator)
    expect(coordinators).toEqual(
      cluster.peers.map(peer => (owners.includes(peer) ? peer : owners[0]))
    )
  })

  test('goes to another tab while the disk of the owning tab hangs', async () => {
    const cluster = await clusterOf(3, { profile: () => ({ durable: false }) })
    cluster.peer(ada).storage.slowness = 50_000
    // This one finds out.
    await cluster.put(ada, 'first', 'v')
    const { status, coordinator } = await cluster.put(ada, 'second', 'v')
    expect([status, coordinator === ada]).toEqual(['ok', false])
  })

  test('that a tab took over from a slow server is acknowledged when a durable disk has it', async () => {
    const cluster = await serversAndTabs()
    const key = cluster.keyWhere(owners => owners.includes(ada) && owners.includes(ben))
    const first = cluster.owners(key).find(owner => servers.includes(owner)) ?? ada
    cluster.network.block(first, cyd)
    const written = await cluster.put(cyd, key, 'v', { quorum: 2, timeoutMs: 20_000 })
    expect(written).toMatchObject({ status: 'ok', durable: true })
  })
})
