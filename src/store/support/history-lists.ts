/**
 * Names the lists that hold a group's history. Each change of an entry leaves a signed *history
 * record* there, which is what "record" means in this file (`../../groups/history/README.md`).
 *
 * The history writes those lists. The garbage collection of files searches them, because a record
 * may refer to the photo of a deleted entry, which must then be kept. The history and the garbage
 * collection both get the names from this small file, so that a page with files need not load the
 * code of the history. So does a mailbox, which keeps records apart (`../mailbox/README.md`).
 */
import { partsOf } from '../../dynamo/core/ring/two-part-key.ts'

const listStart = 'dynamesh.history.'

/**
 * A record is stored by its `'entry'`, with each further `'part'` of a large one. The manifests that
 * sign the records are stored by `'time'`, and those with a delete also in the `'bin'`. In format 1,
 * a record itself is in the lists by entry, by time and in the bin.
 */
export type RecordOrder = 'entry' | 'part' | 'time' | 'bin'

/**
 * Returns the name of the list that has the records of `list` in this order. The prefix `dynamesh.`
 * marks it as the library's own, so its items do not count among a user's unsent edits.
 */
export function recordListOf(list: string, order: RecordOrder, format: 1 | 2 = 2): string {
  return `${listStart}${format}.${order}.${list}`
}

/** The name of the collection whose records a list has, or `undefined` for any other list. */
export function recordedCollectionOf(recordList: string): string | undefined {
  return /^dynamesh\.history\.\d+\.[a-z]+\.([^:]+)/.exec(recordList)?.[1]
}

export function isHistoryList(list: Uint8Array | undefined): boolean {
  for (let at = 0; at < listStart.length; at++)
    if (list?.[at] !== listStart.charCodeAt(at)) return false
  return true
}

export function isHistoryKey(key: Uint8Array | undefined): boolean {
  return key !== undefined && isHistoryList(partsOf(key)?.[0])
}

/** Decrypts a stored record, or returns `undefined` if it does not open. */
export type OpenRecord = (
  recordList: string,
  item: string,
  stored: Uint8Array
) => Uint8Array | undefined

/** What the other features of a group may know of a peer's history. */
export interface SharedHistory {
  /** How to decrypt the records of each collection whose history this page keeps, by its name. */
  readonly openers: Map<string, OpenRecord>
  /** It is absent for a peer that signs nothing, such as a copy of a group that is only read. */
  readonly signing?: {
    /** The collections that the page keeps a history of. */
    readonly keptNames: ReadonlySet<string>
    /** Makes the records of all tagged writes so far. */
    readonly flush: () => Promise<unknown>
  }
}

export const peerHistories: WeakMap<object, SharedHistory> = new WeakMap()
