/**
 * All servers are lost. New ones with the same name and key are filled from a backup, and the old
 * devices meet them.
 */
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import type { PeerProfile } from '../../../../src/simulation/cluster/peer-dependencies.ts'
import { ada, ben, cyd, holders } from '../../../setup/dynamo/cast.ts'
import { guardedCluster, own, type GuardedCluster } from '../../authority.ts'

const keys = Array.from({ length: 12 }, (_, index) => `k:${index}`)
const oldServers = [ada, ben, cyd]
const device: PeerProfile = { durable: false, isEntrance: false }

function addMember(cluster: GuardedCluster, profile: PeerProfile = {}): PeerId {
  return cluster.admit(() => ({ role: 'replica' }), { ...device, ...profile })
}

function backupOf(cluster: GuardedCluster, server: PeerId): Promise<readonly Uint8Array[]> {
  return cluster.ask(server, async peer => {
    const chunks: Uint8Array[] = []
    for await (const chunk of peer.export()) chunks.push(chunk)
    return chunks
  })
}

function lose(cluster: GuardedCluster, peers: readonly PeerId[]): void {
  for (const peer of peers) {
    cluster.crash(peer)
    cluster.departed.add(peer)
  }
}

/** Starts new servers while the devices are kept away from them, and restores the backup. */
async function rebuild(
  cluster: GuardedCluster,
  backup: readonly Uint8Array[],
  devices: readonly PeerId[]
): Promise<readonly PeerId[]> {
  const servers = oldServers.map(() => cluster.admit(() => ({ role: 'operator' })))
  cluster.partition(servers, devices)
  await cluster.run(3000)
  await cluster.ask(servers[0] ?? ada, peer => peer.import(backup))
  cluster.heal()
  // The address in their `join` leads to the new servers now.
  for (const peer of devices) {
    const known = cluster.peer(peer).ringPeer?.neighbourhood.neighbours
    if (known !== undefined) cluster.network.want(peer, [...known, ...servers.slice(0, 2)])
  }
  return servers
}

async function writeOffline(cluster: GuardedCluster, writer: PeerId): Promise<void> {
  await cluster.run(6000)
  await cluster.ask(writer, peer => Promise.all(keys.map(key => peer.put(key, null, writer))))
}

function membersOf(cluster: GuardedCluster, peer: PeerId): readonly PeerId[] {
  return cluster
    .inside(peer)
    .view.present.filter(member => member !== peer || !cluster.inside(peer).gate.isClient)
}

describe('a device of the old cluster delivers its offline writes, and brings no dead member along', () => {
  test.each([
    ['a client', 'is started again'],
    ['a client', 'has kept running'],
    ['a member', 'is started again'],
    ['a member', 'has kept running']
  ])('%s that %s', async (kind, how) => {
    const cluster = await guardedCluster(3, { partitions: 8 })
    const closedTab = addMember(cluster)
    const writer = kind === 'a client' ? await cluster.client(own('k'), device) : addMember(cluster)
    await cluster.run(5000)
    await cluster.ask(writer, peer => peer.put('k:before', null, 'saved'))
    const backups = await Promise.all([backupOf(cluster, ada), backupOf(cluster, ben)])
    lose(cluster, [...oldServers, closedTab])
    await writeOffline(cluster, writer)
    if (how === 'is started again') await cluster.stop(writer)
    const servers = await rebuild(cluster, backups[0], [writer])
    const [first = ada] = servers
    await cluster.ask(first, peer => peer.import(backups[1]))
    cluster.start(writer)
    await cluster.run(30_000)
    expect(await cluster.ask(writer, peer => Promise.resolve(peer.sync().snapshot()))).toBe(
      'on the server'
    )
    for (const key of keys) expect(await cluster.texts(first, key)).toEqual([writer])
    expect(await cluster.texts(writer, 'k:before')).toEqual(['saved'])
    const members = (kind === 'a client' ? servers : [...servers, writer]).toSorted()
    await cluster.restart(writer)
    await cluster.run(1000)
    for (const peer of [...servers, writer]) expect(membersOf(cluster, peer)).toEqual(members)
  })

  test.each([0, 3000, 20_000])(
    'members that meet each other, of which one reaches the servers %i ms after the other',
    async laterMs => {
      const cluster = await guardedCluster(3, { partitions: 8 })
      const [early, late] = [addMember(cluster), addMember(cluster)]
      await cluster.run(5000)
      const backup = await backupOf(cluster, ada)
      lose(cluster, oldServers)
      await writeOffline(cluster, late)
      const servers = await rebuild(cluster, backup, [early, late])
      cluster.partition(servers, [late])
      await cluster.run(laterMs)
      cluster.heal()
      await cluster.run(40_000)
      for (const peer of [...servers, early, late])
        expect(membersOf(cluster, peer)).toEqual([...servers, early, late].toSorted())
      for (const key of keys) expect(await cluster.texts(servers[0] ?? ada, key)).toEqual([late])
    }
  )
})

test('a device keeps its members if the server that it meets has heard of one of them', async () => {
  const cluster = await guardedCluster(3, { partitions: 8 })
  const tab = addMember(cluster)
  await cluster.run(5000)
  await cluster.stop(tab)
  const newcomer = cluster.admit(() => ({ role: 'replica' }))
  await cluster.run(5000)
  lose(cluster, oldServers)
  const events: string[] = []
  cluster.observer = { reported: (_peer, { type }) => void events.push(type) }
  cluster.start(tab)
  await cluster.run(15_000)
  expect(events).not.toContain('cluster-rebuilt')
  expect(membersOf(cluster, tab)).toEqual([...oldServers, tab, newcomer].toSorted())
})

test('old servers that turn up after all become one cluster with the new ones, and no write is lost', async () => {
  const cluster = await guardedCluster(3, { partitions: 8 })
  const tab = addMember(cluster)
  await cluster.run(5000)
  const backup = await backupOf(cluster, ada)
  for (const key of keys) await cluster.ask(ada, peer => peer.put(key, null, 'after the backup'))
  lose(cluster, oldServers)
  const servers = await rebuild(cluster, backup, [tab])
  await cluster.run(20_000)
  for (const server of oldServers) {
    cluster.departed.delete(server)
    cluster.start(server)
  }
  await cluster.run(10_000)
  expect(await cluster.settle()).toBe(true)
  await cluster.run(20_000)
  expect(membersOf(cluster, tab)).toEqual([...oldServers, ...servers, tab].toSorted())
  for (const key of keys) expect(await cluster.texts(tab, key)).toEqual(['after the backup'])
})

test('a backup keeps revoked peers out of all new servers, and deleted values from coming back with a device', async () => {
  const cluster = await guardedCluster(3, { partitions: 8, replicas: 4, tombstoneGraceMs: 60_000 })
  const [tab, revoked] = [addMember(cluster), await cluster.client(own('k'), device)]
  await cluster.run(3000)
  const { context } = await cluster.ask(ada, peer => peer.put('deleted', null, 'old', { w: 4 }))
  await cluster.stop(tab)
  cluster.peer(ada).evict(tab)
  await cluster.ask(ada, peer => peer.revoke(revoked))
  await cluster.ask(ada, peer => peer.delete('deleted', context))
  await cluster.run(80_000)
  expect(holders(cluster, 'deleted')).toEqual([tab])
  const backup = await backupOf(cluster, ben)
  lose(cluster, oldServers)
  const servers = await rebuild(cluster, backup, [tab, revoked])
  for (const server of servers) await cluster.restart(server)
  cluster.start(tab)
  await cluster.run(40_000)
  for (const server of servers)
    expect(cluster.peer(server).admit(revoked, cluster.peer(revoked).hello())).toBe(false)
  expect(await cluster.texts(tab, 'deleted')).toEqual([])
})
