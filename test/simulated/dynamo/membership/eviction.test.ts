/** An operator evicts a durable peer that is gone for good. */
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { divergences } from '../../../../src/simulation/checks/convergence.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { long } from '../../../setup/sample.ts'
import {
  ada,
  ben,
  clusterOf,
  cyd,
  dee,
  eve,
  fay,
  hintsLeft,
  holders,
  isDigest
} from '../../../setup/dynamo/cast.ts'
import { inTurn } from '../../../setup/in-turn.ts'
import { guardedCluster, own } from '../../authority.ts'

const keys = Array.from({ length: 30 }, (_, index) => `key-${index}`)
const statusAt = (cluster: Cluster, peer: PeerId, of: PeerId): string | undefined =>
  cluster.peer(peer).ringPeer?.view.get(of)?.status

describe('a durable peer that was evicted', () => {
  test('is no longer a member at any peer, and each of its keys has a copy at a new owner at once', async () => {
    const cluster = await clusterOf(5)
    for (const key of keys) await cluster.put(ada, key, `value of ${key}`, { quorum: 3 })
    cluster.crash(dee)
    cluster.departed.add(dee)
    await cluster.run(60_000)
    expect(keys.some(key => cluster.owners(key).includes(dee))).toBe(true)
    cluster.peer(ada).evict(dee)
    expect(await cluster.settle()).toBe(true)
    await cluster.run(5000)
    for (const peer of [ada, ben, cyd, eve]) expect(statusAt(cluster, peer, dee)).toBe('evicted')
    for (const key of keys) {
      expect(cluster.owners(key)).not.toContain(dee)
      expect(holders(cluster, key)).toEqual(expect.arrayContaining([...cluster.owners(key)]))
    }
    expect(divergences(cluster, keys)).toEqual([])
  })

  test('has its hints redirected to the new owners of its keys', async () => {
    const cluster = await clusterOf(5)
    cluster.crash(dee)
    await cluster.run(5000)
    for (const key of keys) await cluster.put(ada, key, 'while dee was away', { quorum: 2 })
    expect(hintsLeft(cluster)).toBeGreaterThan(0)
    cluster.peer(ben).evict(dee)
    await cluster.settle()
    await cluster.run(5000)
    expect(hintsLeft(cluster)).toBe(0)
    for (const key of keys) expect(holders(cluster, key)).toEqual([...cluster.owners(key)].sort())
  })

  test('stays evicted when all the others restart', async () => {
    const cluster = await clusterOf(4)
    cluster.crash(dee)
    await cluster.run(5000)
    cluster.peer(ada).evict(dee)
    await cluster.settle()
    for (const peer of [ada, ben, cyd]) await cluster.restart(peer)
    await cluster.settle()
    for (const peer of [ada, ben, cyd]) expect(statusAt(cluster, peer, dee)).toBe('evicted')
  })

  test('and comes back after all is a member again, with what was written meanwhile and what only it had', async () => {
    const cluster = await clusterOf(4)
    for (const key of keys) await cluster.put(ada, key, `old ${key}`, { quorum: 3 })
    cluster.partition([dee], [ada, ben, cyd])
    await cluster.put(dee, 'only here', 'written alone', { quorum: 1 })
    cluster.crash(dee)
    cluster.heal()
    await cluster.run(10_000)
    cluster.peer(ada).evict(dee)
    await cluster.settle()
    for (const key of keys)
      await cluster.put(ben, key, `new ${key}`, {
        context: (await cluster.get(ben, key)).context,
        quorum: 3
      })
    cluster.start(dee)
    expect(await cluster.settle()).toBe(true)
    await cluster.run(10_000)
    for (const peer of [ada, ben, cyd, dee]) expect(statusAt(cluster, peer, dee)).toBe('up')
    for (const key of keys)
      expect((await cluster.get(dee, key, { quorum: 3 })).values).toEqual([`new ${key}`])
    expect((await cluster.get(ada, 'only here', { quorum: 3 })).values).toEqual(['written alone'])
    await cluster.run(5000)
    expect(divergences(cluster, [...keys, 'only here'])).toEqual([])
  })

  test('while still running refutes the eviction as soon as it hears of it', async () => {
    const cluster = await clusterOf(4)
    for (const key of keys) await cluster.put(ada, key, `value of ${key}`, { quorum: 3 })
    cluster.peer(ada).evict(dee)
    expect(await cluster.settle()).toBe(true)
    await cluster.run(5000)
    for (const peer of [ada, ben, cyd, dee]) expect(statusAt(cluster, peer, dee)).toBe('up')
    expect(cluster.peer(ada).ringPeer?.view.get(dee)?.incarnation).toBe(2)
    expect(divergences(cluster, keys)).toEqual([])
  })

  test('never publishes two member records under one version, even if it crashes before it has stored the first', async () => {
    const cluster = await clusterOf(3)
    for (const key of keys) await cluster.put(ada, key, `value of ${key}`, { quorum: 3 })
    const heard = new Map<string, Set<string>>()
    cluster.observer = {
      reported: (peer, { type }) => {
        const record =
          peer === cyd || type !== 'members-changed'
            ? undefined
            : cluster.peer(peer).ringPeer?.view.get(cyd)
        if (record?.issuer !== cyd) return
        const version = `${record.incarnation}.${record.sequence}`
        heard.set(version, (heard.get(version) ?? new Set()).add(record.status))
      }
    }
    cluster.partition([cyd], [ada, ben])
    cluster.peer(cyd).leave()
    await cluster.run(100)
    cluster.peer(ada).evict(cyd)
    await cluster.run(5000)
    const { storage } = cluster.peer(cyd)
    storage.slowness = 100_000
    cluster.heal()
    cluster.partition([ada], [ben, cyd])
    expect(await cluster.runUntil(() => heard.size > 0)).toBe(true)
    cluster.crash(cyd, 'lost')
    expect([...heard.values()].map(statuses => [...statuses])).toEqual([['leaving']])
    cluster.heal()
    cluster.partition([ben], [ada, cyd])
    storage.slowness = 1
    cluster.start(cyd)
    expect(await cluster.runUntil(() => statusAt(cluster, ada, cyd) === 'joining')).toBe(true)
    cluster.heal()
    expect(await cluster.settle()).toBe(true)
    expect(statusAt(cluster, ada, cyd)).toBe('up')
    for (const [version, statuses] of heard) expect([version, ...statuses]).toHaveLength(2)
  })

  test('twice, by two peers that do not hear of each other, is evicted once', async () => {
    const cluster = await clusterOf(5)
    cluster.crash(dee)
    await cluster.run(5000)
    cluster.partition([ada, ben], [cyd, eve])
    cluster.peer(ada).evict(dee)
    cluster.peer(cyd).evict(dee)
    await cluster.run(5000)
    cluster.heal()
    expect(await cluster.settle()).toBe(true)
    expect(
      new Set([ada, ben, cyd, eve].map(peer => cluster.peer(peer).ringPeer?.view.digest)).size
    ).toBe(1)
  })

  test.each([[[ada, ben]], [[cyd, eve]]])(
    'twice is evicted once at a client too, when only the client compares views and it heard of the eviction from %s',
    async heard => {
      const cluster = await clusterOf(6)
      const client = cluster.add({ weight: 0 })
      expect(await cluster.settle()).toBe(true)
      cluster.crash(dee)
      cluster.crash(fay)
      await cluster.run(5000)
      const others = [ada, ben, cyd, eve].filter(peer => !heard.includes(peer))
      cluster.partition([...heard, client], others)
      cluster.peer(ada).evict(dee)
      for (const gone of [fay, dee]) cluster.peer(cyd).evict(gone)
      await cluster.run(5000)
      cluster.withholds = ({ to, message }) => to === client && isDigest(message)
      cluster.heal()
      expect(await cluster.settle()).toBe(true)
      expect(cluster.peer(client).ringPeer?.view.get(dee)?.ending).toBe(
        cluster.peer(ada).ringPeer?.view.get(dee)?.ending
      )
    }
  )
})

describe('a durable peer that came back with an empty disk under a new identity', () => {
  test('is a member of its own beside the old one, until the old one is evicted', async () => {
    const cluster = await clusterOf(4)
    for (const key of keys) await cluster.put(ada, key, `value of ${key}`, { quorum: 3 })
    cluster.crash(dee)
    const newcomer = cluster.add()
    await cluster.run(20_000)
    expect(
      cluster
        .peer(ada)
        .ringPeer?.ring()
        .members.map(({ peerId }) => peerId)
    ).toContain(dee)
    cluster.peer(newcomer).evict(dee)
    expect(await cluster.settle()).toBe(true)
    await cluster.run(5000)
    expect(
      cluster
        .peer(ada)
        .ringPeer?.ring()
        .members.map(({ peerId }) => peerId)
    ).toEqual([ada, ben, cyd, newcomer].sort())
    for (const key of keys)
      expect(holders(cluster, key).filter(peer => peer !== dee)).toEqual(
        [...cluster.owners(key)].sort()
      )
    expect(hintsLeft(cluster)).toBe(0)
  })
})

describe('a transient client', () => {
  test('reads, writes, sees the members and leaves, and no peer ever stores it as a member', async () => {
    const cluster = await clusterOf(3)
    const view = cluster.peer(ada).ringPeer?.view.digest
    const client = cluster.add({ weight: 0, durable: false })
    expect(await cluster.settle()).toBe(true)
    await cluster.put(client, 'k', 'from a client', { quorum: 3 })
    expect((await cluster.get(client, 'k', { quorum: 3 })).values).toEqual(['from a client'])
    await cluster.run(60_000)
    expect(cluster.peer(client).ringPeer?.ring().digest).toBe(
      cluster.peer(ada).ringPeer?.ring().digest
    )
    for (const peer of [ada, ben, cyd]) expect(statusAt(cluster, peer, client)).toBeUndefined()
    cluster.peer(client).leave()
    expect(await cluster.runUntil(() => cluster.departed.has(client))).toBe(true)
    await cluster.run(60_000)
    expect(cluster.peer(ada).ringPeer?.view.digest).toBe(view)
  })

  test('comes up even if the first view digest sent to it is lost', async () => {
    const cluster = await clusterOf(1)
    const client = cluster.add({ weight: 0, durable: false })
    let lost = 0
    cluster.withholds = ({ to, message }) => to === client && isDigest(message) && lost++ === 0
    expect(await cluster.settle()).toBe(true)
    expect(lost).toBeGreaterThan(1)
  })

  test('exchanges more than view digests only until it knows the members', async () => {
    const cluster = await clusterOf(3)
    const client = cluster.add({ weight: 0, durable: false })
    await cluster.settle()
    await cluster.run(30_000)
    let summaries = 0
    cluster.observer = {
      sent: (from, to, message) =>
        void (summaries += Number(
          message.type === 'view-summary' && !isDigest(message) && [from, to].includes(client)
        ))
    }
    await cluster.run(60_000)
    expect(summaries).toBe(0)
  })
})

describe('the only peer that stores anything', () => {
  test('counts again after a client considered it gone', async () => {
    const cluster = await clusterOf(2, { profile: index => ({ weight: index === 0 ? 1 : 0 }) })
    await cluster.put(ada, 'k', 'milk', { quorum: 1 })
    cluster.peer(ben).evict(ada)
    expect(await cluster.runUntil(() => statusAt(cluster, ben, ada) === 'up')).toBe(true)
    expect(await cluster.settle()).toBe(true)
    expect((await cluster.get(ben, 'k', { quorum: 1 })).values).toEqual(['milk'])
  })
})

describe('a peer that was out of the ring and comes back on its own disk', () => {
  const missing = async (cluster: Cluster): Promise<readonly string[]> => {
    const found = await inTurn(keys, async key => ({
      key,
      ...(await cluster.get(ada, key, { quorum: 1 }))
    }))
    return found.filter(({ key, values }) => values.join() !== `new ${key}`).map(({ key }) => key)
  }

  test.each<[how: string, goes: (cluster: Cluster) => Promise<void>]>([
    [
      'it had left',
      async cluster => {
        cluster.peer(dee).leave()
        await cluster.runUntil(() => cluster.departed.has(dee))
      }
    ],
    [
      'it had been evicted',
      async cluster => {
        cluster.crash(dee)
        await cluster.run(5000)
        cluster.peer(ada).evict(dee)
      }
    ]
  ])(
    'because %s: no read misses a key that the peer has not received again yet',
    async (_how, goes) => {
      const cluster = await clusterOf(4, { replicas: 2 })
      for (const key of keys) await cluster.put(ada, key, `value of ${key}`, { quorum: 2 })
      await cluster.run(2000)
      await goes(cluster)
      await cluster.settle()
      await cluster.run(5000)
      for (const key of keys)
        await cluster.put(ben, key, `new ${key}`, {
          context: (await cluster.get(ben, key)).context,
          quorum: 2
        })
      await cluster.restart(dee)
      expect(
        await cluster.runUntil(() => cluster.peer(ada).ringPeer?.ring().members.length === 4)
      ).toBe(true)
      expect(await missing(cluster)).toEqual([])
      expect(await cluster.settle()).toBe(true)
      expect(statusAt(cluster, ada, dee)).toBe('up')
      expect(await missing(cluster)).toEqual([])
    }
  )
})

describe('a tab that one server cannot reach', () => {
  test(
    'stays a member while another one sees it, and is evicted once nobody does',
    long,
    async () => {
      const cluster = await clusterOf(3, { profile: index => ({ durable: index !== 2 }) })
      cluster.partition([ben], [cyd])
      await cluster.run(3_600_000)
      expect(cluster.peer(ada).ringPeer?.view.get(cyd)?.incarnation).toBe(1)
      cluster.crash(cyd)
      cluster.departed.add(cyd)
      await cluster.run(1_200_000)
      expect([ada, ben].map(peer => statusAt(cluster, peer, cyd))).toEqual(['evicted', 'evicted'])
    }
  )
})

test.each([
  ['is evicted by the only server, which only clients reach', 1, 'evicted'],
  ['is not evicted by such a server while another server may see it', 2, 'up']
])('a tab that has vanished %s', async (_what, servers, status) => {
  const cluster = await guardedCluster(servers, { evictAfterMs: 20_000 })
  const tab = cluster.admit(() => ({ role: 'replica' }), { durable: false, settleMs: 0 })
  await cluster.settle()
  const client = await cluster.client(own('u'))
  cluster.partition(
    [ada, client],
    cluster.peers.filter(peer => peer !== ada && peer !== client)
  )
  await cluster.run(120_000)
  expect([cluster.network.isConnected(client, ada), statusAt(cluster, ada, tab)]).toEqual([
    true,
    status
  ])
})
