/** Reads the history of an entry, in a page or a back end. */
import { StoreError } from '../../dynamo/core/errors.ts'
import { rangeLimitMax } from '../../dynamo/core/limits.ts'
import type { CollectionReads, Entry } from '../../store/api/collections.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { Live } from '../../store/support/live.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import { following } from '../runtime/work.ts'
import {
  boundsOf,
  isDuplicate,
  historyRecordsOf,
  nearbyRecords,
  type HistoryRecord
} from './stored.ts'
import type { HistoryLine, HistoryState, ReadHistoryOptions } from '../model/history-types.ts'

/** What `historyOf` returns. */
export interface EntryHistory<Value = unknown> {
  /**
   * Reads the history records, newest first.
   *
   * @example const [newest] = await historyOf(items, 'milk').lines()
   */
  lines(): Promise<readonly HistoryLine<Value>[]>
  /**
   * Returns a live value of the records.
   *
   * @example historyOf(items, 'milk').live().subscribe(({ lines }) => render(lines))
   */
  live(): Live<HistoryState<Value>>
}

/**
 * Returns the history of an entry, even if the entry is deleted. Its collection needs the option
 * `history` in the model. It gives the newest 100 records, and takes `{ limit }` for more. Throws
 * `ERR_OPTIONS`.
 *
 * A write that changes nothing has no record. A write that settles a conflict by keeping the shown
 * value does have one. Its `before` is the value that had lost the conflict. So does an edit that
 * arrives after a later one, and becomes a conflict. Its `after` is that losing value.
 *
 * Typing is combined into one record. If Ben types "Gas smell" into a field, his record ends when
 * he pauses for five seconds, or when anything else changes in the entry. A write counts as typing
 * if it inserts or deletes text at one place, so a replaced value always gets a record of its own.
 *
 * If Ada and Ben edit one entry in the same moment on two servers, both records have the same
 * `before`.
 *
 * A history has a quota of its own. A backup includes it, but an undo or an export does not.
 *
 * The more collections a user may read, the fewer teams she can be in, because her ticket has room
 * for only so many permissions. A history that she may read counts as one more collection.
 *
 * Keep the option `history` in the model for as long as there are records. Without the option, the
 * records of a deleted team stay until they expire.
 *
 * @example const ofMilk = historyOf(items, 'milk', { limit: 20 })
 */
export function historyOf<Value>(
  collection: CollectionReads<Value>,
  id: string,
  options?: ReadHistoryOptions
): EntryHistory<Value> {
  if (!('peer' in Object(collection)) || typeof id !== 'string')
    throw new StoreError('ERR_OPTIONS', 'A history needs a collection, and the id of an entry.')
  const reader = new OptionReader('history options', options, ['limit'])
  const limit = reader.integer('limit', 100, 1, rangeLimitMax)
  reader.finish()
  const stored = historyRecordsOf(collection.peer as Peer, collection.list)
  // A few more records than `limit` are read, because `withoutDuplicates` compares each record with
  // the older ones next to it.
  const range = {
    ...boundsOf(collection.list, id),
    reverse: true,
    limit: Math.min(limit + nearbyRecords, rangeLimitMax)
  }
  const linesIn = (records: readonly Entry<HistoryRecord>[]): readonly HistoryLine<Value>[] =>
    withoutDuplicates(records)
      .slice(0, limit)
      .map(lineOf<Value>)
  return {
    lines: async () => linesIn((await stored.entries(range)).entries),
    live: () => {
      const listed = stored.live(range)
      const states = new WeakMap<object, HistoryState<Value>>()
      return following([listed], () => {
        const now = listed.snapshot()
        const { entries, isKnown, error } = now
        const state = states.get(now) ?? { lines: linesIn(entries), isKnown, error }
        states.set(now, state)
        return state
      })
    }
  }
}

/**
 * Two servers may each have recorded the same write, if its device got no answer from the first.
 * This keeps the older of two such records. `records` has the newest first.
 */
function withoutDuplicates(
  records: readonly Entry<HistoryRecord>[]
): readonly Entry<HistoryRecord>[] {
  return records.filter(({ value }, index) => {
    const older = records.slice(index + 1, index + 1 + nearbyRecords)
    return !older.some(other => isDuplicate(value, other.value))
  })
}

function lineOf<Value>({ id, value }: Entry<HistoryRecord>): HistoryLine<Value> {
  const { entry: _entry, last: _last, source: _source, ...line } = value
  return { id, ...line } as HistoryLine<Value>
}
