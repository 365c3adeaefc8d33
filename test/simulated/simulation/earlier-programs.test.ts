/** Scenarios as programs of commit ab2b810 wrote them. */
/* oxlint-disable typescript/no-deprecated -- what is deprecated must still work */
import { describe, expect, test } from 'vitest'
import { encodeUtf8 } from '../../../src/dynamo/core/bytes/codec.ts'
import { emptyContext, withDot, type CausalContext } from '../../../src/entry/core.ts'
import {
  Cluster,
  shrink,
  simulate,
  simulateCluster,
  type SimulationOptions,
  type SimulationResult
} from '../../../src/entry/nodejs-simulation.ts'
import type { CallOutcome } from '../../../src/simulation/cluster/byte-calls.ts'
import { ada, aRequest, ben, cyd } from '../../setup/dynamo/cast.ts'

test('the context of a copy, or one that the program has made, supersedes what it covers', () => {
  const cluster = new Cluster()
  const contextOfCopy = (): CausalContext => cluster.copy(ada, 'k')?.context ?? emptyContext
  cluster.put(ada, 'k', 'one', { quorum: 3 })
  const { dot } = cluster.put(ben, 'k', 'two', { context: contextOfCopy() })
  expect(cluster.get(cyd, 'k').values).toEqual(['two'])
  cluster.put(cyd, 'k', 'three', {
    context: dot === undefined ? emptyContext : withDot(emptyContext, dot),
    quorum: 3
  })
  expect(cluster.get(ben, 'k').values).toEqual(['three'])
  expect(cluster.delete(ben, 'k', contextOfCopy()).status).toBe('ok')
  expect(cluster.get(cyd, 'k').values).toEqual([])
})

test('requests that differ in their last digits are two writes, and the request of an answer is a retry', () => {
  const cluster = new Cluster()
  for (const number of [1, 2, 1])
    cluster.put(ada, 'k', 'same', {
      request: cluster.put(ben, 'k', 'same', { request: aRequest(number) }).request
    })
  expect(cluster.get(cyd, 'k').values).toEqual(['same', 'same'])
})

test('with comesUp: false the peers meet only when the program says so', async () => {
  for (const cluster of [
    new Cluster({ comesUp: false }),
    await simulateCluster({ comesUp: false })
  ]) {
    expect([cluster.isSettled(), cluster.network.statistics.sent]).toEqual([false, 0])
    await cluster.comeUp()
    expect((await cluster.put(ada, 'k', 'v', { quorum: 3 })).acknowledged).toHaveLength(3)
  }
})

test('an observer hears by `broke` what a peer has thrown', () => {
  const cluster = new Cluster({ peers: 1 })
  const heard: unknown[] = []
  cluster.observer = { broke: (peer, error) => void heard.push(peer, error) }
  const broken = cluster.add({ weight: -1 })
  cluster.run(100)
  expect(heard).toMatchObject([broken, { code: 'ERR_OPTIONS' }])
})

test('a simulated peer reads and writes bytes, and answers nothing while it is down', () => {
  const cluster = new Cluster()
  const outcomes: CallOutcome[] = []
  const answered = (outcome: CallOutcome): void => void outcomes.push(outcome)
  const call = { key: encodeUtf8('k'), sloppy: true, timeoutMs: 1000 }
  const peer = cluster.peer(ada)
  for (const number of [1, 2, 2]) {
    peer.put(
      {
        ...call,
        context: emptyContext,
        value: encodeUtf8('v'),
        request: peer.nextRequest(number),
        w: 2
      },
      answered
    )
    cluster.run(500)
  }
  cluster.peer(ben).get({ ...call, r: 2 }, answered)
  cluster.run(500)
  expect(peer.clock.now()).toEqual({ ms: cluster.time.nowMs, wallMs: peer.clock.wallMs() })
  cluster.crash(ada)
  peer.get({ ...call, r: 2 }, answered)
  cluster.run(1)
  const written = { kind: 'put', status: 'ok', w: 2 }
  const value = { value: encodeUtf8('v') }
  expect(outcomes).toMatchObject([
    written,
    written,
    written,
    { kind: 'get', status: 'ok', record: { siblings: [value, value] } },
    undefined
  ])
})

describe('without await', () => {
  const options: SimulationOptions = { seed: 1, peers: 2, operations: 6, faults: [], trace: true }

  test('simulate has the same result, and runs once', async () => {
    let runs = 0
    const result = simulate({ ...options, prepare: () => void (runs += 1) })
    expect(JSON.parse(JSON.stringify(result))).toEqual(
      JSON.parse(JSON.stringify(await simulate(options)))
    )
    expect([result.ok, (await result).fingerprint, runs]).toEqual([true, result.fingerprint, 1])
  })

  test('shrink finds the same small run', async () => {
    const failed: SimulationResult = { ...(await simulate(options)), ok: false }
    const run = ({ operations = 0 }: SimulationOptions): SimulationResult => ({
      ...failed,
      operations,
      ok: operations < 3
    })
    const { options: small, runs } = shrink(options, failed, { run })
    expect(small.operations).toBe(3)
    expect(await shrink(options, failed, { run })).toMatchObject({ options: small, runs })
    expect(shrink(options, failed, { runsMax: 1 }).runs).toBe(1)
    expect(() => shrink(options, failed, { run: async tried => run(tried) }).runs).toThrow(/await/)
  })
})
