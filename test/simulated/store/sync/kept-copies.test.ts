/**
 * A device keeps the values that it has shown, even if the ring moves its replica.
 * `test/nodejs/store/sync/offline.test.ts` tests the same over real networks.
 */
import { expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { prefixes } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import type { StorageSnapshot } from '../../../../src/simulation/cluster/simulated-storage.ts'
import { ada, ben, clusterOf, eve } from '../../../setup/dynamo/cast.ts'

const keys = Array.from({ length: 60 }, (_, index) => `key-${index}`)

/** A cluster of five in which ben is a device. */
function withDevice(partBytesMax?: number): Promise<Cluster> {
  const limits = partBytesMax === undefined ? {} : { partBytesMax }
  return clusterOf(5, { ...limits, profile: index => ({ durable: index !== 1 }) })
}

async function write(cluster: Cluster, written: readonly string[], value: string): Promise<void> {
  for (const key of written) await cluster.ask(ada, peer => peer.put(key, null, value))
}

/** What ben shows once it has been cut off for a while. */
async function shownOffline(
  cluster: Cluster,
  key: string
): Promise<readonly (string | undefined)[]> {
  const { texts, from } = await cluster.ask(ben, peer => peer.get(key))
  expect(from).toBe('kept')
  return texts.toSorted()
}

async function cutOff(cluster: Cluster, peer: PeerId): Promise<void> {
  cluster.network.isolate(peer)
  await cluster.run(3000)
}

test('a device that reads a key, becomes its owner and gets a newer write before the handoff shows both values', async () => {
  const cluster = await withDevice()
  await write(cluster, keys, 'one')
  const read = keys.filter(key => !cluster.owners(key).includes(ben))
  for (const key of read)
    expect((await cluster.ask(ben, peer => peer.get(key))).texts).toEqual(['one'])
  cluster.withholds = ({ message }) => message.type === 'compare' || message.type === 'handoff'
  cluster.crash(eve)
  cluster.peer(ada).evict(eve)
  await cluster.runUntil(() => cluster.peer(ben).ringPeer?.ring().members.length === 4)
  const gained = read.filter(key => cluster.owners(key).includes(ben))
  expect(gained.length).toBeGreaterThan(3)
  await write(cluster, gained, 'two')
  await cluster.run(100)
  for (const key of gained) expect(cluster.copyValues(ben, key)).toEqual(['two'])
  await cutOff(cluster, ben)
  for (const key of gained) expect(await shownOffline(cluster, key), key).toEqual(['one', 'two'])
})

test('a device that owned large records goes on showing them when others own them', async () => {
  const cluster = await withDevice(100)
  const values = ['a', 'b', 'c'].map(letter => letter.repeat(80))
  for (const value of values) await write(cluster, keys, value)
  await cluster.settle()
  const owned = keys.filter(key => cluster.owners(key).includes(ben))
  for (let joined = 0; joined < 3; joined++) cluster.add({ weight: 8 })
  await cluster.settle()
  await cluster.run(10_000)
  const lost = owned.filter(key => cluster.copy(ben, key) === undefined)
  expect(lost.length).toBeGreaterThan(3)
  await cutOff(cluster, ben)
  for (const key of lost) expect(await shownOffline(cluster, key), key).toEqual(values)
})

test.each([
  ['small', undefined],
  ['large', 100]
])(
  'a device that crashes as soon as its replica has given up a %s copy still shows it',
  async (_size, partBytesMax) => {
    const cluster = await withDevice(partBytesMax)
    const values = ['a', 'b', 'c'].map(letter => letter.repeat(80))
    for (const value of values) await write(cluster, keys, value)
    await cluster.settle()
    const owned = keys.filter(key => cluster.copy(ben, key) !== undefined)
    const { storage } = cluster.peer(ben)
    let disk: StorageSnapshot | undefined
    cluster.observer = {
      becameDurable: (peer, batch) => {
        if (
          peer === ben &&
          batch.some(({ type, key }) => type === 'delete' && key[0] === prefixes.row[0])
        )
          disk ??= storage.snapshot()
      }
    }
    for (let joined = 0; joined < 3; joined++) cluster.add({ weight: 8 })
    expect(await cluster.runUntil(() => disk !== undefined)).toBe(true)
    await cutOff(cluster, ben)
    cluster.crash(ben)
    storage.restore(disk as StorageSnapshot)
    const lost = owned.filter(key => cluster.copy(ben, key) === undefined)
    expect(lost).not.toEqual([])
    await cluster.restart(ben)
    await cutOff(cluster, ben)
    for (const key of lost) expect(await shownOffline(cluster, key), key).toEqual(values)
  }
)

test('a large watched value is transferred once, not at every check', async () => {
  const cluster = await withDevice()
  const key = cluster.keyWhere(owners => !owners.includes(ben))
  const value = 'v'.repeat(100_000)
  await write(cluster, [key], value)
  let bytes = 0
  cluster.observer = {
    framed: (_from, message, length) => {
      if (message.type === 'fetched') bytes += length
    }
  }
  const seen: string[] = []
  void cluster.peer(ben).call(async peer => {
    for await (const { siblings } of peer.watch(key))
      seen.push(siblings.map(({ text = '' }) => text.slice(0, 5)).join())
  })
  await cluster.run(500)
  expect(seen).toEqual(['vvvvv'])
  bytes = 0
  await cluster.run(120_000)
  expect(bytes).toBeGreaterThan(0)
  expect(bytes).toBeLessThan(value.length / 10)
  await write(cluster, [key], 'and more')
  await cluster.run(2000)
  expect(seen.at(-1)?.split(',').toSorted()).toEqual(['and m', 'vvvvv'])
})
