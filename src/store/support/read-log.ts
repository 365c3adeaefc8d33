/**
 * Records what a peer reads while a function of the app runs.
 *
 * A group deletes the files that no entry refers to. It learns the references from the app's
 * function `needed`. If that function has not read a list, or could not decrypt an entry, its
 * answer lacks those references, and their files would be deleted wrongly. So the garbage
 * collection logs what the function reads. The log tells it which lists the answer covers, and
 * whether the answer is too incomplete to delete files by.
 */

/** What a peer has read since the log was opened. */
export interface ReadLog {
  /** The keys of `get`, which a collection's `get` calls too. */
  readonly keys: Uint8Array[]
  /** The lists of `range`, which a collection's `entries` calls too. */
  readonly lists: Uint8Array[]
  /**
   * The values that have lost a conflict in the entries that were read. They may refer to files
   * too.
   */
  readonly losers: unknown[]
  /** True if an `encrypted` entry could not be read, such as for a missing key. */
  hasUnreadable: boolean
}

/** The open log of each peer that has one. */
export const readLogs: WeakMap<object, ReadLog> = new WeakMap()

export const emptyReadLog = (): ReadLog => ({
  keys: [],
  lists: [],
  losers: [],
  hasUnreadable: false
})

/**
 * Runs `read`, and resolves to its result with all that the peer has read meanwhile. Calls for one
 * peer must not overlap.
 */
export async function withReadLog<Result>(
  peer: object,
  read: () => Promise<Result>
): Promise<{ readonly result: Result; readonly log: ReadLog }> {
  const log = emptyReadLog()
  readLogs.set(peer, log)
  return { result: await read().finally(() => readLogs.delete(peer)), log }
}
