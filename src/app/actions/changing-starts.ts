/**
 * Slows down the retries of a function that starts other jobs in each of its failing runs. Say that
 * a hook starts a mail to Ada with a random token, and its next step fails for a day. Each run has
 * a new input, so each would send her a mail, at the usual backoff of at most 30 seconds.
 *
 * No such start may be skipped or refused. A function that mails Ada, takes her off a list, fails,
 * and mails Ben in its next run makes the same calls. So only the backoff grows, and only while the
 * runs complete no new step. That is counted in memory, by each back end for itself.
 */
import { StoreError } from '../../dynamo/core/errors.ts'

const firstPauseMs = 60_000
const longestPauseMs = 3_600_000

/** What one run has done before its failure. */
export interface FailedRun {
  /** The ids of the jobs that it has started. */
  readonly starts: ReadonlySet<string>
  readonly hasCompletedNewStep: boolean
}

export class ChangingStarts {
  /** The starts of the last failed run that had any. */
  #earlier: ReadonlySet<string> = new Set()
  #changedRuns = 0
  #pauseMs = 0

  noteFailure(run: FailedRun, report: (error: unknown) => void): void {
    const { starts, hasCompletedNewStep } = run
    if (starts.size === 0) return
    // A run that gets further than the last one starts more jobs, and one that fails sooner starts
    // fewer. Neither has changed an input.
    const hasChanged = exceeds(starts, this.#earlier) && exceeds(this.#earlier, starts)
    // This is a copy, because a run that has timed out may still add to its set.
    this.#earlier = new Set(starts)
    if (!hasChanged || hasCompletedNewStep) return
    if (this.#changedRuns === 0) report(changedInputError())
    this.#pauseMs = Math.min(firstPauseMs * 2 ** this.#changedRuns, longestPauseMs)
    this.#changedRuns += 1
  }

  /** Returns the least pause before the next attempt, or 0. Each pause is returned once. */
  takePauseMs(): number {
    const pauseMs = this.#pauseMs
    this.#pauseMs = 0
    return pauseMs
  }
}

const exceeds = (ids: ReadonlySet<string>, others: ReadonlySet<string>): boolean =>
  [...ids].some(id => !others.has(id))

const changedInputError = (): StoreError =>
  new StoreError(
    'ERR_USAGE',
    'This function has failed again, and has given startJob another input or id than before, so a ' +
      'further job has started. Its retries now come up to an hour apart. Make a random value or a ' +
      'time inside a step, or in the job itself.'
  )
