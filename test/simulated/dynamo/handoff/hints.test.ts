/**
 * Hinted handoff (the paper, section 4.6): which fallbacks take writes for unreachable owners, what
 * they store, and how they deliver it.
 */
import { describe, expect, test } from 'vitest'
import { valueBytes } from '../../../../src/dynamo/core/versions/record.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { divergences } from '../../../../src/simulation/checks/convergence.ts'
import { long } from '../../../setup/sample.ts'
import {
  ada,
  ben,
  clusterOf,
  cyd,
  dee,
  eve,
  hintsLeft,
  holders,
  keyOwnedBy
} from '../../../setup/dynamo/cast.ts'

describe('a peer that is cut off from everyone', () => {
  test('still writes with w=1, and its writes reach the owners when the network returns', async () => {
    const cluster = await clusterOf(5)
    const keys = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h']
    cluster.partition([eve], [ada, ben, cyd, dee])
    await cluster.run(20_000)
    for (const key of keys)
      expect(await cluster.put(eve, key, `${key} offline`, { quorum: 1 })).toMatchObject({
        status: 'ok',
        acknowledged: [eve]
      })
    for (const key of keys)
      expect((await cluster.get(eve, key, { quorum: 1 })).values).toEqual([`${key} offline`])
    expect(cluster.hintCount(eve)).toBeGreaterThan(0)
    cluster.heal()
    expect(await cluster.settle()).toBe(true)
    for (const key of keys) {
      expect((await cluster.get(ada, key)).values).toEqual([`${key} offline`])
      expect(holders(cluster, key)).toEqual([...cluster.owners(key)].sort())
    }
    expect(divergences(cluster, keys)).toEqual([])
  })

  test('keeps its writes over a crash and a restart before the network returns', async () => {
    const cluster = await clusterOf(4)
    cluster.partition([dee], [ada, ben, cyd])
    await cluster.run(20_000)
    await cluster.put(dee, 'k', 'written offline', { quorum: 1 })
    await cluster.restart(dee)
    await cluster.run(5000)
    cluster.heal()
    await cluster.settle()
    expect((await cluster.get(ada, 'k')).values).toEqual(['written offline'])
    expect(divergences(cluster, ['k'])).toEqual([])
  })
})

describe('the fallbacks of owners that are away', () => {
  test('are the next peers in walk order, one for each owner, and the answer says who they are', async () => {
    const cluster = await clusterOf(6)
    const key = cluster.keyWhere(owners => owners.includes(ada))
    const away = cluster.owners(key).filter(owner => owner !== ada)
    const standIns = cluster.preferenceList(key).slice(3, 5)
    for (const owner of away) cluster.crash(owner)
    await cluster.run(20_000)
    const written = await cluster.put(ada, key, 'v', { quorum: 3 })
    expect(written).toMatchObject({ status: 'ok', coordinator: ada, w: 3, n: 3 })
    expect(written.acknowledged.toSorted()).toEqual([ada, ...standIns].toSorted())
    expect(written.hinted.toSorted()).toEqual(standIns.toSorted())
    expect(standIns.map(peer => cluster.hintCount(peer))).toEqual([1, 1])
    expect(holders(cluster, key)).toEqual([ada, ...standIns].toSorted())
    for (const owner of away) cluster.start(owner)
    expect(await cluster.settle()).toBe(true)
    await cluster.run(100)
    expect(holders(cluster, key)).toEqual([...cluster.owners(key)].toSorted())
  })

  test('are not asked by a strict write: it counts owners only, and its coordinator keeps the hint itself', async () => {
    const cluster = await clusterOf(5)
    const key = keyOwnedBy(cluster, ada, ben, cyd)
    cluster.crash(cyd)
    await cluster.run(20_000)
    const written = await cluster.put(ada, key, 'v', { quorum: 2, sloppy: false })
    expect(written).toMatchObject({ status: 'ok', hinted: [] })
    expect(written.acknowledged.toSorted()).toEqual([ada, ben])
    expect(holders(cluster, key)).toEqual([ada, ben])
    expect(cluster.hintCount(ada)).toBe(1)
    cluster.start(cyd)
    await cluster.settle()
    await cluster.run(100)
    expect(cluster.copyValues(cyd, key)).toEqual(['v'])
  })

  test(
    'refuse a hint beyond their limit: the next fallback takes it, and if there is none the copy does not count',
    long,
    async () => {
      const cluster = await clusterOf(5, { trace: false })
      const key = keyOwnedBy(cluster, ada, ben, cyd)
      const [first, second] = cluster.preferenceList(key).slice(3)
      cluster.crash(cyd)
      await cluster.run(20_000)
      const mebibyte = 'm'.repeat(1024 * 1024 - 200)
      const keys: string[] = []
      // Of 64 MiB, half of the last 4 stay free for other senders.
      for (let number = 0; keys.length < 62; number++) {
        const candidate = `big${number}`
        const list = cluster.preferenceList(candidate)
        if (list.indexOf(cyd) < 3 && list.indexOf(ada) < 3 && list[3] === first)
          keys.push(candidate)
      }
      for (const big of keys)
        expect(await cluster.put(ada, big, mebibyte, { quorum: 3 })).toMatchObject({
          status: 'ok',
          hinted: [first]
        })
      expect(await cluster.put(ada, key, mebibyte, { quorum: 3 })).toMatchObject({
        status: 'ok',
        hinted: [second]
      })
      cluster.crash(second ?? eve)
      await cluster.run(20_000)
      expect(await cluster.put(ada, key, mebibyte, { quorum: 3, timeoutMs: 2000 })).toMatchObject({
        status: 'quorum',
        mayHaveHappened: true
      })
      expect(await cluster.put(ada, key, mebibyte, { quorum: 2 })).toMatchObject({
        status: 'ok',
        hinted: []
      })
      expect(cluster.hintCount(first ?? dee)).toBe(62)
      expect(cluster.peer(first ?? dee).ringPeer?.witness.reports).toMatchObject([
        { kind: 'hint-flood', culprit: undefined }
      ])
    }
  )
})

describe('hints being delivered', () => {
  function sentHandoffs(cluster: Cluster): { readonly entries: number; readonly bytes: number }[] {
    const sent: { readonly entries: number; readonly bytes: number }[] = []
    cluster.observer = {
      sent: (_from, _to, message) => {
        if (message.type !== 'handoff') return
        sent.push({
          entries: message.entries.length,
          bytes: message.entries.reduce((sum, { record }) => sum + valueBytes(record), 0)
        })
      }
    }
    return sent
  }

  test('travel in batches of bounded number', async () => {
    const cluster = await clusterOf(3)
    cluster.crash(cyd)
    await cluster.run(10_000)
    for (let index = 0; index < 150; index++) await cluster.put(ada, `k${index}`, 'v')
    const sent = sentHandoffs(cluster)
    cluster.start(cyd)
    expect(await cluster.settle()).toBe(true)
    await cluster.run(100)
    expect(sent.map(({ entries }) => entries).reduce((sum, entries) => sum + entries, 0)).toBe(150)
    expect(Math.max(...sent.map(({ entries }) => entries))).toBe(64)
    expect(cluster.keys(cyd)).toHaveLength(150)
  })

  test('travel in batches of bounded bytes', async () => {
    const cluster = await clusterOf(3)
    cluster.crash(cyd)
    await cluster.run(10_000)
    for (let index = 0; index < 20; index++) await cluster.put(ada, `k${index}`, 'x'.repeat(60_000))
    const sent = sentHandoffs(cluster)
    cluster.start(cyd)
    expect(await cluster.settle()).toBe(true)
    await cluster.run(100)
    expect(Math.max(...sent.map(({ bytes }) => bytes))).toBeLessThanOrEqual(256 * 1024)
    expect(sent.length).toBeLessThanOrEqual(8)
    expect(cluster.keys(cyd)).toHaveLength(20)
  })

  test('are not held up by one whose copy cannot be read', async () => {
    const cluster = await clusterOf(3)
    cluster.crash(cyd)
    await cluster.run(10_000)
    const keys = Array.from({ length: 130 }, (_, index) => `k${index}`)
    for (const key of keys) await cluster.put(ada, key, 'v')
    await cluster.restart(ada)
    cluster.peer(ada).storage.failuresLeft = 3
    cluster.start(cyd)
    expect(await cluster.settle()).toBe(true)
    await cluster.run(100)
    for (const key of keys) expect(cluster.copyValues(cyd, key)).toEqual(['v'])
  })
})

describe('an owner that is down', () => {
  test('gets its write by a hint: kept by a fallback, delivered after the return, and then gone from the fallback', async () => {
    const cluster = await clusterOf(5)
    const key = cluster.keyWhere(owners => owners.includes(cyd) && owners.includes(ada))
    cluster.crash(cyd)
    await cluster.run(10_000)
    const written = await cluster.put(ada, key, 'v', { quorum: 3 })
    const fallback = cluster.preferenceList(key).find(peer => !cluster.owners(key).includes(peer))
    expect(written).toMatchObject({ status: 'ok', hinted: [fallback] })
    expect(cluster.copyValues(fallback ?? ada, key)).toEqual(['v'])
    expect(cluster.hintCount(fallback ?? ada)).toBe(1)
    cluster.start(cyd)
    expect(await cluster.settle()).toBe(true)
    await cluster.run(100)
    expect(cluster.copyValues(cyd, key)).toEqual(['v'])
    expect(cluster.copy(fallback ?? ada, key)).toBeUndefined()
    expect(hintsLeft(cluster)).toBe(0)
  })

  test('gets the write within seconds even when the first delivery is lost on the way', async () => {
    const cluster = await clusterOf(3)
    cluster.crash(cyd)
    await cluster.run(10_000)
    expect(await cluster.put(ada, 'k', 'v')).toMatchObject({ status: 'ok' })
    expect(hintsLeft(cluster)).toBe(1)
    const { quality } = cluster.network
    cluster.network.quality = { ...quality, lossPerMille: 1000 }
    cluster.start(cyd)
    await cluster.run(1500)
    expect(hintsLeft(cluster)).toBe(1)
    cluster.network.quality = quality
    await cluster.run(6000)
    expect(hintsLeft(cluster)).toBe(0)
    expect(cluster.copyValues(cyd, 'k')).toEqual(['v'])
  })

  test('the fallback keeps its hint over its own restart', async () => {
    const cluster = await clusterOf(4)
    const key = keyOwnedBy(cluster, ada, ben, cyd)
    cluster.crash(cyd)
    await cluster.run(10_000)
    expect((await cluster.put(ada, key, 'v', { quorum: 3 })).hinted).toEqual([dee])
    await cluster.restart(dee)
    await cluster.run(2000)
    expect(cluster.hintCount(dee)).toBe(1)
    cluster.start(cyd)
    await cluster.settle()
    expect(cluster.copyValues(cyd, key)).toEqual(['v'])
    expect(holders(cluster, key)).toEqual([ada, ben, cyd])
  })

  test('a leaving peer stays for a hint that it got after it had given its copies away', async () => {
    const cluster = await clusterOf(3)
    const lost = new Set(['replicate'])
    cluster.withholds = ({ message, to }, from) =>
      from === ada && to === cyd && lost.has(message.type)
    expect(await cluster.put(ada, 'k', 'v')).toMatchObject({ status: 'ok' })
    cluster.peer(ada).leave()
    await cluster.runUntil(() => cluster.copy(cyd, 'k') !== undefined)
    await cluster.run(100)
    expect(cluster.hintCount(ada)).toBe(0)
    lost.add('handoff')
    await cluster.run(60_000)
    expect([cluster.departed.has(ada), cluster.hintCount(ada)]).toEqual([false, 1])
    lost.clear()
    expect(await cluster.runUntil(() => cluster.departed.has(ada))).toBe(true)
  })

  test('a hint whose copy changes during delivery is kept until the target has the change too', async () => {
    const cluster = await clusterOf(4)
    const key = keyOwnedBy(cluster, ada, ben, cyd)
    cluster.crash(cyd)
    await cluster.run(10_000)
    for (let write = 0; write < 10; write++) await cluster.put(ada, key, `v${write}`, { quorum: 3 })
    cluster.start(cyd)
    for (let write = 10; write < 20; write++)
      await cluster.put(ada, key, `v${write}`, { quorum: 1 })
    await cluster.settle()
    await cluster.run(100)
    expect((await cluster.get(ben, key, { quorum: 3 })).values).toHaveLength(20)
    expect(divergences(cluster, [key])).toEqual([])
  })

  test('a hint that is stored after its target came back is delivered anyway', async () => {
    const cluster = await clusterOf(4, { disks: { writeMs: 3 } })
    const key = keyOwnedBy(cluster, ada, ben, cyd)
    cluster.crash(cyd)
    await cluster.run(10_000)
    cluster.peer(dee).storage.slowness = 500
    await cluster.put(ada, key, 'v', { quorum: 2 })
    cluster.start(cyd)
    await cluster.run(5000)
    cluster.peer(dee).storage.slowness = 1
    expect(await cluster.settle()).toBe(true)
    expect(divergences(cluster, [key])).toEqual([])
  })

  test('a hint that the disk refused leaves no copy at the fallback', async () => {
    const cluster = await clusterOf(4)
    const key = keyOwnedBy(cluster, ada, ben, cyd)
    cluster.crash(ben)
    await cluster.run(10_000)
    expect((await cluster.put(ada, key, 'for ben', { quorum: 3 })).hinted).toEqual([dee])
    cluster.network.block(dee, ben)
    cluster.start(ben)
    cluster.crash(cyd)
    await cluster.run(10_000)
    cluster.peer(dee).storage.isFull = true
    expect(await cluster.put(ada, key, 'for cyd', { quorum: 2 })).toMatchObject({
      status: 'ok',
      hinted: []
    })
    await cluster.run(1000)
    cluster.peer(dee).storage.isFull = false
    cluster.heal()
    expect(await cluster.runUntil(() => cluster.hintCount(dee) === 0)).toBe(true)
    expect(cluster.copy(dee, key)).toBeUndefined()
    cluster.start(cyd)
    await cluster.settle()
    await cluster.run(1000)
    expect(divergences(cluster, [key])).toEqual([])
  })

  test('a failed deletion of a hint is retried, and the copy is deleted with it', async () => {
    const cluster = await clusterOf(4)
    const key = keyOwnedBy(cluster, ada, ben, cyd)
    cluster.crash(cyd)
    await cluster.run(10_000)
    await cluster.put(ada, key, 'v', { quorum: 3 })
    expect(cluster.hintCount(dee)).toBe(1)
    cluster.start(cyd)
    await cluster.runUntil(() => cluster.copy(cyd, key) !== undefined)
    cluster.peer(dee).storage.failuresLeft = 1
    expect(await cluster.settle()).toBe(true)
    await cluster.run(10_000)
    expect(cluster.hintCount(dee)).toBe(0)
    expect(cluster.copy(dee, key)).toBeUndefined()
  })
})

test('an owner with a full disk is sent little while it takes nothing, and everything once it has room', async () => {
  const cluster = await clusterOf(3, { trace: false })
  cluster.peer(cyd).storage.isFull = true
  const keys = Array.from({ length: 300 }, (_, index) => `key-${index}`)
  for (const key of keys) await cluster.put(ada, key, key.repeat(200), { quorum: 2 })
  await cluster.run(60_000)
  let bytes = 0
  cluster.observer = {
    framed: (_from, { type }, length) => (bytes += type === 'handoff' ? length : 0)
  }
  await cluster.run(3_600_000)
  expect(bytes).toBeLessThan(1_500_000)
  cluster.peer(cyd).storage.isFull = false
  expect(
    await cluster.runUntil(() => keys.every(key => holders(cluster, key).includes(cyd)), 60_000)
  ).toBe(true)
})
