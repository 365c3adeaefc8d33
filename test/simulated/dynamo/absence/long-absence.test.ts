/**
 * Peers that come back after more than the grace period: deletes may have been forgotten without
 * them.
 */
import { describe, expect, test } from 'vitest'
import { decodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { epochLeaseKey } from '../../../../src/dynamo/protocol/machine/meta-rows.ts'
import { contactKey } from '../../../../src/dynamo/protocol/membership/contact-checkpoint.ts'

import type { PeerProfile } from '../../../../src/simulation/cluster/peer-dependencies.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { valuesOf } from '../../../../src/simulation/cluster/client-call.ts'
import { divergences } from '../../../../src/simulation/checks/convergence.ts'
import { long, sampleOf, sweep } from '../../../setup/sample.ts'
import {
  ada,
  ben,
  clusterOf,
  cyd,
  dee,
  eve,
  fay,
  hintsLeft,
  holders
} from '../../../setup/dynamo/cast.ts'
import { inTurn } from '../../../setup/in-turn.ts'

const graceMs = 120_000
/** Time until a vanished tab is evicted and the handoff is complete. */
const evictedWithinMs = 80_000

/** Four peers, of which cyd is a tab: it is taken out of the ring when it stays away. */
function withTab(profile: PeerProfile = {}): Promise<Cluster> {
  return clusterOf(4, {
    tombstoneGraceMs: graceMs,
    evictAfterMs: 20_000,
    profile: index => ({ ...profile, durable: index !== 2 })
  })
}

/** Such peers forget every grave at once, so one that returns has to discard its copies. */
const withoutGraves: PeerProfile = { gravesBytesMax: 0 }
const withAndWithoutGraves = [
  ['with', {}],
  ['without', withoutGraves]
] as const

/** A key of which cyd is an owner, written and settled everywhere. */
async function ownedByTab(cluster: Cluster, name = 'k'): Promise<string> {
  for (let number = 0; ; number++) {
    const key = `${name}${number}`
    if (!cluster.owners(key).includes(cyd)) continue
    expect((await cluster.put(ada, key, 'old', { quorum: 3 })).status).toBe('ok')
    return key
  }
}

/** Deletes a key while cyd is away, and lets all others reap the tombstone. */
async function deleteAndForget(cluster: Cluster, key: string): Promise<void> {
  await cluster.run(evictedWithinMs)
  expect(cluster.owners(key)).not.toContain(cyd)
  expect(
    (await cluster.delete(ada, key, (await cluster.get(ada, key)).context, { quorum: 3 })).status
  ).toBe('ok')
  await cluster.run(graceMs * 1.5)
  expect(holders(cluster, key)).toEqual([cyd])
}

function countReports(cluster: Cluster): Map<string, number> {
  const counts = new Map<string, number>()
  cluster.observer = {
    reported: (_peer, event) => {
      const name = event.type === 'counted' ? event.name : event.type
      counts.set(name, (counts.get(name) ?? 0) + 1)
    }
  }
  return counts
}

/** Values that a peer sends to others. */
function toldBy(cluster: Cluster, peer: PeerId): Set<string> {
  const told = new Set<string>()
  cluster.observer = {
    sent: (from, to, message) => {
      if (from !== peer || to === peer) return
      const records =
        message.type === 'handoff'
          ? message.entries.map(({ record }) => record)
          : 'record' in message
            ? [message.record]
            : []
      for (const record of records)
        if (record !== undefined) for (const value of valuesOf(record)) told.add(value)
    }
  }
  return told
}

describe('a peer that returns after more than the grace period', () => {
  test.each(withAndWithoutGraves)(
    'resurrects nothing, and sends its stale copies to no peer (%s graves)',
    async (_, profile) => {
      const cluster = await withTab(profile)
      const key = await ownedByTab(cluster)
      await cluster.run(20_000)
      cluster.crash(cyd)
      await deleteAndForget(cluster, key)
      const told = toldBy(cluster, cyd)
      cluster.start(cyd)
      expect(await cluster.settle()).toBe(true)
      await cluster.run(30_000)
      expect([...told]).toEqual([])
      expect((await cluster.get(ben, key, { quorum: 3 })).values).toEqual([])
      expect(holders(cluster, key)).toEqual([])
      expect(divergences(cluster, [key])).toEqual([])
    }
  )

  test('and stopped right after others had written does not mistake their writes for its own', async () => {
    const cluster = await withTab(withoutGraves)
    await cluster.run(20_000)
    const key = await ownedByTab(cluster)
    await cluster.run(1000)
    await cluster.stop(cyd)
    await deleteAndForget(cluster, key)
    cluster.start(cyd)
    expect(await cluster.settle()).toBe(true)
    await cluster.run(30_000)
    expect(holders(cluster, key)).toEqual([])
  })

  test.each(withAndWithoutGraves)(
    'and is read before it meets anybody, shows no deleted value, and repairs nobody with it (%s graves)',
    async (_, profile) => {
      const cluster = await withTab(profile)
      const key = await ownedByTab(cluster)
      await cluster.run(20_000)
      cluster.crash(cyd)
      await deleteAndForget(cluster, key)
      const told = toldBy(cluster, cyd)
      cluster.start(cyd)
      await cluster.runUntil(() => cluster.peer(cyd).ringPeer !== undefined)
      expect((await cluster.get(cyd, key)).values).toEqual([])
      expect(await cluster.settle()).toBe(true)
      await cluster.run(30_000)
      expect([...told]).toEqual([])
    }
  )

  test('with a hint for another key shows no deleted value', async () => {
    const cluster = await withTab()
    const key = await ownedByTab(cluster)
    await cluster.run(20_000)
    cluster.partition([cyd], [ada, ben, dee])
    await cluster.run(5000)
    expect((await cluster.put(cyd, 'away', 'with hints', { quorum: 1 })).status).toBe('ok')
    await deleteAndForget(cluster, key)
    cluster.heal()
    const answers = new Set<string>()
    for (let read = 0; read < 100; read++) {
      await cluster.run(20)
      const { from, values } = await cluster.get(cyd, key, { quorum: 1 })
      if (from === 'owners') answers.add(values.join())
    }
    expect([...answers]).toEqual([''])
  })

  test('of sleep shows no deleted value that it had written or watched', async () => {
    const cluster = await withTab()
    const key = cluster.keyWhere(owners => !owners.includes(cyd))
    await cluster.ask(cyd, peer => peer.put(key, undefined, 'old'))
    const watched: (readonly string[])[] = []
    const watching = cluster.peer(cyd).call(async peer => {
      for await (const { values } of peer.watch(key))
        watched.push(values.map(value => decodeUtf8(value) ?? ''))
    })
    watching.catch(() => undefined)
    await cluster.run(10_000)
    cluster.partition([cyd], [ada, ben, dee])
    const { clock } = cluster.peer(cyd)
    clock.ratePerMille = 1
    cluster.peer(cyd).pause(evictedWithinMs + graceMs * 3)
    await cluster.run(evictedWithinMs)
    expect(
      (await cluster.delete(ada, key, (await cluster.get(ada, key)).context, { quorum: 3 })).status
    ).toBe('ok')
    await cluster.run(graceMs * 1.5)
    clock.ratePerMille = 1000
    cluster.heal()
    cluster.peer(cyd).resume()
    await cluster.runUntil(() => cluster.network.isConnected(ada, cyd))
    expect(await cluster.get(cyd, key)).toMatchObject({ from: 'owners', values: [] })
    await cluster.run(10_000)
    expect(watched).toEqual([['old'], []])
  })

  test.each(['leaves', 'stays'])(
    'and whose operator evicted all others before it reconnected %s without losing the writes that it accepted alone',
    async what => {
      const cluster = await withTab()
      const key = await ownedByTab(cluster)
      await cluster.run(20_000)
      cluster.partition([cyd], [ada, ben, dee])
      await cluster.run(graceMs * 2)
      await cluster.put(cyd, 'away', 'with hints', { quorum: 1 })
      await cluster.restart(cyd)
      await cluster.run(1000)
      if (what === 'leaves') cluster.peer(cyd).leave()
      for (const other of [ada, ben, dee]) cluster.peer(cyd).evict(other)
      await cluster.run(1000)
      await cluster.put(cyd, 'alone', 'without hints', { quorum: 1 })
      await cluster.run(20_000)
      cluster.heal()
      if (what === 'leaves')
        expect(await cluster.runUntil(() => cluster.departed.has(cyd))).toBe(true)
      expect(await cluster.settle()).toBe(true)
      await cluster.run(30_000)
      expect((await cluster.get(ben, 'away', { quorum: 3 })).values).toEqual(['with hints'])
      expect((await cluster.get(ben, 'alone', { quorum: 3 })).values).toEqual(['without hints'])
      expect(divergences(cluster, [key, 'away', 'alone'])).toEqual([])
    }
  )

  test.each([
    ['drops only what was deleted', {}, 1],
    ['discards all where graves are forgotten', withoutGraves, 41]
  ])(
    '%s, and stays joining until it has the copies that it owns',
    async (_, profile, discarded) => {
      const cluster = await withTab(profile)
      const deleted = await ownedByTab(cluster)
      const keys = await inTurn(
        Array.from({ length: 40 }, (_, index) => `many ${index} `),
        name => ownedByTab(cluster, name)
      )
      await cluster.run(20_000)
      cluster.crash(cyd)
      await deleteAndForget(cluster, deleted)
      const before = cluster.peer(cyd).storage.snapshot()
      const counts = countReports(cluster)
      cluster.start(cyd)
      expect(await cluster.runUntil(() => cluster.peer(cyd).ringPeer?.status === 'joining')).toBe(
        true
      )
      expect(await cluster.runUntil(() => cluster.peer(cyd).ringPeer?.status === 'up')).toBe(true)
      expect(counts.get('key-discarded')).toBe(discarded)
      expect(before.size).toBeGreaterThan(40)
      for (const key of keys)
        if (cluster.owners(key).includes(cyd)) expect(cluster.copyValues(cyd, key)).toEqual(['old'])
      await cluster.settle()
      await cluster.run(100)
      expect(divergences(cluster, keys)).toEqual([])
    }
  )

  test('that was frozen rather than stopped resurrects nothing either', async () => {
    const cluster = await withTab()
    const key = await ownedByTab(cluster)
    await cluster.run(20_000)
    cluster.partition([cyd], [ada, ben, dee])
    cluster.peer(cyd).pause(evictedWithinMs + graceMs * 2)
    await deleteAndForget(cluster, key)
    cluster.heal()
    await cluster.run(graceMs)
    expect(await cluster.settle()).toBe(true)
    await cluster.run(30_000)
    expect(holders(cluster, key)).toEqual([])
  })

  test.each(withAndWithoutGraves)(
    'keeps the hinted writes that it made alone, and hands them off to the owners (%s graves)',
    async (_, profile) => {
      const cluster = await withTab(profile)
      const key = await ownedByTab(cluster)
      await cluster.run(20_000)
      cluster.partition([cyd], [ada, ben, dee])
      await cluster.run(20_000)
      const offline = Array.from({ length: 12 }, (_, index) => `offline ${index}`)
      for (const name of offline)
        expect((await cluster.put(cyd, name, name, { quorum: 1 })).acknowledged).toEqual([cyd])
      await deleteAndForget(cluster, key)
      cluster.heal()
      expect(await cluster.settle()).toBe(true)
      await cluster.run(30_000)
      for (const name of offline)
        expect((await cluster.get(ada, name, { quorum: 3 })).values).toEqual([name])
      expect(holders(cluster, key)).toEqual([])
      expect(hintsLeft(cluster)).toBe(0)
      expect(divergences(cluster, [key, ...offline])).toEqual([])
    }
  )

  test.each([0, 1, 3])(
    'keeps a write that it acknowledged alone just before it went down, without a hint, over %i further starts',
    async starts => {
      // Tabs only: servers would coordinate, so a tab would never unknowingly hold the only copy of
      // a write.
      const profile = (): PeerProfile => ({ ...withoutGraves, durable: false })
      const cluster = await clusterOf(4, {
        tombstoneGraceMs: graceMs,
        evictAfterMs: 20_000,
        profile
      })
      const key = cluster.keyWhere(([first]) => first === cyd)
      const deleted = await ownedByTab(cluster, 'deleted ')
      await cluster.put(ada, key, 'old', { quorum: 3 })
      await cluster.run(20_000)
      const { quality } = cluster.network
      cluster.network.quality = { ...quality, lossPerMille: 1000 }
      expect((await cluster.put(cyd, key, 'last words', { quorum: 1 })).acknowledged).toEqual([cyd])
      expect(hintsLeft(cluster)).toBe(0)
      cluster.crash(cyd, 'kept')
      cluster.partition([cyd], [ada, ben, dee])
      for (let start = 0; start < starts; start++) {
        cluster.start(cyd)
        await cluster.run(15_000)
        cluster.crash(cyd)
      }
      cluster.heal()
      cluster.network.quality = quality
      await deleteAndForget(cluster, deleted)
      expect((await cluster.get(ada, key)).values).toEqual(['old'])
      cluster.start(cyd)
      expect(await cluster.settle()).toBe(true)
      await cluster.run(30_000)
      expect((await cluster.get(ada, key, { quorum: 3 })).values).toEqual(['last words', 'old'])
      expect(divergences(cluster, [key])).toEqual([])
    }
  )

  test('takes writes of its own callers at every moment of its return, and loses none', async () => {
    for (const afterMs of sweep(20).map(step => step * 150)) {
      const cluster = await withTab()
      const key = await ownedByTab(cluster)
      await cluster.run(20_000)
      cluster.crash(cyd)
      await deleteAndForget(cluster, key)
      cluster.start(cyd)
      await cluster.run(afterMs)
      expect((await cluster.put(cyd, key, 'new', { quorum: 1 })).status).toBe('ok')
      await cluster.settle()
      await cluster.run(30_000)
      expect((await cluster.get(ada, key, { quorum: 3 })).values).toContain('new')
      expect(divergences(cluster, [key])).toEqual([])
    }
  })

  test('reads its own copies while it reaches no other peer', async () => {
    const cluster = await withTab()
    const key = await ownedByTab(cluster)
    await cluster.run(20_000)
    cluster.partition([cyd], [ada, ben, dee])
    await cluster.restart(cyd)
    await cluster.run(graceMs * 2)
    expect(await cluster.get(cyd, key, { quorum: 1 })).toMatchObject({
      status: 'ok',
      values: ['old']
    })
  })

  test.each(withAndWithoutGraves)(
    'that crashes at any effect of its return resurrects nothing (%s graves)',
    async (_, profile) => {
      for (const effect of sweep(60)) {
        const cluster = await withTab(profile)
        const key = await ownedByTab(cluster)
        await cluster.run(20_000)
        cluster.crash(cyd)
        await deleteAndForget(cluster, key)
        cluster.start(cyd)
        cluster
          .peer(cyd)
          .crashBeforeEffect(effect, () => cluster.time.after(3000, () => cluster.start(cyd)))
        await cluster.run(5000)
        expect(await cluster.settle()).toBe(true)
        await cluster.run(30_000)
        expect(holders(cluster, key)).toEqual([])
      }
    }
  )
})

describe('nothing is discarded', () => {
  test('by a peer that was away for less than the grace period', async () => {
    const cluster = await withTab()
    const key = await ownedByTab(cluster)
    await cluster.run(20_000)
    cluster.crash(cyd)
    await cluster.run(graceMs / 2)
    const counts = countReports(cluster)
    cluster.start(cyd)
    await cluster.settle()
    expect(counts.get('absence.doubted')).toBeUndefined()
    expect((await cluster.get(ada, key, { quorum: 3 })).values).toEqual(['old'])
  })

  test.each([0, 1000, 20_000])(
    'after the whole cluster was switched off, whose peers come back %i ms apart',
    async apartMs => {
      const cluster = await clusterOf(5, { tombstoneGraceMs: graceMs })
      const keys = Array.from({ length: 20 }, (_, index) => `key ${index}`)
      for (const key of keys) await cluster.put(ada, key, key, { quorum: 3 })
      await cluster.run(20_000)
      for (const peer of cluster.peers) await cluster.stop(peer)
      await cluster.run(graceMs * 10)
      const counts = countReports(cluster)
      for (const peer of cluster.peers) {
        cluster.start(peer)
        await cluster.run(apartMs)
      }
      expect(await cluster.settle()).toBe(true)
      expect(counts.get('absence.doubted')).toBeUndefined()
      for (const key of keys)
        expect((await cluster.get(ben, key, { quorum: 3 })).values).toEqual([key])
      expect(divergences(cluster, keys)).toEqual([])
    }
  )

  test('when all holders of a key were away while other peers kept running', async () => {
    const cluster = await clusterOf(6, { tombstoneGraceMs: graceMs })
    const away = [dee, eve, fay]
    const key = cluster.keyWhere(owners => owners.every(owner => away.includes(owner)))
    const shared = cluster.keyWhere(owners => owners.includes(ada) && owners.includes(fay))
    for (const name of [key, shared])
      expect((await cluster.put(ada, name, name, { quorum: 3 })).status).toBe('ok')
    await cluster.run(20_000)
    for (const peer of away) await cluster.stop(peer)
    await cluster.run(graceMs * 3)
    const counts = countReports(cluster)
    for (const peer of away) {
      cluster.start(peer)
      await cluster.run(5000)
    }
    expect(await cluster.settle()).toBe(true)
    expect(counts.get('absence.doubted')).toBe(3)
    await cluster.run(30_000)
    for (const name of [key, shared])
      expect((await cluster.get(ben, name, { quorum: 3 })).values).toEqual([name])
    expect(divergences(cluster, [key, shared])).toEqual([])
  })

  test('by a leaving peer that has not yet handed anything off to the pending owners', async () => {
    const cluster = await clusterOf(5, { tombstoneGraceMs: graceMs })
    const key = cluster.keyWhere(owners => [ada, ben, cyd].every(owner => owners.includes(owner)))
    expect((await cluster.put(ada, key, 'here', { quorum: 3 })).status).toBe('ok')
    await cluster.run(20_000)
    cluster.partition([ada], [ben], [cyd], [dee, eve])
    await cluster.run(5000)
    cluster.peer(ada).leave()
    await cluster.run(graceMs * 1.5)
    for (const peer of [ben, cyd]) cluster.crash(peer, 'lost')
    cluster.heal()
    const heirs = [dee, eve].filter(peer => cluster.owners(key, ada).includes(peer))
    expect(heirs.length).toBeGreaterThan(0)
    expect(
      await cluster.runUntil(() =>
        heirs.every(peer => cluster.copyValues(peer, key).includes('here'))
      )
    ).toBe(true)
  })

  test('by a peer that is the whole cluster, however long it was off', async () => {
    const cluster = await clusterOf(1, { tombstoneGraceMs: graceMs })
    await cluster.put(ada, 'k', 'v')
    await cluster.stop(ada)
    await cluster.run(graceMs * 3)
    cluster.start(ada)
    await cluster.run(10_000)
    expect((await cluster.get(ada, 'k')).values).toEqual(['v'])
  })
})

describe('the contact note', () => {
  test('is written at a bounded rate, and is updated while contact lasts', async () => {
    const cluster = await clusterOf(3, { tombstoneGraceMs: graceMs })
    await cluster.run(10_000)
    const before = cluster.peer(ada).storage.get(contactKey)
    let notes = 0
    cluster.observer = {
      becameDurable: (peer, batch) => {
        if (peer === ada)
          notes += batch.filter(({ key }) => key.join() === contactKey.join()).length
      }
    }
    await cluster.run(graceMs)
    expect(notes).toBeGreaterThan(5)
    expect(notes).toBeLessThan(26)
    expect(cluster.peer(ada).storage.get(contactKey)).not.toEqual(before)
  })

  test('does not age tombstones while the whole cluster is switched off', async () => {
    const cluster = await clusterOf(3, { tombstoneGraceMs: graceMs })
    await cluster.put(ada, 'k', 'v', { quorum: 3 })
    await cluster.delete(ada, 'k', (await cluster.get(ada, 'k')).context, { quorum: 3 })
    await cluster.run(20_000)
    for (const peer of cluster.peers) await cluster.stop(peer)
    await cluster.run(graceMs * 3)
    for (const peer of cluster.peers) cluster.start(peer)
    await cluster.settle()
    await cluster.run(graceMs - 40_000)
    expect(holders(cluster, 'k')).toEqual([ada, ben, cyd])
    await cluster.run(60_000)
    expect(holders(cluster, 'k')).toEqual([])
  })
})

test('a write for an absent owner survives, even if its peer first meets another peer that was also away', async () => {
  const cluster = await clusterOf(6, { replicas: 1, tombstoneGraceMs: 60_000 })
  const [there, gone] = [[cyd, eve, fay], dee]
  await cluster.put(ada, 'before', 'x', { quorum: 1 })
  await cluster.run(30_000)
  cluster.partition([ada], [ben, gone, ...there])
  await cluster.run(20_000)
  const keys = Array.from({ length: 60 }, (_, index) => `key-${index}`).filter(key =>
    cluster.owners(key).includes(gone)
  )
  for (const key of keys)
    expect((await cluster.put(ada, key, 'offline', { quorum: 1 })).status).toBe('ok')
  cluster.crash(gone)
  cluster.peer(cyd).evict(gone)
  await cluster.run(3000)
  cluster.partition([ben], there)
  await cluster.run(150_000)
  const counts = countReports(cluster)
  cluster.heal()
  cluster.partition([ada, ben], there)
  await cluster.run(1500)
  cluster.heal()
  await cluster.run(30_000)
  expect(counts.get('absence.doubted')).toBeGreaterThan(0)
  expect(keys.length).toBeGreaterThan(3)
  for (const key of keys)
    expect((await cluster.get(cyd, key, { quorum: 1 })).values, key).toEqual(['offline'])
})

test.each([100, 1500, 6000])(
  'writes accepted by two isolated peers survive, even if both crash %i ms after the partition heals',
  async metMs => {
    const cluster = await clusterOf(5, {
      tombstoneGraceMs: graceMs,
      evictAfterMs: 60_000,
      trace: false,
      profile: () => ({ durable: false })
    })
    await cluster.run(60_000)
    cluster.partition([ada, ben], [cyd, dee, eve])
    await cluster.run(200_000)
    const keys = Array.from({ length: 30 }, (_, index) => `key ${index}`)
    for (const key of keys)
      expect((await cluster.put(ada, key, key, { quorum: 2 })).status).toBe('ok')
    await cluster.run(20_000)
    cluster.heal()
    await cluster.run(metMs)
    for (const peer of [ada, ben]) cluster.crash(peer)
    await cluster.run(graceMs * 2)
    for (const peer of [ada, ben]) cluster.start(peer)
    expect(await cluster.settle()).toBe(true)
    await cluster.run(30_000)
    for (const key of keys)
      expect((await cluster.get(cyd, key, { quorum: 3 })).values).toEqual([key])
  }
)

test.each([300, 1000, 10_000])(
  'a tab that was open for %i ms resurrects nothing that was deleted during its long absence',
  async visitMs => {
    const cluster = await clusterOf(3, {
      tombstoneGraceMs: graceMs,
      evictAfterMs: 20_000,
      trace: false
    })
    const keys = Array.from({ length: 30 }, (_, index) => `key ${index}`)
    for (const key of keys) await cluster.put(ada, key, 'old', { quorum: 3 })
    await cluster.run(20_000)
    const tab = cluster.add({ durable: false })
    await cluster.run(visitMs)
    await cluster.stop(tab)
    expect(keys.some(key => cluster.copyValues(tab, key).length > 0)).toBe(true)
    await cluster.run(40_000)
    for (const key of keys)
      await cluster.delete(ada, key, (await cluster.get(ada, key)).context, { quorum: 3 })
    await cluster.run(graceMs * 2)
    cluster.start(tab)
    expect(await cluster.settle()).toBe(true)
    await cluster.run(30_000)
    for (const key of keys) expect((await cluster.get(ben, key)).values).toEqual([])
  }
)

// So many visitors leave the servers with gaps whose sources are all gone.
test.each(sampleOf([1, 2, 3, 4, 5, 6, 7, 8]))(
  'a tab resurrects no deleted value after many others came and went (seed %i)',
  async seed => {
    const profile = (index: number): PeerProfile => ({ durable: index !== 2 && index < 4 })
    const cluster = await clusterOf(4, {
      seed,
      partitions: 64,
      tombstoneGraceMs: graceMs,
      evictAfterMs: 20_000,
      trace: false,
      profile
    })
    const keys = Array.from({ length: 60 }, (_, index) => `key ${index}`)
    for (const key of keys) await cluster.put(ada, key, 'old', { quorum: 3 })
    for (let visit = 0; visit < 24; visit++) {
      const visitor = cluster.add({ durable: false })
      cluster.time.after(20_000, () => cluster.crash(visitor))
      await cluster.run(5000)
    }
    cluster.crash(cyd)
    await cluster.run(80_000)
    for (const key of keys) await cluster.delete(ada, key, (await cluster.get(ada, key)).context)
    await cluster.run(graceMs * 2)
    cluster.start(cyd)
    await cluster.settle()
    await cluster.run(60_000)
    for (const key of keys) expect((await cluster.get(ada, key, { quorum: 2 })).values).toEqual([])
  }
)

test.each(['slept', 'stopped'] as const)(
  'writes that a new peer made in isolation survive, even if it %s for a long time right after its first contact',
  async how => {
    const cluster = await clusterOf(4, { tombstoneGraceMs: graceMs, trace: false })
    await cluster.run(30_000)
    const laptop = cluster.add()
    cluster.partition([laptop], [ada, ben, cyd, dee])
    const keys = Array.from({ length: 20 }, (_, index) => `key ${index}`)
    for (const key of keys)
      expect((await cluster.put(laptop, key, key, { quorum: 1 })).status).toBe('ok')
    await cluster.run(30_000)
    cluster.heal()
    await cluster.run(50)
    if (how === 'slept') cluster.peer(laptop).pause(graceMs * 2)
    else await cluster.stop(laptop)
    await cluster.run(graceMs * 2)
    cluster.start(laptop)
    expect(await cluster.settle()).toBe(true)
    await cluster.run(30_000)
    for (const key of keys)
      expect((await cluster.get(ben, key, { quorum: 3 })).values).toEqual([key])
  }
)

test(
  'the first tab to return keeps its copies if the others were closed before their handoff finished',
  long,
  async () => {
    const cluster = await clusterOf(8, {
      seed: 2,
      tombstoneGraceMs: 120_000,
      evictAfterMs: 20_000,
      trace: false,
      profile: () => ({ durable: false })
    })
    const owners = cluster.owners('k0')
    const others = cluster.peers.filter(peer => !owners.includes(peer))
    const keys = Array.from({ length: 100_000 }, (_, number) => `k${number}`)
      .filter(key => cluster.owners(key).every(owner => owners.includes(owner)))
      .slice(0, 1500)
    for (const key of keys) await cluster.put(others[0] ?? ada, key, key, { quorum: 3 })
    await cluster.run(30_000)
    for (const heir of others) cluster.peer(heir).storage.slowness = 30
    const [first = ada, second = ada, third = ada] = owners
    await cluster.stop(first)
    await cluster.stop(second)
    const isGone = (peer: PeerId): boolean =>
      cluster.peer(third).ringPeer?.view.get(peer)?.status === 'evicted'
    await cluster.runUntil(() => [first, second].every(isGone), 300_000)
    await cluster.run(400)
    await cluster.stop(third)
    for (const heir of others) cluster.peer(heir).storage.slowness = 1
    await cluster.run(180_000)
    for (const tab of [third, first, second]) {
      cluster.start(tab)
      await cluster.settle()
    }
    expect(keys.filter(key => holders(cluster, key).length === 0)).toEqual([])
  }
)

test('an evicted member with a damaged epoch lease resurrects no deleted value', async () => {
  const cluster = await clusterOf(4, { tombstoneGraceMs: graceMs })
  const key = cluster.keyWhere(owners => owners.includes(cyd))
  await cluster.put(ada, key, 'old', { quorum: 3 })
  await cluster.run(20_000)
  cluster.crash(cyd)
  cluster.peer(ada).evict(cyd)
  await cluster.settle()
  await cluster.delete(ada, key, (await cluster.get(ada, key)).context, { quorum: 3 })
  await cluster.run(graceMs * 1.6)
  cluster.peer(cyd).storage.flip(epochLeaseKey)
  cluster.start(cyd)
  expect(await cluster.settle()).toBe(true)
  await cluster.run(30_000)
  expect((await cluster.get(ben, key, { quorum: 3 })).values).toEqual([])
})
