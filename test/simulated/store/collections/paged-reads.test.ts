/** Edits that begin together read their keys by pages, and see what single reads would see. */
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import type { Peer } from '../../../../src/store/api/peer.ts'
import { counter } from '../../../../src/store/crdt/data-types.ts'
import { ada, ben, clusterOf, cyd } from '../../../setup/dynamo/cast.ts'
import { guardedCluster, own } from '../../authority.ts'
import { kinds } from '../device-scenes.ts'

const counts = (peer: Peer) => peer.collection('u', { of: counter() })
const idOf = (number: number): string => `${1000 + number}`
const upTo = (length: number): number[] => Array.from({ length }, (_, number) => number)
/** Every second of these is stored. They are in no order, and other entries lie between them. */
const asked = upTo(30).map(index => ((index * 7) % 30) * 3)
const stored = upTo(45).map(index => index * 2)
const expected = asked.map(number => (number % 2 === 0 ? number + 1 : undefined))

function fill(cluster: Cluster): Promise<unknown> {
  return cluster.ask(ada, peer =>
    peer.batch(batch => stored.forEach(number => batch.put(counts(peer), idOf(number), number + 1)))
  )
}

/** Counts the requests of a peer's reads from now on. */
function readsOf(cluster: Cluster, reader: PeerId): { single: number; pages: number } {
  const reads = { single: 0, pages: 0 }
  cluster.observer = {
    sent: (from, _to, { type }) => {
      if (from === reader && type === 'fetch') reads.single++
      if (from === reader && type === 'fetch-range') reads.pages++
    }
  }
  return reads
}

/** The values that the updates of one batch are given. */
async function seenByBatch(cluster: Cluster, writer: PeerId): Promise<unknown[]> {
  const seen: unknown[] = []
  await cluster.ask(writer, peer =>
    peer.batch(batch => {
      for (const number of asked)
        batch.update(counts(peer), idOf(number), count => void seen.push(count))
    })
  )
  return seen
}

describe.each(Object.entries(kinds))('%s', (_kind, begin) => {
  test('reads the entries of a batch by one page', async () => {
    const { cluster, device } = await begin()
    await fill(cluster)
    const reads = readsOf(cluster, device)
    expect(await seenByBatch(cluster, device)).toEqual(expected)
    expect(reads.single).toBeLessThanOrEqual(2)
    expect(reads.pages).toBeLessThanOrEqual(2)
  })

  test('reads the entries of concurrent updates by one page, and counts each once', async () => {
    const { cluster, device } = await begin()
    await fill(cluster)
    const reads = readsOf(cluster, device)
    await cluster.ask(device, peer =>
      Promise.all(asked.map(number => counts(peer).update(idOf(number), (count = 0) => count + 1)))
    )
    expect(reads.single).toBeLessThanOrEqual(2)
    await cluster.settle()
    expect(await seenByBatch(cluster, ada)).toEqual(expected.map((count = 0) => count + 1))
  })
})

test('a page merges the owners, one of which has missed the writes', async () => {
  const cluster = await clusterOf(3)
  cluster.partition([ada, ben], [cyd])
  await fill(cluster)
  cluster.crash(ada)
  cluster.heal()
  await cluster.run(1500)
  expect(await seenByBatch(cluster, cyd)).toEqual(expected)
})

test('keys behind a reply that its bytes have cut short are read by themselves', async () => {
  const cluster = await clusterOf(3, { partBytesMax: 1000 })
  await fill(cluster)
  const reads = readsOf(cluster, ben)
  expect(await seenByBatch(cluster, ben)).toEqual(expected)
  expect(reads.single).toBeGreaterThan(3)
  expect(reads.single).toBeLessThan(3 * asked.length)
})

test('owners of 0.10.0 answer with a plain range', async () => {
  const cluster = await clusterOf(3)
  await fill(cluster)
  for (const owner of [ada, cyd]) cluster.peer(ben).ringPeer?.wireVersions.set(owner, 7)
  const reads = readsOf(cluster, ben)
  expect(await seenByBatch(cluster, ben)).toEqual(expected)
  expect(reads.single).toBeGreaterThan(3)
})

test('a client whose grants cover only some items of the list reads those one by one', async () => {
  const cluster = await guardedCluster(1)
  await fill(cluster)
  const grants = asked.map(number => ({ prefix: `u/${idOf(number)}`, read: true, write: true }))
  const device = await cluster.client({ grants })
  const reads = readsOf(cluster, device)
  expect(await seenByBatch(cluster, device)).toEqual(expected)
  expect(reads).toEqual({ single: asked.length, pages: 0 })
})

test('a batch of updates fails, and takes no entry for absent, while the owners are silent', async () => {
  const cluster = await guardedCluster(1)
  await fill(cluster)
  const device = await cluster.client(own('u'))
  cluster.network.clog(ada, device, 600_000)
  await expect(seenByBatch(cluster, device)).rejects.toMatchObject({ code: 'ERR_NOT_KNOWN_YET' })
})
