/**
 * The storage layout of an entry's history, its audit log. The history consists of *records*, which
 * are themselves entries of a separate collection. A record describes one change, or a *burst* of
 * keystrokes that were coalesced (`typing.ts`).
 *
 * Each change has a *sort key*, a text that begins with the change's hybrid time, and so orders the
 * changes of one entry.
 */
import type { Codec, CodecCollection } from '../../store/api/collections.ts'
import type { Peer } from '../../store/api/peer.ts'
import { json } from '../../store/peer/collections/json-codec.ts'
import { hashOf } from '../model/ids.ts'
import { historyOfName } from '../keys/history-names.ts'
import type { HistoryLine } from '../model/history-types.ts'

export interface HistoryRecord extends Omit<HistoryLine, 'id' | 'before' | 'after'> {
  /** The id of the entry, for an operator who looks at the list. */
  readonly entry: string
  readonly before?: unknown
  readonly after?: unknown
  /** The sort key and the id of the record's last change. */
  readonly last: readonly [sortKey: string, changeId: string]
  /**
   * Names the device that made the change and the server that took it. Only changes of one source
   * are coalesced.
   */
  readonly source: string
}

/**
 * Opens the list that holds the history records for the entries of `list`. There is one such list
 * for each collection and first scope, which is a team or a user. So `tasks.in('home')` and
 * `tasks.in('home').in('garden')` share one.
 *
 * Further scopes are left out of the list's name because a page chooses their names. With very long
 * ones, the key of a record could exceed the size limit of keys.
 */
export function historyRecordsOf(peer: Peer, list: string): CodecCollection<HistoryRecord> {
  // The collection's name, and its first scope if that has up to 64 characters. `\:` is a colon
  // within the scope's name.
  const [, name = '', scope] = /^([^:/]*)(?::((?:\\:|[^:/\\]){1,64})(?=[:/]|$))?/u.exec(list) ?? []
  const all = peer.collection<HistoryRecord>(historyOfName(name), {
    codec: json<unknown>() as Codec<HistoryRecord>,
    // Of concurrent versions of one record, the one with the latest change wins. `checkMerge` is a
    // development check that the order of the versions does not matter to the result.
    merge: records => records.reduce((one, other) => (other.last[0] > one.last[0] ? other : one)),
    checkMerge: false
  })
  return scope === undefined ? all : all.in(scope.replaceAll('\\:', ':'))
}

/**
 * Returns the range of ids in which the records of the entry `id` lie. Each of their ids begins
 * with a hash of `list` and `id`, a colon, and the sort key of the record's first change. The range
 * ends at `;`, which is the character after the colon.
 */
export function boundsOf(list: string, id: string): { readonly from: string; readonly to: string } {
  const hash = hashOf(JSON.stringify([list, id]))
  return { from: `${hash}:`, to: `${hash};` }
}

/**
 * How many neighbouring records are searched for one that belongs to a given record, such as its
 * duplicate. The two need not be adjacent, because other servers may have recorded changes of the
 * same entry in between.
 */
export const nearbyRecords = 4

/**
 * True if two servers have each recorded the same write, which happens if its device got no answer
 * from the first.
 */
export function isDuplicate(one: HistoryRecord, other: HistoryRecord): boolean {
  return one.source !== other.source && one.last[1] === other.last[1]
}
