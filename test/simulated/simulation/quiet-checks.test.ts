/** The checks detect activity in a cluster that should be idle. */
import { expect, test } from 'vitest'
import { type Cluster, simulateCluster } from '../../../src/simulation/cluster/cluster.ts'
import { quietProblems } from '../../../src/simulation/checks/quiet-checks.ts'

async function writtenCluster(): Promise<Cluster> {
  const cluster = await simulateCluster({ seed: 3, peers: 3 })
  const [ada = cluster.add()] = cluster.peers
  for (const key of ['a', 'b', 'c']) await cluster.put(ada, key, 'value', { quorum: 3 })
  await cluster.settle()
  return cluster
}

test('a cluster at rest repairs nothing and has nothing in flight', async () => {
  expect(await quietProblems(await writtenCluster())).toEqual([])
})

test('a copy that changes though nobody writes is detected', async () => {
  const cluster = await writtenCluster()
  const [ada = cluster.add()] = cluster.peers
  cluster.time.after(30_000, () => cluster.startPut(ada, 'a', 'on its own', {}, () => undefined))
  expect(await quietProblems(cluster)).toContain('ada still works without traffic: key-changed')
})

test('a storage operation that never answers is detected', async () => {
  const cluster = await writtenCluster()
  const [ada = cluster.add()] = cluster.peers
  const { storage } = cluster.peer(ada)
  storage.slowness = 1e9
  cluster.startGet(ada, 'never read before', {}, () => undefined)
  expect(await quietProblems(cluster)).toEqual([
    expect.stringContaining('never end without traffic at ada: storage')
  ])
})
