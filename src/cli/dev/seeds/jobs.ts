/**
 * The jobs that `worker-pool.ts` gives to a thread of the simulator: to run some *seeds*, each of
 * which determines one simulated run, or to *shrink* a failing run to the fewest calls, peers and
 * faults that still fail.
 */
import { parentPort } from 'node:worker_threads'
import type { SimulationResult } from '../../../simulation/run/simulation-api.ts'
import {
  addTotals,
  noTotals,
  totalsOf,
  type SimulationTotals
} from '../../../simulation/run/totals.ts'
import { shrink, type Simulate } from '../../../simulation/shrink.ts'
import type { RunOptions } from './simulator.ts'

export type Job<Options = RunOptions> =
  | { readonly type: 'run'; readonly runs: readonly Options[] }
  | { readonly type: 'shrink'; readonly options: Options; readonly runsMax: number }

/** A run that the report shows in detail, and not only in its totals. */
export interface ReportedRun {
  readonly options: RunOptions
  readonly result: SimulationResult
}

export interface JobResult {
  readonly totals: SimulationTotals
  /** Runs that failed, and those that kept a trace. */
  readonly reported: readonly ReportedRun[]
}

/** Makes this thread answer each job of its pool, with runs of `simulate`. */
export function serveJobs<Options extends RunOptions>(simulate: Simulate<Options>): void {
  parentPort?.on('message', (job: Job<Options>) => {
    const work =
      job.type === 'run'
        ? runAll(simulate, job.runs)
        : shrinkOne(simulate, job.options, job.runsMax)
    void work.then(result => parentPort?.postMessage(result))
  })
}

async function runAll<Options extends RunOptions>(
  simulate: Simulate<Options>,
  runs: readonly Options[]
): Promise<JobResult> {
  let totals = noTotals
  const reported: ReportedRun[] = []
  for (const options of runs) {
    const result = await simulate(options)
    totals = addTotals(totals, totalsOf(result))
    if (!result.ok || options.trace === true) reported.push({ options, result })
  }
  return { totals, reported }
}

async function shrinkOne<Options extends RunOptions>(
  simulate: Simulate<Options>,
  options: Options,
  runsMax: number
): Promise<JobResult> {
  const shrunk = await shrink(options, await simulate(options), { run: simulate, runsMax })
  const small = shrunk.options
  return {
    totals: noTotals,
    reported: [{ options: small, result: await simulate({ ...small, trace: true }) }]
  }
}
