/**
 * Names the lists that hold a group's history. Each change of an entry leaves a signed *history
 * record* there, which is what "record" means in this file (`../../groups/history/README.md`).
 *
 * The history writes those lists. The garbage collection of files searches them, because a record
 * may refer to the photo of a deleted entry, which must then be kept. The history and the garbage
 * collection both get the names from this small file, so that a page with files need not load the
 * code of the history.
 */

/**
 * A record is stored in one list for each way to query it: by its entry, by time, and, for a
 * delete, in the *bin*, the list of deleted entries.
 */
export type RecordOrder = 'entry' | 'time' | 'bin'

/**
 * Returns the name of the list that has the records of `list` in this order. The prefix `dynamesh.`
 * marks it as the library's own, so its items do not count among a user's unsent edits.
 */
export function recordListOf(list: string, order: RecordOrder): string {
  return `dynamesh.history.1.${order}.${list}`
}

/** The name of the collection whose records a list has, or `undefined` for any other list. */
export function recordedCollectionOf(recordList: string): string | undefined {
  return /^dynamesh\.history\.\d+\.[a-z]+\.([^:]+)/.exec(recordList)?.[1]
}

/** Decrypts a stored record, or returns `undefined` if it does not open. */
export type OpenRecord = (
  recordList: string,
  item: string,
  stored: Uint8Array
) => Uint8Array | undefined

/** For each peer, how to decrypt the records of each collection whose history this page keeps. */
export const recordOpeners: WeakMap<object, Map<string, OpenRecord>> = new WeakMap()
