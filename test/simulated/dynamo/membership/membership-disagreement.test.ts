/**
 * Members that disagree about the membership, or reverse a join or leave: all converge, nothing is
 * lost, and what moves is in proportion to what changed.
 */
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import type { Cluster, ClusterOptions } from '../../../../src/simulation/cluster/cluster.ts'
import { ada, ben, cyd, dee, eve, fay } from '../../../setup/dynamo/cast.ts'
import { expectRest, filledCluster, watchMovement } from '../movement.ts'

const keys = Array.from({ length: 120 }, (_, index) => `key-${index}`)
const statusAt = (cluster: Cluster, peer: PeerId, of: PeerId): string | undefined =>
  cluster.peer(peer).ringPeer?.view.get(of)?.status

const filled = (peers: number, options: Omit<ClusterOptions, 'peers'> = {}): Promise<Cluster> =>
  filledCluster(peers, keys, { partitions: 32, ...options })

const comesToRest = (cluster: Cluster): Promise<void> => expectRest(cluster, keys)

async function expectNothingLost(cluster: Cluster, asked: PeerId = ada): Promise<void> {
  for (const key of keys)
    expect((await cluster.get(asked, key, { quorum: 2 })).values).toEqual([`value of ${key}`])
}

/** Drops all membership messages until the returned function is called. */
function silenceViews(cluster: Cluster): () => void {
  const { publish } = cluster.network
  cluster.network.publish = () => undefined
  cluster.withholds = ({ message }) => message.type.startsWith('view-')
  return () => {
    cluster.network.publish = publish
    cluster.withholds = () => false
  }
}

describe('views that differ', () => {
  test('for minutes, because news of a leave is lost: reads find everything, and then all agree', async () => {
    const cluster = await filled(6)
    const speak = silenceViews(cluster)
    cluster.peer(dee).leave()
    await cluster.run(180_000)
    expect(statusAt(cluster, dee, dee)).toBe('leaving')
    expect(statusAt(cluster, ada, dee)).toBe('up')
    await expectNothingLost(cluster)
    await expectNothingLost(cluster, dee)
    const moves = watchMovement(cluster, keys)
    speak()
    expect(await cluster.runUntil(() => cluster.departed.has(dee))).toBe(true)
    await comesToRest(cluster)
    await expectNothingLost(cluster)
    expect(moves.ratio()).toBeLessThan(1.2)
  })

  test('for minutes between two halves, while a peer joins each of them', async () => {
    const cluster = await filled(6)
    const moves = watchMovement(cluster, keys)
    const [here, there] = [
      [ada, ben, cyd],
      [dee, eve, fay]
    ] as const
    cluster.partition(here, there)
    const gus = cluster.add()
    cluster.partition([...here, gus], there)
    await cluster.run(60_000)
    cluster.heal()
    cluster.partition(here, [...there, gus])
    const hua = cluster.add()
    cluster.partition([...here, hua], [...there, gus])
    await cluster.run(120_000)
    cluster.heal()
    await comesToRest(cluster)
    await expectNothingLost(cluster)
    await expectNothingLost(cluster, hua)
    // Each half filled its newcomer according to its own ring, so some copies have to move again.
    expect(moves.ratio()).toBeLessThan(2)
  })

  test('because two halves of tabs have each evicted the other: they reunite, with what both wrote', async () => {
    const cluster = await filled(6, { evictAfterMs: 60_000, profile: () => ({ durable: false }) })
    const [here, there] = [
      [ada, ben, cyd],
      [dee, eve, fay]
    ] as const
    const ownedBefore = new Map(keys.map(key => [key, cluster.owners(key)]))
    const shared = (half: readonly PeerId[]): readonly string[] =>
      keys.filter(key => ownedBefore.get(key)?.some(owner => half.includes(owner)) === true)
    expect(shared(here).length + shared(there).length).toBeGreaterThan(keys.length * 1.8)
    cluster.partition(here, there)
    const isEvicted = (): boolean =>
      here.every(peer =>
        there.every(
          other =>
            statusAt(cluster, peer, other) === 'evicted' &&
            statusAt(cluster, other, peer) === 'evicted'
        )
      )
    expect(await cluster.runUntil(isEvicted, 300_000)).toBe(true)
    await cluster.run(20_000)
    for (const key of shared(here))
      expect((await cluster.get(ada, key, { quorum: 2 })).values).toEqual([`value of ${key}`])
    for (const key of shared(there))
      expect((await cluster.get(dee, key, { quorum: 2 })).values).toEqual([`value of ${key}`])
    await cluster.put(ada, 'both', 'of here', { quorum: 2 })
    await cluster.put(dee, 'both', 'of there', { quorum: 2 })
    await cluster.put(ben, 'one', 'of here', { quorum: 2 })
    const moves = watchMovement(cluster, [...keys, 'both', 'one'])
    cluster.heal()
    await comesToRest(cluster)
    for (const peer of cluster.peers) expect(statusAt(cluster, ada, peer)).toBe('up')
    await expectNothingLost(cluster)
    expect((await cluster.get(cyd, 'both', { quorum: 3 })).values).toEqual(['of here', 'of there'])
    expect((await cluster.get(fay, 'one', { quorum: 3 })).values).toEqual(['of here'])
    // Each side has three copies of every key. An owner that already has a copy is not sent one.
    expect(moves.total()).toBeLessThan(keys.length / 2)
  })
})

describe('members that come and go', () => {
  test('in cycles: a tab that repeatedly vanishes and returns moves only the copies that each absence requires', async () => {
    const cluster = await filled(5, {
      evictAfterMs: 60_000,
      profile: index => ({ durable: index !== 4 })
    })
    for (let cycle = 0; cycle < 4; cycle++) {
      const moves = watchMovement(cluster, keys)
      const before = new Map(keys.map(key => [key, cluster.owners(key)]))
      cluster.crash(eve)
      expect(await cluster.runUntil(() => statusAt(cluster, ada, eve) === 'evicted', 300_000)).toBe(
        true
      )
      await cluster.run(20_000)
      const heirs = keys.flatMap(key =>
        cluster.owners(key).filter(owner => before.get(key)?.includes(owner) !== true)
      ).length
      cluster.start(eve)
      await comesToRest(cluster)
      expect(statusAt(cluster, ada, eve)).toBe('up')
      // The new owners are filled while the tab is gone. It still has its own copies when it
      // returns.
      expect(moves.total()).toBeLessThanOrEqual(heirs * 1.3)
    }
    await expectNothingLost(cluster)
  })

  test('quickly: a peer that leaves before its join is complete leaves nothing behind', async () => {
    const cluster = await filled(5)
    for (let cycle = 0; cycle < 3; cycle++) {
      const guest = cluster.add()
      await cluster.runUntil(() => cluster.keys(guest).length > 5)
      cluster.peer(guest).leave()
      expect(await cluster.runUntil(() => cluster.departed.has(guest))).toBe(true)
      expect(cluster.keys(guest)).toEqual([])
    }
    await comesToRest(cluster)
    await expectNothingLost(cluster)
  })
})

describe('leaving', () => {
  test('twice is leaving once', async () => {
    const cluster = await filled(5)
    const moves = watchMovement(cluster, keys)
    cluster.peer(cyd).leave()
    await cluster.run(5)
    cluster.peer(cyd).leave()
    expect(await cluster.runUntil(() => cluster.departed.has(cyd))).toBe(true)
    await comesToRest(cluster)
    expect(moves.ratio()).toBeLessThan(1.1)
    await expectNothingLost(cluster)
  })

  test('while others join', async () => {
    // How much is sent twice depends on the order in which the three changes become known, so one
    // run says little.
    const seeds = [1, 2, 3, 4]
    let ratios = 0
    for (const seed of seeds) {
      const cluster = await filled(6, { seed })
      const moves = watchMovement(cluster, keys)
      cluster.add()
      cluster.peer(cyd).leave()
      cluster.add()
      expect(await cluster.runUntil(() => cluster.departed.has(cyd))).toBe(true)
      await comesToRest(cluster)
      await expectNothingLost(cluster)
      ratios += moves.ratio()
    }
    expect(ratios / seeds.length).toBeLessThan(1.7)
  })

  test('resumes after the leaving peer crashes', async () => {
    const cluster = await filled(5)
    cluster.peer(cyd).leave()
    await cluster.runUntil(() => cluster.keys(cyd).length < 70)
    cluster.crash(cyd)
    await cluster.run(5000)
    await expectNothingLost(cluster)
    cluster.start(cyd)
    await comesToRest(cluster)
    await expectNothingLost(cluster)
  })

  test('of two peers at once, with three owners for each key, loses nothing', async () => {
    const cluster = await filled(5)
    cluster.peer(cyd).leave()
    cluster.peer(dee).leave()
    expect(
      await cluster.runUntil(() => cluster.departed.has(cyd) && cluster.departed.has(dee))
    ).toBe(true)
    await comesToRest(cluster)
    await expectNothingLost(cluster)
  })

  test('of all peers at once gathers everything at one of them, which takes writes meanwhile and leaves last', async () => {
    const cluster = await filled(4, {
      profile: index => ({ durable: index !== 0, weight: index === 2 ? 2 : 1 })
    })
    const goneBeforeCyd: PeerId[] = []
    cluster.observer = {
      reported: (peer, { type }) => {
        if (peer === cyd && type === 'left')
          goneBeforeCyd.push(
            ...[ada, ben, dee].filter(other => statusAt(cluster, cyd, other) === 'left')
          )
      }
    }
    for (const peer of [ada, ben, cyd, dee]) cluster.peer(peer).leave()
    await cluster.run(20)
    expect((await cluster.put(ben, 'late', 'in the last moment', { quorum: 2 })).status).toBe('ok')
    expect(await cluster.runUntil(() => cluster.departed.size === 4)).toBe(true)
    expect(goneBeforeCyd).toEqual([ada, ben, dee])
    expect(cluster.keys(cyd).toSorted()).toEqual([...keys, 'late'].sort())
    for (const key of keys) expect(cluster.copyValues(cyd, key)).toEqual([`value of ${key}`])
    for (const peer of [ada, ben, dee]) expect(cluster.keys(peer)).toEqual([])
  })

  test('of all peers at once, when two of them restart and stay, leaves everything with those two', async () => {
    const cluster = await filled(4)
    for (const peer of cluster.peers) cluster.peer(peer).leave()
    await cluster.run(20)
    await cluster.restart(cyd)
    await cluster.restart(dee)
    expect(
      await cluster.runUntil(() => cluster.departed.has(ada) && cluster.departed.has(ben))
    ).toBe(true)
    await comesToRest(cluster)
    await expectNothingLost(cluster, cyd)
  })

  test('of the last durable peer hands everything to the tabs that stay', async () => {
    const cluster = await filled(4, {
      profile: index => ({ durable: index === 3, weight: index === 3 ? 4 : 1 })
    })
    for (const key of keys) expect(cluster.owners(key)).toContain(dee)
    cluster.peer(dee).leave()
    expect(await cluster.runUntil(() => cluster.departed.has(dee))).toBe(true)
    await comesToRest(cluster)
    expect(cluster.keys(dee)).toEqual([])
    await expectNothingLost(cluster)
  })

  test('waits for a pending owner whose disk is full, and shows the remaining handoff', async () => {
    const cluster = await filled(4, { replicas: 2 })
    cluster.peer(ada).storage.isFull = true
    cluster.peer(dee).leave()
    await cluster.run(120_000)
    expect(cluster.departed.has(dee)).toBe(false)
    const waiting = cluster.peer(dee).ringPeer?.member?.hints.waiting() ?? []
    expect(waiting.map(({ target }) => target)).toEqual([ada])
    await expectNothingLost(cluster, ben)
    cluster.peer(ada).storage.isFull = false
    expect(await cluster.runUntil(() => cluster.departed.has(dee))).toBe(true)
    await comesToRest(cluster)
    await expectNothingLost(cluster)
  })
})
