/**
 * Lets the changes of a busy app wait for each other, so that their lines share a commit. The
 * changes of a quiet app do not wait.
 */

/** An app is busy once it is a second ahead of 20 changes a second. */
const busy = { changeMs: 50, aheadMs: 1000 } as const
const turnEveryMs = 250

export class Gathering {
  #calmMs = -Infinity

  /** Counts a change, and returns the time from which it may be worked on. */
  dueMsOf(nowMs: number): number {
    const aheadMs = Math.max(this.#calmMs - nowMs, 0) + busy.changeMs
    this.#calmMs = nowMs + Math.min(aheadMs, 2 * busy.aheadMs)
    return aheadMs > busy.aheadMs ? Math.ceil(nowMs / turnEveryMs) * turnEveryMs : nowMs
  }
}
