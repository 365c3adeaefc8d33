/** A write whose coordinator's disk is slower than its caller's timeout. */
import { expect, test } from 'vitest'
import { simulateCluster } from '../../../../src/simulation/cluster/cluster.ts'
import { isWithheld } from '../../../../src/simulation/run/healing.ts'

test('a write that becomes durable after its caller gave up is still replicated to the other owners, without repair', async () => {
  const cluster = await simulateCluster({ seed: 1, peers: 3 })
  // Neither reads nor anti-entropy help.
  cluster.withholds = effect => isWithheld('hints', effect)
  const [ada = cluster.add()] = cluster.peers
  for (const peer of cluster.peers) cluster.peer(peer).storage.slowness = 200
  const answer = await cluster.put(ada, 'k', 'late', { timeoutMs: 100 })
  expect(answer.status).toBe('quorum')
  expect(answer.mayHaveHappened).toBe(true)
  for (const peer of cluster.peers) cluster.peer(peer).storage.slowness = 1
  await cluster.run(10_000)
  for (const peer of cluster.peers) expect(cluster.copyValues(peer, 'k')).toEqual(['late'])
})

test('a write that becomes durable after its caller gave up leaves a hint for an owner that is away', async () => {
  const cluster = await simulateCluster({ seed: 1, peers: 3 })
  cluster.withholds = effect => isWithheld('hints', effect)
  const [ada = cluster.add(), ben = cluster.add(), cyd = cluster.add()] = cluster.peers
  for (const peer of cluster.peers) cluster.peer(peer).storage.slowness = 200
  expect((await cluster.put(ada, 'k', 'late', { timeoutMs: 100 })).status).toBe('quorum')
  for (const peer of cluster.peers) cluster.peer(peer).storage.slowness = 1
  cluster.partition([ada], [ben, cyd])
  await cluster.run(30_000)
  cluster.heal()
  await cluster.settle()
  for (const peer of cluster.peers) expect(cluster.copyValues(peer, 'k')).toEqual(['late'])
})
