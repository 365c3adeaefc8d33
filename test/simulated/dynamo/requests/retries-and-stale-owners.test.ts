/**
 * A put is retried while one owner has missed some writes. Reads show nothing that no owner has
 * held.
 */
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { contextActorsMax, seenWritesMax } from '../../../../src/dynamo/core/limits.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { ada, ben, clusterOf } from '../../../setup/dynamo/cast.ts'

const key = 'key'

/**
 * Four servers: the key's owners, of which the last is to fall behind, and one that owns no copy.
 */
async function fourServers() {
  const cluster = await clusterOf(4)
  cluster.showsOwnPuts = true
  const [first, second, stale, outsider] = cluster.preferenceList(key) as [
    PeerId,
    PeerId,
    PeerId,
    PeerId
  ]
  const isCopy = (type: string): boolean => type === 'replicate' || type === 'handoff'
  /** The stale owner gets no more copies, and only these owners' answers to reads arrive. */
  const answerOnly = (...owners: readonly PeerId[]): void => {
    cluster.withholds = ({ to, message: { type } }, from) =>
      (isCopy(type) && (to === stale || to === outsider)) ||
      (type === 'fetched' && !owners.includes(from))
  }
  return { cluster, first, second, stale, outsider, answerOnly }
}

async function replace(cluster: Cluster, peer: PeerId, value: string, quorum = 2) {
  const { context } = await cluster.get(peer, key, { quorum })
  return { seen: context, ...(await cluster.put(peer, key, value, { context, quorum })) }
}

describe('a peer that has retried the put of another peer', () => {
  test.each(['still there', 'replaced too'])(
    'hides no value without showing what has replaced it, if the put is %s',
    async fate => {
      const { cluster, first, second, stale, outsider, answerOnly } = await fourServers()
      const old = await cluster.put(first, key, 'old', { quorum: 3 })
      answerOnly(first, second)
      await cluster.put(first, key, 'new', { context: old.context })
      const { request } = await cluster.put(first, key, 'retried')
      if (fate === 'replaced too') await replace(cluster, first, 'newest')

      expect(await cluster.put(outsider, key, 'retried', { request })).toMatchObject({
        status: 'ok'
      })
      answerOnly(stale)
      const { values, replied } = await cluster.get(outsider, key, { quorum: 1 })
      expect(replied).toEqual([stale])
      expect(values).toEqual(fate === 'still there' ? ['new', 'retried'] : ['newest'])
    }
  )

  test('does not show it beside the value that it has replaced, if no owner has told what that was', async () => {
    const { cluster, first, second, stale, outsider, answerOnly } = await fourServers()
    const { context } = await cluster.put(first, key, 'old', { quorum: 3 })
    answerOnly()
    const { request } = await cluster.put(first, key, 'retried', { context })

    expect(await cluster.put(outsider, key, 'retried', { context, request })).toMatchObject({
      status: 'ok'
    })
    answerOnly(stale)
    expect((await cluster.get(outsider, key, { quorum: 1 })).values).toEqual(['old'])
    answerOnly(first, second)
    expect((await cluster.get(outsider, key)).values).toEqual(['retried'])
  })
})

test.each([3, 4, 5])(
  'an owner that has missed a put and the %i after it knows its retry, though the key had two values',
  async later => {
    const { cluster, first, second, stale, answerOnly } = await fourServers()
    for (let count = 0; count < 2 * seenWritesMax; count++)
      await replace(cluster, first, `old ${count}`, 3)
    const { context } = await cluster.get(stale, key, { quorum: 3 })
    answerOnly(first, second)
    const retried = await replace(cluster, first, 'retried')
    for (let count = 0; count < later; count++) await replace(cluster, first, `later ${count}`)
    await cluster.put(stale, key, 'concurrent', { context })
    const both = await cluster.get(first, key)
    expect(both.values).toEqual(['concurrent', `later ${later - 1}`])
    await cluster.put(stale, key, 'merged', { context: both.context })

    await cluster.put(stale, key, 'retried', { context: retried.seen, request: retried.request })
    expect((await cluster.get(first, key)).values).toEqual(['merged'])
  }
)

test('a merge of four values also replaces the second dot of the oldest, at an owner that lacks the others', async () => {
  const cluster = await clusterOf(2)
  cluster.partition([ada], [ben])
  await cluster.run(6000)
  const { request } = await cluster.put(ada, key, 'retried', { quorum: 1 })
  await cluster.put(ben, key, 'retried', { request, quorum: 1 })
  for (const value of ['a', 'b', 'c']) await cluster.put(ada, key, value, { quorum: 1 })
  const { context, values } = await cluster.get(ada, key, { quorum: 1 })
  expect(values).toEqual(['a', 'b', 'c', 'retried'])

  await cluster.put(ben, key, 'merged', { context, quorum: 1 })
  expect(cluster.copyValues(ben, key)).toEqual(['merged'])
})

test('a device does not show its own write again when the key has forgotten its writer', async () => {
  const cluster = await clusterOf(2, {
    profile: index => ({ durable: index === 0 })
  })
  const [server, device] = cluster.peers as [PeerId, PeerId]
  cluster.showsOwnPuts = true
  // Only the server acknowledges this write, so the device keeps it.
  await cluster.put(device, key, 'old', { quorum: 1 })
  // Each of these servers coordinates its own write, and so adds an actor to the key's context.
  for (let number = 0; number <= contextActorsMax; number++) {
    const visitor = cluster.add({})
    await cluster.runUntil(() => cluster.peer(visitor).ringPeer?.status === 'up')
    await replace(cluster, visitor, `value ${number}`)
    cluster.peer(visitor).leave()
    await cluster.runUntil(() => cluster.departed.has(visitor))
  }
  expect(cluster.copy(server, key)?.context.vector.size).toBe(contextActorsMax)
  expect((await cluster.get(device, key)).values).toEqual([`value ${contextActorsMax}`])
})
