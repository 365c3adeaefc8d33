/**
 * Test-case minimisation. Makes a failing run small: fewer operations, fewer peers, fewer kinds of
 * faults, and then single faults taken out one by one, for as long as the run still fails. The
 * result is a local minimum.
 *
 * Taking out halves first, then quarters, and so on, is delta debugging (Zeller and Hildebrandt,
 * 2002).
 *
 * A run's faults are numbered, and its option `only`, the *selection*, names those that may happen.
 * The faults that hit single messages in the network, such as loss, are not in the schedule and
 * have no number. The selection names their whole kind instead. Each fault has its own random
 * generator, so leaving one out does not change what the others draw.
 */
import type { FaultSelection } from './run/run-profile.ts'
import type { SimulationOptions, SimulationResult } from './run/simulation-api.ts'

/**
 * The options of a run with any kinds of faults. A kind of simulation may add options of its own,
 * which shrinking keeps.
 */
type AnyOptions = SimulationOptions<string>

export type Simulate<Options> = (options: Options) => Promise<SimulationResult>

export interface ShrinkOptions<Options> {
  /** Runs to try at most. @default 400 */
  readonly runsMax?: number
  /** Makes one run. */
  readonly run: Simulate<Options>
}

export interface ShrunkRun<Options> {
  /** Options of a small run that fails. */
  readonly options: Options
  readonly result: SimulationResult
  /** Runs that were tried. */
  readonly runs: number
}

/** Reduces the failing run of `options`, which failed with `result`. */
export function shrink<Options extends AnyOptions>(
  options: Options,
  result: SimulationResult,
  how: ShrinkOptions<Options>
): Promise<ShrunkRun<Options>> {
  return new Shrinker(options, result, how).shrink()
}

class Shrinker<Options extends AnyOptions> {
  readonly #run: Simulate<Options>
  readonly #runsMax: number
  #options: Options
  #result: SimulationResult
  #runs = 0

  constructor(
    options: Options,
    result: SimulationResult,
    { run, runsMax = 400 }: ShrinkOptions<Options>
  ) {
    this.#options = options
    this.#result = result
    this.#run = run
    this.#runsMax = runsMax
  }

  async shrink(): Promise<ShrunkRun<Options>> {
    await this.#try({ only: this.#result.selection })
    for (let size = Number.POSITIVE_INFINITY; this.#size() < size && this.#runs < this.#runsMax;) {
      size = this.#size()
      await this.#fewerOperations()
      await this.#fewerPeers()
      await this.#fewerKinds()
      await this.#fewerFaults()
    }
    return { options: this.#options, result: this.#result, runs: this.#runs }
  }

  /**
   * The size of the run, which shrinking reduces. Peers count most, because each makes the trace
   * harder to follow.
   */
  #size(): number {
    return this.#operations() + this.#result.peers * 100 + this.#selection().length * 10
  }

  #operations(): number {
    return this.#options.operations ?? this.#result.operations
  }

  #selection(): FaultSelection {
    return this.#options.only ?? this.#result.selection
  }

  async #fewerOperations(): Promise<void> {
    for (let step = Math.ceil(this.#operations() / 2); step >= 1;) {
      const operations = this.#operations() - step
      const isLess = operations >= 0 && (await this.#try({ operations, only: this.#selection() }))
      if (!isLess) step = halved(step)
    }
  }

  async #fewerPeers(): Promise<void> {
    for (let peers = 1; peers < this.#result.peers; peers++)
      if (await this.#try({ peers, only: this.#selection() })) return
  }

  /** Tries to leave out a whole kind of fault at a time. */
  async #fewerKinds(): Promise<void> {
    const kindOf = new Map<FaultSelection[number], string>(
      this.#result.schedule.map(({ number, kind }) => [number, kind])
    )
    for (const kind of new Set(this.#selection().map(entry => kindOf.get(entry) ?? entry)))
      await this.#try({
        only: this.#selection().filter(entry => (kindOf.get(entry) ?? entry) !== kind)
      })
  }

  async #fewerFaults(): Promise<void> {
    for (let size = Math.ceil(this.#selection().length / 2); size >= 1; size = halved(size)) {
      for (let from = 0; from < this.#selection().length;) {
        const without = this.#selection().toSpliced(from, size)
        if (!(await this.#try({ only: without }))) from += size
      }
    }
  }

  /** Keeps the change if the run still fails with it. */
  async #try(change: Pick<AnyOptions, 'operations' | 'peers' | 'only'>): Promise<boolean> {
    if (this.#runs >= this.#runsMax) return false
    this.#runs += 1
    const options = { ...this.#options, ...change }
    const result = await this.#run(options)
    if (result.ok) return false
    // Leave out faults that never fired.
    const only = this.#selectionOf(options, result)
    this.#options = { ...options, only }
    this.#result = result
    return true
  }

  #selectionOf({ only }: Options, result: SimulationResult): FaultSelection {
    const happened = new Set(result.selection)
    return only === undefined ? result.selection : only.filter(entry => happened.has(entry))
  }
}

/** Halves a step, rounding up. After 1 comes 0, which ends the search. */
function halved(step: number): number {
  return step === 1 ? 0 : Math.ceil(step / 2)
}
