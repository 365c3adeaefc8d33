/**
 * Runs the simulator once for each random seed of a range, on all threads of a pool. It stops early
 * when the time is up, or when enough runs have failed.
 */
import { addTotals, noTotals, type SimulationTotals } from '../../../simulation/run/totals.ts'
import type { ReportedRun } from './jobs.ts'
import type { RunOptions } from './simulator.ts'
import type { WorkerPool } from './worker-pool.ts'

export interface SeedRange {
  readonly first: number
  /** The last seed, which may be `Infinity`. */
  readonly last: number
}

export interface SeedRangeOptions {
  readonly pool: WorkerPool
  readonly range: SeedRange
  /** What all runs have in common. */
  readonly common: Omit<RunOptions, 'seed'>
  /** No further seed is begun after this time of `performance.now()`. */
  readonly untilMs: number
  /** Failures after which no further seed is begun. */
  readonly failuresMax: number
  readonly signal: AbortSignal
  /** Called after every few seeds. */
  progress(soFar: SeedRangeResult): void
}

export interface SeedRangeResult {
  readonly totals: SimulationTotals
  readonly failures: readonly ReportedRun[]
  /** Runs that kept a trace. */
  readonly traced: readonly ReportedRun[]
}

/** The number of seeds in one job. It is small, so that all threads end at about the same time. */
const seedsPerJob = 5

export async function runSeeds(options: SeedRangeOptions): Promise<SeedRangeResult> {
  const { pool, range, common, untilMs, failuresMax, signal } = options
  let totals = noTotals
  const failures: ReportedRun[] = []
  const traced: ReportedRun[] = []
  let next = range.first
  const shouldContinue = (): boolean =>
    next <= range.last &&
    failures.length < failuresMax &&
    performance.now() < untilMs &&
    !signal.aborted
  const loop = async (): Promise<void> => {
    while (shouldContinue()) {
      const first = next
      next = Math.min(first + seedsPerJob, range.last + 1)
      const runs = Array.from({ length: next - first }, (_, index) => ({
        ...common,
        seed: first + index
      }))
      const result = await pool.run({ type: 'run', runs })
      totals = addTotals(totals, result.totals)
      failures.push(...result.reported.filter(run => !run.result.ok))
      traced.push(...result.reported.filter(run => run.options.trace === true))
      options.progress({ totals, failures, traced })
    }
  }
  await Promise.all(Array.from({ length: pool.size }, loop))
  return {
    totals,
    failures: failures.sort((a, b) => Number(a.options.seed) - Number(b.options.seed)),
    traced
  }
}
