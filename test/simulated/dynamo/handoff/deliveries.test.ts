/**
 * Copies that a new owner lacks travel straight from their rows: fast while nobody is asking, and
 * with hints where that fails.
 */
import { describe, expect, test } from 'vitest'
import { encodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import {
  handoffBytesMax,
  hintBatchMax,
  transferPageRows,
  transferSlicesMax
} from '../../../../src/dynamo/core/limits.ts'
import { partitionOf, position } from '../../../../src/dynamo/core/ring/position.ts'
import { bytesAtHand } from '../../../../src/dynamo/core/versions/record-excerpts.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { ada, clusterOf } from '../../../setup/dynamo/cast.ts'
import { fill } from '../movement.ts'

const keysOf = (count: number): readonly string[] =>
  Array.from({ length: count }, (_, index) => `key-${index}`)

const partitions = 8

/** One server with these keys. */
async function server(keys: readonly string[], replicas = 3): Promise<Cluster> {
  const cluster = await clusterOf(1, { replicas, partitions })
  await fill(cluster, ada, keys, 1)
  await cluster.run(2000)
  return cluster
}

/**
 * What ada sends from now on. `slices` is the most in flight at once; `entries` and `bytes` are of
 * the largest one.
 */
function watch(
  cluster: Cluster
): Record<'slices' | 'entries' | 'bytes' | 'copies' | 'hints', number> {
  const seen = { slices: 0, entries: 0, bytes: 0, copies: 0, hints: 0 }
  let open = 0
  cluster.observer = {
    reported: (_peer, { type }) => void (seen.hints += Number(type === 'hint-stored')),
    sent: (from, to, message) => {
      if (to === ada && message.type === 'handed-off') open -= 1
      if (from !== ada || message.type !== 'handoff') return
      const bytes = message.entries.reduce(
        (sum, { key, record }) => sum + key.length + bytesAtHand(record),
        0
      )
      seen.slices = Math.max(seen.slices, ++open)
      seen.entries = Math.max(seen.entries, message.entries.length)
      seen.bytes = Math.max(seen.bytes, bytes)
      seen.copies += message.entries.length
    }
  }
  return seen
}

describe('a server that gives its copies', () => {
  // They share a partition, so that one comparison finds enough copies for several slices.
  const keys = keysOf(5000).filter(key => partitionOf(position(encodeUtf8(key)), partitions) === 0)

  test('sends another server several large slices at once, each copy once, and writes no hint', async () => {
    const cluster = await server(keys)
    const seen = watch(cluster)
    const newcomer = cluster.add()
    await cluster.runUntil(() => cluster.peer(newcomer).ringPeer?.status === 'up')
    expect(cluster.keys(newcomer)).toHaveLength(keys.length)
    expect(seen).toMatchObject({ copies: keys.length, hints: 0, entries: transferPageRows })
    expect(seen.slices).toBeGreaterThan(1)
    expect(seen.slices).toBeLessThanOrEqual(transferSlicesMax)
  })

  test.each(['while it has many requests', 'to a tab'])(
    'sends one small slice at a time %s',
    async when => {
      const cluster = await server(keys.slice(0, 400))
      let isAsking = when !== 'to a tab'
      const ask = (): void => {
        if (!isAsking) return
        cluster.startPut(ada, `asked-${cluster.time.nowMs}`, 'v', { quorum: 1 }, () => undefined)
        cluster.time.after(10, ask)
      }
      ask()
      await cluster.run(600)
      const seen = watch(cluster)
      const newcomer = cluster.add({ durable: isAsking })
      await cluster.runUntil(() => cluster.keys(newcomer).length >= 400)
      isAsking = false
      expect(seen).toMatchObject({ slices: 1, entries: hintBatchMax })
    }
  )

  test('keeps slices of large values within the size of a message', async () => {
    const cluster = await server([])
    const large = keysOf(40)
    for (const key of large) await cluster.put(ada, key, 'x'.repeat(100_000), { quorum: 1 })
    await cluster.run(2000)
    const seen = watch(cluster)
    const newcomer = cluster.add()
    await cluster.settle()
    expect(cluster.keys(newcomer)).toHaveLength(large.length)
    expect(seen).toMatchObject({ copies: large.length, hints: 0 })
    expect(seen.bytes).toBeLessThanOrEqual(handoffBytesMax)
  })

  test('needs no room on its own disk', async () => {
    const cluster = await server(keysOf(50))
    cluster.peer(ada).storage.isFull = true
    const newcomer = cluster.add()
    expect(await cluster.runUntil(() => cluster.keys(newcomer).length === 50)).toBe(true)
  })
})

test('the only copies outlast lost slices and a crash of their giver, and the newcomer is not up without them', async () => {
  const keys = keysOf(100)
  const cluster = await server(keys, 1)
  cluster.withholds = ({ message }) => message.type === 'handoff'
  const newcomer = cluster.add()
  await cluster.run(30_000)
  expect(cluster.peer(newcomer).ringPeer?.status).toBe('joining')
  expect(cluster.hintCount(ada)).toBeGreaterThan(0)
  await cluster.restart(ada)
  cluster.withholds = () => false
  await cluster.settle()
  expect(cluster.keys(newcomer).length).toBeGreaterThan(0)
  expect([...cluster.keys(ada), ...cluster.keys(newcomer)].sort()).toEqual(keys.toSorted())
})
