/**
 * A disk that was rolled back. The writes that it forgot are not lost, and new writes are not
 * mistaken for them.
 */
import { describe, expect, test } from 'vitest'
import { replicaOf } from '../../../../src/dynamo/core/actor-names.ts'
import { mintingIdMsMax } from '../../../../src/dynamo/core/limits.ts'
import { type Cluster, simulateCluster } from '../../../../src/simulation/cluster/cluster.ts'

async function trio(): Promise<{ readonly cluster: Cluster; readonly names: Cluster['peers'] }> {
  const cluster = await simulateCluster({ seed: 1, peers: 3 })
  return { cluster, names: cluster.peers }
}

/**
 * An operator stops a server, saves its data, lets it take a write, and goes back. It writes again
 * before it meets a member.
 */
async function valuesAfterRollback(
  saved: 'files' | 'disk',
  runMs: number
): Promise<readonly (string | undefined)[]> {
  const { cluster, names } = await trio()
  const [ada = cluster.add(), ...others] = names
  const key = cluster.keyWhere(([first]) => first === ada)
  await cluster.put(ada, key, 'first', { quorum: 3 })
  await cluster.run(runMs)
  await cluster.stop(ada)
  const copy = cluster.peer(ada).storage.snapshot()
  cluster.start(ada)
  await cluster.settle()
  await cluster.put(ada, key, 'forgotten', { quorum: 3 })
  await cluster.stop(ada)
  cluster.peer(ada).storage.restore(copy, saved)
  cluster.partition([ada], others)
  cluster.start(ada)
  expect((await cluster.put(ada, key, 'written after', { quorum: 1 })).status).toBe('ok')
  cluster.heal()
  await cluster.settle()
  await cluster.run(60_000)
  return cluster.copyValues(ada, key)
}

describe('a storage that was rolled back', () => {
  test('does not reuse forgotten dots for writes made while it is cut off', async () => {
    const { cluster, names } = await trio()
    const [ada = cluster.add(), ...others] = names
    await cluster.put(ada, 'k', 'first')
    const before = cluster.peer(ada).storage.snapshot()
    const forgotten = await cluster.put(ada, 'k', 'forgotten', { quorum: 3 })
    await cluster.run(5000)
    cluster.crash(ada)
    cluster.peer(ada).storage.restore(before)
    cluster.partition([ada], others)
    cluster.start(ada)
    const written = await cluster.put(ada, 'k', 'written after', { quorum: 1 })
    expect(written.status).toBe('ok')
    expect(written.dot).not.toEqual(forgotten.dot)
    cluster.heal()
    await cluster.settle()
    await cluster.run(60_000)
    for (const peer of names)
      expect(cluster.copyValues(peer, 'k')).toEqual(['first', 'forgotten', 'written after'])
  })

  test('reuses no dot if its files were copied after a clean stop, and are put back at once', async () => {
    expect(await valuesAfterRollback('files', 0)).toEqual(['first', 'forgotten', 'written after'])
  })

  test('reuses no dot if its disk was saved after the clean stop of a longer run, and is put back at once', async () => {
    expect(await valuesAfterRollback('disk', mintingIdMsMax)).toEqual([
      'first',
      'forgotten',
      'written after'
    ])
  })

  // This is a known way to lose a write, and `docs/design/guarantees.md` lists it.
  test('loses a write if its disk was saved after the clean stop of a short run, and is put back at once', async () => {
    expect(await valuesAfterRollback('disk', 0)).toHaveLength(2)
  })

  test('keeps its numbering over a clean restart', async () => {
    const { cluster, names } = await trio()
    const [ada = cluster.add()] = names
    const before = await cluster.put(ada, 'k', 'one', { quorum: 3 })
    await cluster.stop(ada)
    cluster.start(ada)
    await cluster.settle()
    const after = await cluster.put(ada, 'k', 'two', { quorum: 3 })
    expect(after.dot?.actor).toBe(before.dot?.actor)
  })

  test('starts a new numbering after a crash', async () => {
    const { cluster, names } = await trio()
    const [ada = cluster.add()] = names
    const key = cluster.keyWhere(([first]) => first === ada)
    const before = await cluster.put(ada, key, 'one', { quorum: 3 })
    await cluster.restart(ada)
    await cluster.settle()
    const after = await cluster.put(ada, key, 'two', { quorum: 3 })
    if (before.dot === undefined || after.dot === undefined) throw new Error('a write has no dot')
    expect(replicaOf(after.dot.actor)).not.toBe(replicaOf(before.dot.actor))
  })
})
