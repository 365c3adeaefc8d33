/**
 * The time, randomness and sizes that the sync of a Yjs document depends on. Tests inject their
 * own, so that a seed decides a run, and so that even a short run reaches a compaction.
 *
 * A document's edits are stored as the *items* of a list, its *log*. A *record* is one update in
 * that log, which takes several items if it is large. A *compaction* merges many records into one.
 */

export interface DocEnvironment {
  /** Calls `act` after a delay. Returns a function that cancels it. */
  schedule(delayMs: number, act: () => void): () => void
  randomBytes(count: number): Uint8Array
  /** The size of one item of the log. A larger update is cut into parts. */
  readonly partBytesMax: number
  /**
   * Each update is saved at once, by merging it into the log's latest item. While the device is
   * online, an item takes at most this many saves, and then a new item begins.
   */
  readonly savesPerItem: number
  /** A compaction is due when it would replace this many records. */
  readonly recordsPerCompaction: number
}

export const realEnvironment: DocEnvironment = {
  schedule: (delayMs, act) => {
    const timer = setTimeout(act, delayMs)
    return () => clearTimeout(timer)
  },
  randomBytes: count => crypto.getRandomValues(new Uint8Array(count)),
  partBytesMax: 512 * 1024,
  savesPerItem: 16,
  recordsPerCompaction: 100
}
