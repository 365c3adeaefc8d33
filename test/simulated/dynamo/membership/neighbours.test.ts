import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { type Cluster, simulateCluster } from '../../../../src/simulation/cluster/cluster.ts'

const few = { peers: 8, neighboursMax: 4, network: { gossip: 'mesh' } } as const

describe('a cluster without a full mesh', () => {
  test('answers for every key at every peer: unconnected owners are dialled on demand', async () => {
    const cluster = await simulateCluster(few)
    const [ada] = cluster.peers as [PeerId]
    for (let number = 0; number < 20; number++)
      expect((await cluster.put(ada, `key${number}`, 'value')).status).toBe('ok')
    for (const peer of cluster.peers) {
      for (let number = 0; number < 20; number++)
        expect((await cluster.get(peer, `key${number}`)).values).toEqual(['value'])
    }
  })

  test('accepts writes while an owner cannot be dialled, and hands them off when it is back', async () => {
    const cluster = await simulateCluster(few)
    const [ada] = cluster.peers as [PeerId]
    const isDistant = (peer: PeerId): boolean => cluster.peer(ada).isDistant(peer)
    const key = cluster.keyWhere(owners => owners.every(owner => owner !== ada && isDistant(owner)))
    const [owner] = cluster.owners(key) as [PeerId]
    cluster.crash(owner)
    expect((await cluster.put(ada, key, 'value', { quorum: 3, timeoutMs: 20_000 })).status).toBe(
      'ok'
    )
    cluster.start(owner)
    expect(await cluster.runUntil(() => cluster.copyValues(owner, key).includes('value'))).toBe(
      true
    )
  })

  test('takes a newcomer, which gets the copies of what it owns', async () => {
    const cluster = await simulateCluster(few)
    const [ada] = cluster.peers as [PeerId]
    for (let number = 0; number < 20; number++) await cluster.put(ada, `key${number}`, 'value')
    const newcomer = cluster.add()
    expect(await cluster.settle()).toBe(true)
    for (let number = 0; number < 20; number++) {
      if (cluster.owners(`key${number}`).includes(newcomer))
        expect(cluster.copyValues(newcomer, `key${number}`)).toEqual(['value'])
    }
  })

  test('lets a member join and leave when neither it nor its neighbours store anything', async () => {
    const cluster = await simulateCluster({
      ...few,
      peers: 7,
      neighboursMax: 3,
      profile: index => ({ weight: index < 3 ? 1 : 0 })
    })
    const newcomer = cluster.add({ weight: 0 }, undefined, 'eve1' as PeerId)
    expect(await cluster.runUntil(() => cluster.peer(newcomer).ringPeer?.status === 'up')).toBe(
      true
    )
    expect(await cluster.settle()).toBe(true)
    expect(
      cluster.peers.slice(0, 3).every(keeper => cluster.peer(newcomer).isDistant(keeper))
    ).toBe(true)
    cluster.peer(newcomer).leave()
    expect(await cluster.runUntil(() => cluster.departed.has(newcomer))).toBe(true)
  })

  test('delivers hints to a neighbour that had gone silent, and is a neighbour no longer', async () => {
    const detectionMs = 20_000
    const cluster = await simulateCluster({ ...few, network: { gossip: 'mesh', detectionMs } })
    const [dee, ben, bob] = ['dee', 'ben', 'bob'] as [PeerId, PeerId, PeerId]
    const key = cluster.keyWhere((owners, others) => owners.includes(ben) && others[0] === dee)
    const coordinator = cluster.owners(key).find(owner => owner !== ben) ?? dee
    cluster.partition([dee, coordinator], [ben, bob])
    await cluster.get(dee, key)
    await cluster.get(
      ben,
      cluster.keyWhere(owners => owners.includes(dee))
    )
    const suspects = (peer: PeerId, other: PeerId): boolean =>
      opinionOf(cluster, peer, other) === 'suspect'
    expect(await cluster.runUntil(() => suspects(dee, ben) && suspects(ben, dee), 2000)).toBe(true)
    await cluster.run(detectionMs)
    await cluster.put(dee, key, 'value')
    expect(await cluster.runUntil(() => cluster.hintCount(dee) === 1)).toBe(true)
    // The new member sorts between the two in the member list, and does not change the ring.
    cluster.add({ weight: 0 }, undefined, bob)
    expect(
      await cluster.runUntil(
        () => cluster.peer(dee).isDistant(ben) && cluster.peer(ben).isDistant(dee)
      )
    ).toBe(true)
    cluster.network.unblock(dee, ben)
    cluster.network.unblock(ben, dee)
    expect(await cluster.runUntil(() => cluster.hintCount(dee) === 0)).toBe(true)
  })

  test('retries an owner that could not be dialled as soon as it announces its return', async () => {
    const cluster = await simulateCluster(few)
    const { asker, owner, key } = distantOwner(cluster)
    cluster.crash(owner)
    await cluster.get(asker, key)
    expect(await cluster.runUntil(() => opinionOf(cluster, asker, owner) === 'suspect')).toBe(true)
    // By now a minute passes between two probes.
    await cluster.run(300_000)
    cluster.start(owner)
    expect(
      await cluster.runUntil(() => opinionOf(cluster, asker, owner) === 'reachable', 3000)
    ).toBe(true)
  })
})

/** A key with an owner that is not a neighbour of the asking peer. */
function distantOwner(cluster: Cluster): {
  readonly asker: PeerId
  readonly owner: PeerId
  readonly key: string
} {
  const asker = cluster.peers.at(-1) as PeerId
  const isDistant = (peer: PeerId): boolean =>
    cluster.peer(asker).isDistant(peer) && cluster.peer(peer).isDistant(asker)
  const key = cluster.keyWhere(owners => !owners.includes(asker) && owners.some(isDistant))
  return { asker, owner: cluster.owners(key).find(isDistant) as PeerId, key }
}

function opinionOf(cluster: Cluster, peer: PeerId, other: PeerId): string | undefined {
  return cluster.peer(peer).ringPeer?.opinion(other)
}
