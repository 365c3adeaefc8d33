/**
 * Names the lists that hold a group's history. Each change of an entry leaves a signed *history
 * record* there, which is what "record" means in this file (`../../groups/history/README.md`). The
 * garbage collection of files must search those lists too, for the photos of deleted entries. This
 * file is what the two share, so that a page with files need not load the history.
 */

/**
 * A record is stored in one list for each way to query it: by its entry, by time, and, for a
 * delete, in the *bin*, the list of deleted entries.
 */
export type RecordOrder = 'entry' | 'time' | 'bin'

/** The prefix `dynamesh.` marks the library's own lists, whose items are no user's unsent edits. */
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
