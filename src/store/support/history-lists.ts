/**
 * Names the lists that hold the records of a group's history (`../../groups/history/README.md`). The garbage
 * collector of files needs the names too, and must not load the history.
 */

/** The orders in which the records of a list are stored. */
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

/** For each peer, the collections for which this page has called `keep`, by their names. */
export const recordOpeners: WeakMap<object, Map<string, OpenRecord>> = new WeakMap()
