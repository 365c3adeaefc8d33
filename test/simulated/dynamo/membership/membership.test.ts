import { describe, expect, test } from 'vitest'
import { toHex } from '../../../../src/dynamo/core/bytes/bytes.ts'
import { membershipMs } from '../../../../src/dynamo/protocol/membership/membership.ts'
import { divergences } from '../../../../src/simulation/checks/convergence.ts'
import {
  ada,
  ben,
  clusterOf,
  cyd,
  dee,
  eve,
  hintsLeft,
  holders
} from '../../../setup/dynamo/cast.ts'

const keys = Array.from({ length: 30 }, (_, index) => `key-${index}`)

describe('a ring that changes and changes back', () => {
  test('leaves nothing at a peer that owned a key in between, even if it slept through both changes', async () => {
    const cluster = await clusterOf(4)
    const key = cluster.keyWhere((_owners, [fallback]) => fallback === dee)
    const [leaver = ada] = cluster.owners(key)
    await cluster.put(leaver, key, 'milk', { quorum: 3 })
    cluster.peer(dee).pause(8000)
    cluster.peer(leaver).leave()
    await cluster.run(1500)
    await cluster.restart(leaver)
    expect(await cluster.settle()).toBe(true)
    await cluster.run(5000)
    expect(cluster.owners(key)).not.toContain(dee)
    expect(cluster.keys(dee)).toEqual([])
    expect(divergences(cluster, [key])).toEqual([])
  })
})

describe('a joining peer', () => {
  test('gets the keys that it owns, from peers that give up theirs', async () => {
    const cluster = await clusterOf(3)
    for (const key of keys) await cluster.put(ada, key, `value of ${key}`, { quorum: 3 })
    cluster.add()
    expect(await cluster.settle()).toBe(true)
    await cluster.run(1000)
    const owned = keys.filter(key => cluster.owners(key).includes(dee))
    expect(owned.length).toBeGreaterThan(5)
    for (const key of owned) expect(cluster.copyValues(dee, key)).toEqual([`value of ${key}`])
    for (const key of keys) expect(holders(cluster, key)).toEqual([...cluster.owners(key)].sort())
    expect(divergences(cluster, keys)).toEqual([])
  })

  test('is sent each record once by each peer that gives it', async () => {
    const cluster = await clusterOf(3, { partitions: 64 })
    const many = Array.from({ length: 200 }, (_, index) => `key-${index}`)
    for (const key of many) await cluster.put(ada, key, `value of ${key}`, { quorum: 3 })
    const sent = new Map<string, number>()
    cluster.observer = {
      sent: (from, to, message) => {
        for (const { key } of message.type === 'handoff' ? message.entries : []) {
          const name = `${from} to ${to}: ${toHex(key)}`
          sent.set(name, (sent.get(name) ?? 0) + 1)
        }
      }
    }
    cluster.add()
    await cluster.settle()
    await cluster.run(5000)
    expect(sent.size).toBeGreaterThan(100)
    expect([...sent].filter(([, times]) => times > 1)).toEqual([])
  })

  test('loses nothing that is written while it joins', async () => {
    const cluster = await clusterOf(3)
    for (const key of keys) await cluster.put(ada, key, `old ${key}`, { quorum: 3 })
    cluster.add()
    for (const [index, key] of keys.entries()) {
      const writer = [ada, ben, cyd][index % 3] ?? ada
      const { context } = await cluster.get(writer, key)
      expect((await cluster.put(writer, key, `new ${key}`, { context })).status).toBe('ok')
    }
    await cluster.settle()
    await cluster.run(1000)
    for (const key of keys)
      expect((await cluster.get(dee, key, { quorum: 3 })).values).toEqual([`new ${key}`])
    await cluster.run(1000)
    expect(divergences(cluster, keys)).toEqual([])
  })

  test('resumes after the sending peer crashes', async () => {
    const cluster = await clusterOf(3)
    for (const key of keys) await cluster.put(ada, key, `value of ${key}`, { quorum: 3 })
    cluster.add()
    await cluster.runUntil(() => cluster.keys(dee).length > 0)
    for (const peer of [ada, ben, cyd]) await cluster.restart(peer)
    expect(await cluster.settle()).toBe(true)
    await cluster.run(1000)
    for (const key of keys) expect(holders(cluster, key)).toEqual([...cluster.owners(key)].sort())
  })

  test('starts alone when nobody can be reached, and joins later with what it wrote', async () => {
    const cluster = await clusterOf(3)
    await cluster.put(ada, 'k', 'of the cluster', { quorum: 3 })
    const newcomer = cluster.add()
    cluster.partition([newcomer], [ada, ben, cyd])
    await cluster.run(20_000)
    expect((await cluster.put(newcomer, 'k', 'of the newcomer', { quorum: 1 })).status).toBe('ok')
    cluster.heal()
    expect(await cluster.settle()).toBe(true)
    await cluster.run(1000)
    expect((await cluster.get(ben, 'k', { quorum: 3 })).values).toEqual([
      'of the cluster',
      'of the newcomer'
    ])
    await cluster.run(1000)
    expect(divergences(cluster, ['k'])).toEqual([])
  })
})

describe('a ring change', () => {
  test('interrupted by a crash is completed after the restart', async () => {
    const cluster = await clusterOf(3)
    for (const key of keys) await cluster.put(ada, key, `value of ${key}`, { quorum: 3 })
    await cluster.run(100)
    const old = [ada, ben, cyd]
    for (const peer of old) cluster.peer(peer).storage.slowness = 100
    cluster.add()
    await cluster.runUntil(() =>
      old.every(peer => cluster.peer(peer).ringPeer?.ring().members.length === 4)
    )
    for (const peer of old) cluster.crash(peer, 'kept')
    for (const peer of old) cluster.peer(peer).storage.slowness = 1
    for (const peer of old) cluster.start(peer)
    expect(await cluster.settle()).toBe(true)
    await cluster.run(1000)
    for (const key of keys) expect(holders(cluster, key)).toEqual([...cluster.owners(key)].sort())
  })
})

describe('a leaving peer', () => {
  test('hands off its keys and ends up empty', async () => {
    const cluster = await clusterOf(4)
    for (const key of keys) await cluster.put(ada, key, `value of ${key}`, { quorum: 3 })
    await cluster.run(1000)
    cluster.peer(dee).leave()
    expect(await cluster.runUntil(() => cluster.departed.has(dee))).toBe(true)
    await cluster.settle()
    await cluster.run(1000)
    expect(cluster.keys(dee)).toEqual([])
    for (const key of keys) expect(holders(cluster, key)).toEqual([ada, ben, cyd])
    for (const key of keys)
      expect((await cluster.get(ben, key)).values).toEqual([`value of ${key}`])
  })

  test('also hands off writes that it was about to store', async () => {
    const cluster = await clusterOf(2, { replicas: 1 })
    const key = cluster.keyWhere(owners => owners.includes(ben))
    cluster.peer(ben).storage.slowness = 300
    let status = ''
    cluster.startPut(ada, key, 'at the last moment', { quorum: 1 }, answer => {
      status = answer.status
    })
    await cluster.run(100)
    cluster.peer(ben).leave()
    await cluster.runUntil(() => cluster.departed.has(ben))
    expect(status).toBe('ok')
    await cluster.run(1000)
    expect((await cluster.get(ada, key)).values).toEqual(['at the last moment'])
  })

  test('is known to be leaving before it is gone', async () => {
    const cluster = await clusterOf(3, { network: { lossPerMille: 300 } })
    cluster.peer(cyd).leave()
    await cluster.runUntil(() => cluster.departed.has(cyd))
    for (const peer of [ada, ben])
      expect(['leaving', 'left']).toContain(cluster.peer(peer).ringPeer?.view.get(cyd)?.status)
  })

  test.each(['before', 'while'])(
    'does not wait for tabs that were closed %s it leaves: a server has everything, and gives it to them should they come back',
    async when => {
      const cluster = await clusterOf(4, { profile: index => ({ durable: index < 2 }) })
      const close = async (): Promise<void> => {
        for (const tab of [cyd, dee]) cluster.crash(tab)
        if (when === 'before') await cluster.run(10_000)
      }
      for (const key of keys) await cluster.put(ada, key, 'old', { quorum: 3 })
      if (when === 'before') await close()
      for (const key of keys) await cluster.put(ada, key, `value of ${key}`, { quorum: 2 })
      cluster.peer(ada).leave()
      if (when === 'while') await close()
      await cluster.run(20_000)
      expect(cluster.departed.has(ada)).toBe(true)
      expect(cluster.keys(ada)).toEqual([])
      for (const tab of [cyd, dee]) cluster.start(tab)
      await cluster.settle()
      for (const key of keys) {
        expect(holders(cluster, key)).toEqual([ben, cyd, dee])
        expect((await cluster.get(cyd, key, { quorum: 3 })).values).toContain(`value of ${key}`)
      }
    }
  )

  test('waits while all other members are down, so that its data is not lost', async () => {
    const cluster = await clusterOf(2)
    await cluster.put(ada, 'k', 'v', { quorum: 2 })
    cluster.crash(ben)
    await cluster.run(10_000)
    cluster.peer(ada).leave()
    await cluster.run(60_000)
    expect(cluster.departed.has(ada)).toBe(false)
    cluster.start(ben)
    expect(await cluster.runUntil(() => cluster.departed.has(ada))).toBe(true)
    expect((await cluster.get(ben, 'k')).values).toEqual(['v'])
  })

  test('keeps the only copies if the pending owners are evicted, and stays until one returns', async () => {
    const cluster = await clusterOf(3, {
      replicas: 1,
      evictAfterMs: 20_000,
      profile: index => ({ durable: index !== 1, weight: index === 2 ? 0 : 1 })
    })
    const key = cluster.keyWhere(owners => owners.includes(ada))
    await cluster.put(ada, key, 'v', { quorum: 1 })
    cluster.crash(ben)
    await cluster.run(10_000)
    cluster.peer(ada).leave()
    expect(
      await cluster.runUntil(() => cluster.peer(ada).ringPeer?.view.get(ben)?.status === 'evicted')
    ).toBe(true)
    await cluster.run(30_000)
    expect(cluster.departed.has(ada)).toBe(false)
    cluster.start(ben)
    expect(await cluster.runUntil(() => cluster.departed.has(ada))).toBe(true)
    expect((await cluster.get(ben, key, { quorum: 1 })).values).toEqual(['v'])
  })

  test('leaves with a full disk too', async () => {
    const cluster = await clusterOf(4)
    await cluster.put(ada, 'k', 'v', { quorum: 3 })
    cluster.peer(eve === dee ? ada : dee).storage.isFull = true
    cluster.peer(dee).leave()
    await cluster.run(20_000)
    cluster.peer(dee).storage.isFull = false
    expect(await cluster.runUntil(() => cluster.departed.has(dee))).toBe(true)
    await cluster.settle()
    expect((await cluster.get(ada, 'k', { quorum: 3 })).values).toEqual(['v'])
  })

  test('does not shut down until the remaining members have stored its departure durably', async () => {
    const cluster = await clusterOf(2)
    await cluster.put(ada, 'k', 'v', { quorum: 2 })
    cluster.peer(ben).storage.isFull = true
    cluster.peer(ada).leave()
    await cluster.run(20_000)
    expect(cluster.departed.has(ada)).toBe(false)
    cluster.peer(ben).storage.isFull = false
    expect(await cluster.runUntil(() => cluster.departed.has(ada))).toBe(true)
    await cluster.restart(ben)
    expect((await cluster.put(ben, 'k', 'later', { quorum: 1 })).status).toBe('ok')
    await cluster.run(10_000)
    expect(cluster.peer(ben).ringPeer?.view.get(ada)?.status).not.toBe('up')
    expect(hintsLeft(cluster)).toBe(0)
  })
})

describe('member views', () => {
  test('are written again after the disk refused them', async () => {
    const cluster = await clusterOf(3)
    cluster.peer(ben).storage.isFull = true
    cluster.add()
    await cluster.run(10_000)
    cluster.peer(ben).storage.isFull = false
    await cluster.run(3000)
    cluster.partition([ben], [ada, cyd, dee])
    await cluster.restart(ben)
    expect(cluster.peer(ben).ringPeer?.view.get(dee)?.status).toBe('up')
  })

  test('converge without gossip, by comparing digests', async () => {
    const cluster = await clusterOf(4)
    const { publish } = cluster.network
    cluster.network.publish = () => undefined
    cluster.add()
    expect(await cluster.runUntil(() => cluster.isSettled(), membershipMs.exchange * 20)).toBe(true)
    cluster.network.publish = publish
    expect(new Set(cluster.running().map(({ ringPeer }) => ringPeer?.ring().digest)).size).toBe(1)
    expect(cluster.running().map(({ ringPeer }) => ringPeer?.view.size)).toEqual([5, 5, 5, 5, 5])
  })

  test('a tab that vanished is evicted, its keys get new owners, and it is back when it returns', async () => {
    const cluster = await clusterOf(4, {
      evictAfterMs: 60_000,
      profile: index => ({ durable: index !== 3 })
    })
    for (const key of keys) await cluster.put(ada, key, `value of ${key}`, { quorum: 3 })
    cluster.crash(dee)
    expect(
      await cluster.runUntil(
        () => cluster.peer(ada).ringPeer?.view.get(dee)?.status === 'evicted',
        300_000
      )
    ).toBe(true)
    await cluster.settle()
    await cluster.run(1000)
    for (const key of keys)
      expect(holders(cluster, key)).toEqual(expect.arrayContaining([ada, ben, cyd]))
    cluster.start(dee)
    expect(await cluster.settle()).toBe(true)
    await cluster.run(1000)
    expect(cluster.peer(ada).ringPeer?.view.get(dee)?.status).toBe('up')
    for (const key of keys)
      expect((await cluster.get(dee, key, { quorum: 3 })).values).toEqual([`value of ${key}`])
    expect(hintsLeft(cluster)).toBe(0)
  })
})
