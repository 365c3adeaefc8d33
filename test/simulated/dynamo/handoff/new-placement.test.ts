/** A server restarts with another weight or zone. */
import { expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { prefixes } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { divergences } from '../../../../src/simulation/checks/convergence.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import type { PeerProfile } from '../../../../src/simulation/cluster/peer-dependencies.ts'
import { ada, ben, clusterOf, cyd, dee } from '../../../setup/dynamo/cast.ts'

const keys = Array.from({ length: 40 }, (_, index) => `key-${index}`)

/** No copy moves until `release`, as if there were very many. */
async function filledCluster(replicas: number) {
  const profile = (index: number): PeerProfile => ({ weight: 4, zone: `zone ${index}` })
  const cluster = await clusterOf(5, { partitions: 32, replicas, profile })
  for (const key of keys) await cluster.put(ada, key, key, { quorum: replicas })
  let isHeld = true
  for (const { parts } of cluster.running())
    parts.withholds = ({ message }) => isHeld && message.type === 'handoff'
  return { cluster, release: () => void (isHeld = false) }
}

async function restartWith(cluster: Cluster, server: PeerId, change: PeerProfile): Promise<void> {
  const { parts } = cluster.peer(server)
  parts.profile = { ...parts.profile, ...change }
  await cluster.restart(server)
  await cluster.run(8000)
}

async function expectPromptReads(cluster: Cluster, quorum: number): Promise<void> {
  for (const key of keys) {
    const sinceMs = cluster.time.nowMs
    expect(await cluster.get(ada, key, { quorum })).toMatchObject({ status: 'ok', values: [key] })
    expect(cluster.time.nowMs - sinceMs).toBeLessThan(100)
  }
}

const stateOf = (cluster: Cluster, server: PeerId) =>
  cluster.ask(server, peer => Promise.resolve(peer.status().state))

async function expectMoved(cluster: Cluster): Promise<void> {
  expect(await cluster.settle()).toBe(true)
  expect(await stateOf(cluster, ben)).toBe('up')
  expect(divergences(cluster, keys)).toEqual([])
}

test.each<[PeerProfile, number]>([
  [{ weight: 16 }, 1],
  [{ weight: 1 }, 3],
  [{ weight: 0 }, 1],
  [{ zone: 'zone 2' }, 3]
])('with %o, all %i old owners serve until the copies have moved', async (change, replicas) => {
  const { cluster, release } = await filledCluster(replicas)
  await restartWith(cluster, ben, change)
  await expectPromptReads(cluster, replicas)
  expect(await stateOf(cluster, ben)).toBe('joining')
  release()
  await expectMoved(cluster)
  expect(cluster.peer(ada).ringPeer?.view.get(ben)).toMatchObject(change)
  await expectPromptReads(cluster, replicas)
})

test('a server keeps no cached copy of what it has handed over', async () => {
  const { cluster, release } = await filledCluster(3)
  const before = cluster.keys(ben).length
  release()
  await restartWith(cluster, ben, { weight: 1 })
  await expectMoved(cluster)
  await cluster.run(5000)
  expect(cluster.keys(ben).length).toBeLessThan(before)
  expect(cluster.peer(ben).storage.rows(prefixes.kept)).toHaveLength(0)
})

test('a server still reads its own writes offline, after it has handed them over', async () => {
  const cluster = await clusterOf(1)
  await cluster.ask(ada, peer => Promise.all(keys.map(key => peer.put(key, null, key))))
  await cluster.restart(ada)
  for (let joined = 0; joined < 5; joined++) cluster.add()
  await cluster.run(60_000)
  expect(cluster.keys(ada).length).toBeLessThan(keys.length)
  cluster.network.isolate(ada)
  await cluster.run(30_000)
  const read = await cluster.ask(ada, peer => Promise.all(keys.map(key => peer.get(key, { r: 1 }))))
  expect(read.flatMap(({ texts }) => texts)).toEqual(keys)
})

test('a change outlasts a restart, and can be changed again or taken back', async () => {
  const { cluster, release } = await filledCluster(3)
  const serving = (): string | undefined => cluster.peer(ada).ringPeer?.rings().serving.digest
  const before = serving()
  for (const weight of [16, 16, 1, 4]) {
    await restartWith(cluster, ben, { weight })
    expect(serving()).toBe(before)
    await expectPromptReads(cluster, 2)
  }
  expect(await stateOf(cluster, ben)).toBe('up')
  release()
  await expectMoved(cluster)
})

test('several servers are restarted in turn, and nobody waits for the copies', async () => {
  const { cluster, release } = await filledCluster(3)
  for (const server of [ben, cyd, dee]) await restartWith(cluster, server, { weight: 16 })
  await cluster.run(10_000)
  await expectPromptReads(cluster, 2)
  release()
  await expectMoved(cluster)
})

test('a dead server does not hold a change up', async () => {
  const { cluster, release } = await filledCluster(3)
  release()
  cluster.crash(cyd)
  await restartWith(cluster, ben, { weight: 1 })
  expect(await stateOf(cluster, ben)).toBe('up')
  cluster.start(cyd)
  await expectMoved(cluster)
})

test("N is changed by restoring each server's backup into a new cluster", async () => {
  const { cluster: old } = await filledCluster(1)
  const fresh = await clusterOf(3, { partitions: 64, replicas: 3 })
  for (const server of old.peers) {
    const chunks: Uint8Array[] = []
    await old.ask(server, async peer => {
      for await (const chunk of peer.export()) chunks.push(chunk)
    })
    await fresh.ask(ada, peer => peer.import(chunks))
  }
  expect(await fresh.settle()).toBe(true)
  for (const server of fresh.peers)
    for (const key of keys) expect(fresh.copyValues(server, key)).toEqual([key])
})

test.each([{ weight: 16 }, { weight: 1 }, { zone: 'zone 2' }])(
  'the plan for %o predicts the ring after the restart',
  async change => {
    const { cluster, release } = await filledCluster(3)
    const plan = await cluster.ask(ada, peer =>
      Promise.resolve(peer.planChange({ update: [{ peer: ben, ...change }] }))
    )
    release()
    await restartWith(cluster, ben, change)
    expect(plan.after.digest).toBe(cluster.peer(ada).ringPeer?.ring().digest)
    expect(plan.copies).toBeGreaterThanOrEqual(Math.max(plan.copiesMin, 1))
  }
)
