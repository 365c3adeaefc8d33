/** Read repair: a read brings the owners that it found stale up to date, and nobody else. */
import { describe, expect, test } from 'vitest'
import { encodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { divergences } from '../../../../src/simulation/checks/convergence.ts'
import { bytesOf } from '../../../setup/dynamo/message-arbitraries.ts'
import { ada, ben, clusterOf, cyd, dee, eve, keyOwnedBy } from '../../../setup/dynamo/cast.ts'

/** Records the recipients of repairs from now on. */
function repairedBy(cluster: Cluster): PeerId[] {
  const targets: PeerId[] = []
  cluster.observer = {
    reported: (_from, event) => {
      if (event.type === 'repair-sent') targets.push(event.target)
    }
  }
  return targets
}

/** Lets a peer forget everything that happened since `snapshot`. */
async function putBack(
  cluster: Cluster,
  peer: PeerId,
  snapshot: ReturnType<ReturnType<Cluster['peer']>['storage']['snapshot']>
): Promise<void> {
  await cluster.stop(peer)
  cluster.peer(peer).storage.restore(snapshot)
  cluster.start(peer)
  await cluster.settle()
}

describe('a read', () => {
  test('repairs an owner that missed a write', async () => {
    const cluster = await clusterOf(3)
    await cluster.put(ada, 'k', 'old', { quorum: 3 })
    const { context } = await cluster.get(ada, 'k')
    cluster.network.block(ada, cyd)
    cluster.network.block(ben, cyd)
    const written = await cluster.put(ada, 'k', 'new', { context })
    expect(written.status).toBe('ok')
    cluster.crash(ada, 'kept')
    cluster
      .peer(ada)
      .storage.restore(
        new Map([...cluster.peer(ada).storage.snapshot()].filter(([key]) => !key.startsWith('h')))
      )
    cluster.heal()
    cluster.start(ada)
    await cluster.settle()
    if (cluster.copyValues(cyd, 'k').includes('old')) {
      expect((await cluster.get(cyd, 'k', { quorum: 3 })).values).toEqual(['new'])
      await cluster.run(100)
    }
    expect(cluster.copyValues(cyd, 'k')).toEqual(['new'])
    expect(divergences(cluster, ['k'])).toEqual([])
  })

  test('repairs an owner that lost its copy', async () => {
    const cluster = await clusterOf(3)
    await cluster.put(ada, 'k', 'v', { quorum: 3 })
    await cluster.stop(cyd)
    cluster
      .peer(cyd)
      .storage.restore(
        new Map([...cluster.peer(cyd).storage.snapshot()].filter(([key]) => !key.startsWith('r')))
      )
    cluster.start(cyd)
    await cluster.settle()
    expect(cluster.copy(cyd, 'k')).toBeUndefined()
    expect((await cluster.get(ada, 'k', { quorum: 3 })).values).toEqual(['v'])
    await cluster.run(100)
    expect(cluster.copyValues(cyd, 'k')).toEqual(['v'])
  })

  test('does not repair fallbacks: they would only have to give the copy back', async () => {
    const cluster = await clusterOf(5)
    const key = keyOwnedBy(cluster, ada, ben, cyd)
    await cluster.put(ada, key, 'v', { quorum: 3 })
    cluster.crash(ben)
    cluster.crash(cyd)
    await cluster.run(10_000)
    expect((await cluster.get(ada, key, { quorum: 3 })).values).toEqual(['v'])
    await cluster.run(1000)
    expect([dee, eve].some(peer => cluster.copy(peer, key) !== undefined)).toBe(false)
  })

  test('is never answered "not found" by empty fallbacks alone', async () => {
    const cluster = await clusterOf(5)
    const key = keyOwnedBy(cluster, ada, ben, cyd)
    await cluster.put(ada, key, 'v', { quorum: 3 })
    for (const owner of [ada, ben, cyd]) cluster.crash(owner)
    await cluster.run(20_000)
    expect(await cluster.get(dee, key, { quorum: 1, timeoutMs: 2000 })).toMatchObject({
      status: 'quorum',
      values: []
    })
    cluster.start(ada)
    await cluster.settle()
    expect(await cluster.get(dee, key, { quorum: 1 })).toMatchObject({
      status: 'ok',
      values: ['v']
    })
  })

  test('finds what only a fallback holds', async () => {
    const cluster = await clusterOf(5)
    const key = keyOwnedBy(cluster, ada, ben, cyd)
    for (const owner of [ada, ben, cyd]) cluster.crash(owner)
    await cluster.run(20_000)
    expect((await cluster.put(dee, key, 'v', { quorum: 2 })).status).toBe('ok')
    expect(await cluster.get(eve, key, { quorum: 2 })).toMatchObject({
      status: 'ok',
      values: ['v']
    })
  })

  test('repairs an owner that still has what was deleted', async () => {
    const cluster = await clusterOf(3)
    const { context } = await cluster.put(ada, 'k', 'v', { quorum: 3 })
    const old = cluster.peer(cyd).storage.snapshot()
    await cluster.delete(ada, 'k', context, { quorum: 3 })
    await putBack(cluster, cyd, old)
    const targets = repairedBy(cluster)
    expect((await cluster.get(ben, 'k', { quorum: 3 })).values).toEqual([])
    await cluster.run(200)
    expect(targets).toEqual([cyd])
    expect(cluster.copyValues(cyd, 'k')).toEqual([])
    expect(divergences(cluster, ['k'])).toEqual([])
  })

  test('repairs each of two owners with what the other one knows', async () => {
    const cluster = await clusterOf(3)
    cluster.partition([ada], [ben, cyd])
    await cluster.run(20_000)
    await cluster.put(ada, 'k', 'one', { quorum: 1 })
    await cluster.put(ben, 'k', 'other', { quorum: 2 })
    for (const peer of cluster.peers)
      for (const { key } of cluster.peer(peer).storage.rows(Uint8Array.of('h'.charCodeAt(0)))) {
        await cluster.stop(peer)
        cluster.peer(peer).storage.tamper({ type: 'delete', key })
        cluster.start(peer)
      }
    cluster.heal()
    await cluster.settle()
    expect((await cluster.get(cyd, 'k', { quorum: 3 })).values).toEqual(['one', 'other'])
    await cluster.run(200)
    for (const peer of cluster.peers)
      expect(cluster.copyValues(peer, 'k')).toEqual(['one', 'other'])
  })

  test('of owners that agree repairs nobody', async () => {
    const cluster = await clusterOf(3)
    await cluster.put(ada, 'k', 'v', { quorum: 3 })
    const targets = repairedBy(cluster)
    for (let read = 0; read < 10; read++) await cluster.get(ben, 'k', { quorum: 1 + (read % 3) })
    await cluster.get(ben, 'nothing', { quorum: 3 })
    await cluster.run(1000)
    expect(targets).toEqual([])
  })

  test('also repairs from replies that arrive after it has answered', async () => {
    const cluster = await clusterOf(3)
    await cluster.put(ada, 'k', 'v', { quorum: 3 })
    const old = cluster.peer(cyd).storage.snapshot()
    await cluster.put(ada, 'k', 'newer', {
      context: (await cluster.get(ada, 'k')).context,
      quorum: 3
    })
    await putBack(cluster, cyd, old)
    cluster.peer(cyd).storage.slowness = 300
    const targets = repairedBy(cluster)
    expect((await cluster.get(ada, 'k', { quorum: 1 })).replied).not.toContain(cyd)
    await cluster.run(1000)
    expect(targets).toEqual([cyd])
  })

  test('does not repair a peer that answered as an owner and leaves before the last answer', async () => {
    const cluster = await clusterOf(4)
    const key = keyOwnedBy(cluster, ada, ben, cyd)
    await cluster.put(ada, key, 'v', { quorum: 3 })
    const old = cluster.peer(cyd).storage.snapshot()
    await cluster.put(ada, key, 'newer', {
      context: (await cluster.get(ada, key)).context,
      quorum: 3
    })
    // Restart to clear the cache: rows that a peer has read or written since it started need no
    // disk time.
    await cluster.restart(ben)
    await putBack(cluster, cyd, old)
    cluster.peer(ben).storage.slowness = 300
    const targets = repairedBy(cluster)
    expect((await cluster.get(ada, key, { quorum: 2 })).replied).toEqual([ada, cyd])
    cluster.peer(cyd).leave()
    await cluster.runUntil(() => !cluster.owners(key, ada).includes(cyd))
    expect(targets).toEqual([])
    await cluster.run(1000)
    expect(targets).not.toContain(cyd)
  })
})

describe('a repair', () => {
  test('is not taken by a peer that does not own the key', async () => {
    const cluster = await clusterOf(5)
    const key = keyOwnedBy(cluster, ada, ben, cyd)
    await cluster.put(ada, key, 'v', { quorum: 3 })
    const record = cluster.copy(ada, key)
    if (record === undefined) throw new Error('ada owns the key')
    cluster.peer(dee).frame(
      ada,
      bytesOf({
        type: 'handoff',
        source: undefined,
        id: 1,
        entries: [{ key: encodeUtf8(key), record }]
      })
    )
    await cluster.run(1000)
    expect(cluster.copy(dee, key)).toBeUndefined()
  })

  test('is not sent to a fallback, though it holds an older copy for an owner: its hint is still delivered', async () => {
    const cluster = await clusterOf(4)
    const key = keyOwnedBy(cluster, ada, ben, cyd)
    cluster.crash(cyd)
    await cluster.run(20_000)
    const { context } = await cluster.put(ada, key, 'old', { quorum: 3 })
    expect(cluster.hintCount(dee)).toBe(1)
    cluster.network.block(ada, dee)
    cluster.network.block(ben, dee)
    expect((await cluster.put(ada, key, 'new', { context, quorum: 2 })).status).toBe('ok')
    cluster.heal()
    const targets = repairedBy(cluster)
    expect((await cluster.get(ben, key, { quorum: 3 })).values).toEqual(['new'])
    await cluster.run(1000)
    expect(targets).toEqual([])
    cluster.start(cyd)
    await cluster.settle()
    await cluster.run(1000)
    expect(cluster.copyValues(cyd, key)).toEqual(['new'])
    expect(divergences(cluster, [key])).toEqual([])
  })
})
