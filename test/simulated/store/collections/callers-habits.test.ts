/**
 * Ways in which apps call the store: with ids of their own, without reading first, and many times
 * at once.
 */
import { describe, expect, test } from 'vitest'
import { asContext } from '../../../../src/store/api/keys.ts'
import type { StoreError } from '../../../../src/dynamo/core/errors.ts'
import {
  siblingsMax,
  supersededWritesMax,
  valueBytesMax
} from '../../../../src/dynamo/core/limits.ts'
import type { UpdateChange } from '../../../../src/store/api/requests.ts'
import { json } from '../../../../src/store/peer/collections/json-codec.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import type { ContextInput } from '../../../../src/store/api/keys.ts'
import type { PutOptions } from '../../../../src/store/api/requests.ts'
import { simulatedInFlightMax } from '../../../../src/simulation/cluster/peer-dependencies.ts'
import { ada, addTab, ben, clusterOf, cutOff, cyd, holders } from '../../../setup/dynamo/cast.ts'

const requestId = 'a'.repeat(32)
const increment: UpdateChange = (_values, siblings) =>
  `${Math.max(0, ...siblings.map(({ text }) => Number(text ?? 0))) + 1}`

describe("a write with the caller's own request id", () => {
  test('is kept on the device', async () => {
    const cluster = await clusterOf(3)
    const tab = await addTab(cluster, 0)
    await cluster.put(ada, 'count', '1')
    await cluster.ask(tab, peer => peer.update('count', increment, { requestId }))
    await cutOff(cluster, tab)
    expect((await cluster.ask(tab, peer => peer.get('count'))).texts).toEqual(['2'])
  })

  test.each([
    ['update', 1],
    ['delete', 1],
    ['update', 40],
    ['delete', 40]
  ])('%s: retried after %i writes, its context covers none of them', async (call, later) => {
    const cluster = await clusterOf(3)
    const write = (): Promise<{ readonly context: Uint8Array }> =>
      cluster.ask<{ readonly context: Uint8Array }>(ada, peer =>
        call === 'update'
          ? peer.update('key', () => 'first', { requestId })
          : peer.delete('key', null, { force: true, requestId })
      )
    await cluster.put(ada, 'key', 'old')
    await write()
    for (let count = 0; count < later; count++)
      await cluster.ask(ben, peer => peer.update('key', () => 'of ben'))
    const { context } = await write()
    await cluster.ask(ada, peer => peer.put('key', asContext(context), 'second'))
    expect((await cluster.get(cyd, 'key')).values).toEqual(['of ben', 'second'])
  })

  test('an update counts once after more writes than a record remembers', async () => {
    const cluster = await clusterOf(3)
    const later = supersededWritesMax + 8
    await cluster.ask(ada, peer => peer.update('count', increment, { requestId }))
    for (let write = 0; write < later; write++)
      await cluster.ask(ben, peer => peer.update('count', increment))
    await cluster.ask(cyd, peer => peer.update('count', increment, { requestId }))
    expect((await cluster.get(cyd, 'count')).values).toEqual([`${later + 1}`])
  })
})

test('a key that is created and deleted again and again without a read stays writable and small', async () => {
  const cluster = await clusterOf(3)
  for (let round = 0; round < 3 * siblingsMax; round++)
    await cluster.ask(ada, async peer =>
      peer.delete('lock', (await peer.put('lock', null, 'held')).context)
    )
  await cluster.settle()
  const { values, siblings } = await cluster.ask(ben, peer => peer.get('lock'))
  expect(values).toEqual([])
  expect(siblings.length).toBeLessThan(siblingsMax)
})

test('updates that wait for one key make room for calls of other keys', async () => {
  const cluster = await clusterOf(1)
  const others = await cluster.ask(ada, peer => {
    void Promise.allSettled(
      Array.from({ length: simulatedInFlightMax + 10 }, () => peer.update('hot', increment))
    )
    return Promise.allSettled([peer.get('other'), peer.update('third', increment)])
  })
  expect(others.map(({ status }) => status)).toEqual(['fulfilled', 'fulfilled'])
})

test('updates beyond the limit of the peer are refused, and all accepted ones count', async () => {
  const cluster = await clusterOf(1)
  const results = await cluster.ask(ada, peer =>
    Promise.allSettled(
      Array.from({ length: simulatedInFlightMax + 4 }, () =>
        peer.update('hot', increment, { timeoutMs: 600_000 })
      )
    )
  )
  expect(results.filter(({ status }) => status === 'rejected')).toMatchObject(
    Array.from({ length: 4 }, () => ({ reason: { code: 'ERR_OVERLOADED', outcome: 'none' } }))
  )
  const { texts } = await cluster.ask(ada, peer => peer.get('hot'))
  expect(texts).toEqual([`${simulatedInFlightMax}`])
})

test('a forced delete comes after the updates that were called before it', async () => {
  const cluster = await clusterOf(3)
  await cluster.put(ada, 'count', '1')
  await cluster.ask(ada, peer =>
    Promise.all([peer.update('count', increment), peer.delete('count', null, { force: true })])
  )
  expect((await cluster.get(ada, 'count')).values).toEqual([])
})

test('offline, the last write wins on a device whose clock was corrected', async () => {
  const cluster = await clusterOf(3)
  const tab = await addTab(cluster, 0)
  const options = { codec: json<number>(), merge: 'last-write-wins' } as const
  for (const skewMs of [3e11, 0]) {
    cluster.peer(tab).clock.wallSkewMs = skewMs
    await cluster.ask(tab, peer => peer.collection('skew', options).put('ms', null, skewMs))
  }
  await cutOff(cluster, tab)
  expect((await cluster.ask(tab, peer => peer.collection('skew', options).get('ms'))).value).toBe(0)
})

test("a server whose disk hangs lets others coordinate its callers' puts", async () => {
  const cluster = await clusterOf(3)
  cluster.peer(ada).storage.slowness = 50_000
  await cluster.put(ada, 'the one that finds out', 'v')
  expect(await cluster.put(ada, 'next', 'v')).toMatchObject({ status: 'ok' })
})

test('an update that was written succeeds, even if merging it with a concurrent write then fails', async () => {
  const cluster = await clusterOf(1)
  const written = await cluster.ask(ada, peer =>
    peer.update('key', values => {
      if (values.length > 0) return new Uint8Array(valueBytesMax + 1)
      void peer.put('key', null, 'concurrent')
      return 'updated'
    })
  )
  expect(written.siblings).toBe(2)
})

describe('an abort', () => {
  test('followed by a retry leaves the write on the device', async () => {
    const cluster = await clusterOf(3)
    const tab = await addTab(cluster, 0)
    await cluster.put(ada, 'k', 'old', { quorum: 3 })
    const { context } = await cluster.ask(tab, peer => peer.get('k'))
    const aborting = new AbortController()
    cluster.time.after(1, () => aborting.abort())
    const first = cluster.ask(tab, peer =>
      peer.put('k', context, 'new', { requestId, signal: aborting.signal })
    )
    await expect(first).rejects.toMatchObject({ code: 'ERR_ABORTED', outcome: 'indeterminate' })
    await cluster.run(100)
    await cluster.ask(tab, peer => peer.put('k', context, 'new', { requestId }))
    await cutOff(cluster, tab)
    expect(await cluster.ask(tab, peer => peer.get('k'))).toMatchObject({
      texts: ['new'],
      from: 'kept'
    })
  })

  test('of many writes begins none of those that wait', async () => {
    const cluster = await clusterOf(3)
    const keys = Array.from({ length: 300 }, (_, index) => `k${index}`)
    const outcomes = await cluster.ask(ada, async peer => {
      const aborting = new AbortController()
      const puts = keys.map(key =>
        peer
          .put(key, undefined, 'v', { signal: aborting.signal })
          .catch((error: unknown) => (error as StoreError).outcome)
      )
      // The first puts leave in a microtask, so that they can share pages.
      await Promise.resolve()
      aborting.abort()
      return Promise.all(puts)
    })
    await cluster.run(1000)
    const begun = keys.slice(0, 64)
    expect(keys.filter(key => holders(cluster, key).length > 0)).toEqual(begun)
    expect(outcomes).toEqual(keys.map(key => (begun.includes(key) ? 'indeterminate' : 'none')))
  })
})

/** Begins a put, and aborts it while it is under way. */
async function putAndAbort(
  cluster: Cluster,
  at: PeerId,
  context: ContextInput,
  options: PutOptions
): Promise<void> {
  const caller = new AbortController()
  cluster.time.after(1, () => caller.abort())
  const put = cluster.ask(at, peer =>
    peer.put('key', context, 'new', { ...options, signal: caller.signal })
  )
  await expect(put).rejects.toMatchObject({ outcome: 'indeterminate' })
}

test('a tab does not say "on the server" after a retry that only other tabs acknowledged', async () => {
  const cluster = await clusterOf(3)
  for (let count = 0; count < 2; count++) await addTab(cluster, 1)
  const tab = await addTab(cluster, 0)
  const state = (): Promise<string> =>
    cluster.ask(tab, peer => Promise.resolve(peer.sync().snapshot()))
  await state()
  for (const server of [ada, ben, cyd]) cluster.crash(server)
  await cluster.run(30_000)
  const options = { requestId }
  await putAndAbort(cluster, tab, null, options)
  await cluster.run(3000)
  expect(await cluster.ask(tab, peer => peer.put('key', null, 'new', options))).toMatchObject({
    durable: false
  })
  expect(await state()).toBe('waiting for the network')
})

test('a peer reads its own retry with w: 1, though the two stale owners answer first', async () => {
  const cluster = await clusterOf(3)
  const tab = await addTab(cluster, 0)
  await cluster.put(ada, 'key', 'old', { quorum: 3 })
  const { context } = await cluster.ask(tab, peer => peer.get('key'))
  const [first, ...stale] = cluster.owners('key') as [PeerId, ...PeerId[]]
  cluster.withholds = ({ to, message: { type } }) =>
    stale.includes(to) && (type === 'replicate' || type === 'handoff')
  const options = { requestId, w: 1 }
  await putAndAbort(cluster, tab, context, options)
  await cluster.run(50)
  cluster.observer = {
    sent: (_from, to, { type }) =>
      type === 'fetch' && to === first ? cluster.peer(first).pause(200) : undefined
  }
  await cluster.ask(tab, async peer => void (await peer.put('key', context, 'new', options)))
  expect((await cluster.ask(tab, peer => peer.get('key'))).texts).toEqual(['new'])
})
