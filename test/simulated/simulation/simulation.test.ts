/**
 * Whole clusters under faults: each seed gives a different cluster, clients and faults. A few seeds
 * run here; `run.ts` beside this file runs hundreds on all cores, and every seed that ever failed.
 */
import { describe, expect, test } from 'vitest'
import { simulate } from '../../../src/simulation/simulate.ts'
import type {
  SimulationOptions,
  SimulationResult
} from '../../../src/simulation/run/simulation-api.ts'
import { inTurn } from '../../setup/in-turn.ts'
import { long, sampleOf } from '../../setup/sample.ts'

/** The number of seeds, and of client calls per seed. */
const seeds = 5
const operations = 150
const seedsPerTest = 5
const timeoutMs = 120_000

/** What went wrong, how to see it again, and the end of the trace. */
async function report(options: SimulationOptions, result: SimulationResult): Promise<string> {
  if (result.ok) return ''
  const { trace } = await simulate({ ...options, trace: true })
  return [
    `seed ${options.seed} failed`,
    ...result.problems,
    '',
    result.replay,
    '',
    ...trace.slice(-60)
  ].join('\n')
}

describe('under faults no acknowledged write is lost, no sibling is false, and everything converges', () => {
  const groups = Array.from(
    { length: seeds / seedsPerTest },
    (_, group) => 1 + group * seedsPerTest
  )

  test.each(groups)('seeds from %i', { ...long, timeout: timeoutMs }, async from => {
    for (let seed = from; seed < from + seedsPerTest; seed++)
      expect(await report({ seed, operations }, await simulate({ seed, operations }))).toBe('')
  })
})

describe('a run is decided by its seed', () => {
  test.each(sampleOf([1, 2, 3]))('the same seed gives the same trace: %i', async seed => {
    const once = await simulate({ seed, operations: 60, trace: true })
    const again = await simulate({ seed, operations: 60, trace: true })
    expect(once.trace.length).toBeGreaterThan(100)
    expect(again.trace).toEqual(once.trace)
    expect(again.fingerprint).toBe(once.fingerprint)
    expect(again.statistics).toEqual(once.statistics)
  })

  test('keeping a trace changes nothing', async () => {
    const { statistics } = await simulate({ seed: 4, operations: 60 })
    expect((await simulate({ seed: 4, operations: 60, trace: true })).statistics).toEqual(
      statistics
    )
  })

  test('another seed gives another trace', async () => {
    const fingerprints = await inTurn(
      [1, 2, 3, 4],
      async seed => (await simulate({ seed, operations: 30, trace: true })).fingerprint
    )
    expect(new Set(fingerprints).size).toBe(4)
  })
})
