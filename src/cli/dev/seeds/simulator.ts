/**
 * What `runner.ts` must know about the simulations that it starts. `dynamesh simulate` gives it the
 * simulation of a ring. In a clone, `npm run simulate` also gives it the *stories* of
 * `test/stories/`, which are further scenarios, such as those of devices and groups.
 */
import type { SimulationOptions } from '../../../simulation/run/simulation-api.ts'

/** The options of one run, with the kinds of faults of any simulator. */
export type RunOptions = SimulationOptions<string>

export interface Simulator {
  /** The module that each thread runs. It calls `serveJobs` of `jobs.ts`. */
  readonly workerFile: URL
  /** The names of the switches that choose a story. `--devices` becomes `{ devices: true }`. */
  readonly switches: readonly string[]
  /** The kinds that `--faults` takes. */
  readonly faultKinds: readonly string[]
  /** Words that `--faults` takes for several kinds at once. */
  readonly faultSets: ReadonlyMap<string, readonly string[]>
  /** The words before the flags of a replay command, such as `npx dynamesh simulate`. */
  readonly command: string
}
