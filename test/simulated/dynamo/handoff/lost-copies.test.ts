import { expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { rowKey } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { simulateCluster, type Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import type { StorageSnapshot } from '../../../../src/simulation/cluster/simulated-storage.ts'
import { bytesOfKey } from '../../../../src/simulation/cluster/client-keys.ts'

const key = 'cart'

/** Ways to make an owner lose its copy of the key. */
const losses: Record<
  string,
  (cluster: Cluster, owner: PeerId, before: StorageSnapshot) => Promise<void> | void
> = {
  'its disk': (cluster, owner) => {
    cluster.crash(owner)
    cluster.peer(owner).storage.wipe()
    cluster.start(owner)
  },
  'what it wrote in its last two runs': (cluster, owner, before) => {
    cluster.crash(owner)
    cluster.peer(owner).storage.restore(before)
    cluster.start(owner)
  },
  'a row that rotted': async (cluster, owner) => {
    cluster.peer(owner).storage.flip(rowKey(bytesOfKey(key)))
    await cluster.restart(owner)
  }
}

test.for(Object.keys(losses).flatMap(loss => [1, 2, 3].map(seed => ({ loss, seed }))))(
  'an owner that lost $loss does not report a value as absent while the other owners are down (seed $seed)',
  async ({ loss, seed }) => {
    const cluster = await simulateCluster({ seed, peers: 6 })
    const [first, owner, third] = cluster.owners(key) as [PeerId, PeerId, PeerId]
    const other = cluster.peers.find(peer => !cluster.owners(key).includes(peer)) as PeerId
    const before = cluster.peer(owner).storage.snapshot()
    // Other peers detect a rolled-back disk because they have heard from a run that the disk has no
    // record of.
    for (let run = 0; run < 2; run++) {
      await cluster.restart(owner)
      await cluster.settle()
    }
    await cluster.put(first, key, 'milk', { quorum: 3 })
    await cluster.run(20_000)
    await cluster.stop(first)
    await cluster.stop(third)
    await losses[loss]?.(cluster, owner, before)
    const ask = (peer: PeerId): Promise<unknown> =>
      cluster.ask(peer, api => api.get(key).catch((error: unknown) => error))
    for (const waitMs of [1000, 10_000, 60_000]) {
      await cluster.run(waitMs)
      for (const peer of [owner, other])
        expect(await ask(peer)).toMatchObject({ code: 'ERR_NOT_KNOWN_YET' })
    }
    cluster.start(first)
    await cluster.run(10_000)
    expect(await ask(other)).toMatchObject({ texts: ['milk'], from: 'owners' })
  }
)

test('a newcomer filled by only one of three owners does not report a key as absent while the other two are down', async () => {
  const cluster = await simulateCluster({ seed: 1, peers: 3 })
  const [there, ...off] = cluster.owners(key) as [PeerId, PeerId, PeerId]
  cluster.crash(there)
  await cluster.run(3000)
  expect((await cluster.put(off[0], key, 'milk', { quorum: 2 })).status).toBe('ok')
  for (const peer of off) cluster.crash(peer)
  cluster.start(there)
  const newcomer = cluster.add()
  await cluster.run(20_000)
  const read = cluster.ask(newcomer, api => api.get(key).catch((error: unknown) => error))
  expect(await read).toMatchObject({ code: 'ERR_NOT_KNOWN_YET' })
})
