/** Makes the history record of one change: who has changed which fields, from what to what. */
import { historyRecordBytesMax } from '../../dynamo/core/limits.ts'
import { differenceOf, typeOfChange } from '../../store/support/difference.ts'
import { authorSuffixOf, userOfId } from '../../store/support/own-id.ts'
import { anyJson } from '../actions/stored.ts'
import type { ChangeOrigin } from '../model/history-types.ts'
import { boundsOf, type HistoryRecord } from './stored.ts'

export interface RecordedChange extends ChangeOrigin {
  readonly list: string
  readonly id: string
  readonly changeId: string
  /** Sorts the changes of one entry. It begins with the time of a hybrid logical clock. */
  readonly sortKey: string
  /**
   * Names the device that made the change and the server that took it. The history may *coalesce* a
   * burst of changes, such as keystrokes, into one record, but only if all have the same source.
   */
  readonly source: string
  readonly before: unknown
  readonly after: unknown
}

export interface EncodedRecord {
  readonly record: HistoryRecord
  readonly bytes: Uint8Array
}

/**
 * Returns the id of a change's record. An entry's id may end in its author, as in `note~ada`. The
 * record's id then gets that suffix too, so that the record is erased with Ada's entries.
 */
export function recordIdOf({ list, id, sortKey }: RecordedChange): string {
  const author = userOfId(id)
  return boundsOf(list, id).from + sortKey + (author === undefined ? '' : authorSuffixOf(author))
}

/**
 * Builds the fullest record that can be stored. It tries these forms in turn:
 *
 * 1. With the values before and after the change. This is skipped if `keepsValues` is false, and
 *    fails if the values are too large or not JSON.
 * 2. Without the values, but with the names of the changed fields.
 * 3. Without those names too.
 */
export function recordOf(change: RecordedChange, keepsValues: boolean): EncodedRecord {
  const { id: entry, user, sentBy, via, name, at, source } = change
  const { fields, before, after } = differenceOf(change)
  const type = typeOfChange(change)
  // Later changes may be coalesced into this record, so it names the last one that it includes.
  const last = [change.sortKey, change.changeId] as const
  const metadata = { entry, type, user, sentBy, via, name, at, fields, last, source }
  const whole = keepsValues ? encoded({ ...metadata, before, after }) : undefined
  if (whole !== undefined) return whole
  const withoutValues = { ...metadata, lacksValues: true } as const
  const smallest = { ...withoutValues, fields: [] }
  return encoded(withoutValues) ?? { record: smallest, bytes: anyJson.encode(smallest) }
}

/**
 * Encodes a record. Returns `undefined` if it is too large or too deep, or if JSON cannot hold it.
 */
export function encoded(record: HistoryRecord): EncodedRecord | undefined {
  // `anyJson` refuses what is not plain JSON, such as a `Date` in a value of the app's own codec.
  // The record is then tried again after a round trip through `JSON.stringify`, which makes that a
  // text.
  const result =
    tryEncode(() => record) ?? tryEncode(() => JSON.parse(JSON.stringify(record)) as HistoryRecord)
  return result !== undefined && result.bytes.length <= historyRecordBytesMax ? result : undefined
}

function tryEncode(make: () => HistoryRecord): EncodedRecord | undefined {
  try {
    const record = make()
    return { record, bytes: anyJson.encode(record) }
  } catch {
    return undefined
  }
}
