/** The calls and options of `simulateCluster` that the scenarios of other tests seldom use. */
import { expect, test } from 'vitest'
import {
  emptyContext,
  type CausalContext
} from '../../../src/dynamo/core/versions/causal-context.ts'
import { withDot } from '../../../src/dynamo/core/versions/coordinated-puts.ts'
import { simulateCluster } from '../../../src/entry/simulation.ts'
import { ada, aRequest, ben, cyd } from '../../setup/dynamo/cast.ts'

test('the context of a copy, or one that the program has made, supersedes what it covers', async () => {
  const cluster = await simulateCluster()
  const contextOfCopy = (): CausalContext => cluster.copy(ada, 'k')?.context ?? emptyContext
  await cluster.put(ada, 'k', 'one', { quorum: 3 })
  const { dot } = await cluster.put(ben, 'k', 'two', { context: contextOfCopy() })
  expect((await cluster.get(cyd, 'k')).values).toEqual(['two'])
  await cluster.put(cyd, 'k', 'three', {
    context: dot === undefined ? emptyContext : withDot(emptyContext, dot),
    quorum: 3
  })
  expect((await cluster.get(ben, 'k')).values).toEqual(['three'])
  expect((await cluster.delete(ben, 'k', contextOfCopy())).status).toBe('ok')
  expect((await cluster.get(cyd, 'k')).values).toEqual([])
})

test('requests that differ in their last digits are two writes, and the request of an answer is a retry', async () => {
  const cluster = await simulateCluster()
  for (const number of [1, 2, 1])
    await cluster.put(ada, 'k', 'same', {
      request: (await cluster.put(ben, 'k', 'same', { request: aRequest(number) })).request
    })
  expect((await cluster.get(cyd, 'k')).values).toEqual(['same', 'same'])
})

test('with comesUp: false the peers meet only when the program says so', async () => {
  const cluster = await simulateCluster({ comesUp: false })
  expect([cluster.isSettled(), cluster.network.statistics.sent]).toEqual([false, 0])
  await cluster.comeUp()
  expect((await cluster.put(ada, 'k', 'v', { quorum: 3 })).acknowledged).toHaveLength(3)
})

test('an observer hears by `threw` what a peer has thrown', async () => {
  const cluster = await simulateCluster({ peers: 1 })
  const heard: unknown[] = []
  cluster.observer = { threw: (peer, error) => void heard.push(peer, error) }
  const broken = cluster.add({ weight: -1 })
  await cluster.run(100)
  expect(heard).toMatchObject([broken, { code: 'ERR_OPTIONS' }])
})

test('a start during a stop restarts the peer once, and its next stop lasts', async () => {
  const cluster = await simulateCluster()
  const stopped = cluster.stop(ada)
  cluster.start(ada)
  await stopped
  await cluster.settle()
  expect(cluster.peer(ada).isRunning).toBe(true)
  await cluster.stop(ada)
  expect(cluster.peer(ada).isRunning).toBe(false)
})
