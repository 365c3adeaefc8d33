/**
 * The stored format of the lists' change logs (`list-logs.ts`). All keys begin with the letter `l`:
 *
 * - `l`, 0: the period in which this peer has logged without interruption.
 * - `l`, 1, the prefix of a list: the metadata of that list's log, its *head*.
 * - `l`, the prefix of a list, a number: one change of an item. A list's prefix begins with 0xff.
 *
 * Any of these rows may be lost. A reader then gets the whole list again, and misses no change.
 */
import { concatBytes } from '../../core/bytes/bytes.ts'
import { keyBytesMax } from '../../core/limits.ts'
import type { BatchOperation, ScannedRow } from '../machine/effect.ts'
import { prefixes } from '../machine/storage-layout.ts'
import { bytes, needed, rowCodec, uint, type ValuesOf } from '../wire/fields.ts'
import { hashModulus } from './list-sums.ts'

const numberBytes = 8

/** The key of the row with the period of uninterrupted logging. */
export const unbrokenKey: Uint8Array = concatBytes(prefixes.log, Uint8Array.of(0))
export const headsPrefix: Uint8Array = concatBytes(prefixes.log, Uint8Array.of(1))

/** The fields of the three kinds of rows. All times are cluster times. */
const fields = {
  unbroken: { sinceMs: uint(1), untilMs: uint(2) },
  head: {
    /**
     * The log has the list's changes from this time on. It is when logging began, or else the time
     * up to which old changes have been deleted.
     */
    sinceMs: uint(1),
    /** When a reader last asked for the list, roughly. */
    followedMs: uint(2),
    /** About how many items the list has. */
    items: uint(3)
  },
  change: {
    /**
     * The key without the list's prefix. It is empty when a tombstone is garbage-collected, which
     * changes the list's hash but is not sent to readers.
     */
    item: bytes(1, keyBytesMax),
    atMs: needed(uint(2)),
    /** What the change added to the list's additive state hash (`list-sums.ts`). */
    added: uint(3, hashModulus - 1)
  }
}

export type RowCodec<Row> = {
  encode(row: Row): Uint8Array
  decode(stored: Uint8Array | undefined): Row | undefined
}
export type LogHead = ValuesOf<typeof fields.head>
export type Change = ValuesOf<typeof fields.change> & { readonly number: number }

export const unbrokenCodec: RowCodec<ValuesOf<typeof fields.unbroken>> = rowCodec(
  'the age of the logs',
  fields.unbroken
)
export const headCodec: RowCodec<LogHead> = rowCodec('the head of a log', fields.head)
const changeCodec = rowCodec('a change of a list', fields.change)

export function headKey(prefix: Uint8Array): Uint8Array {
  return concatBytes(headsPrefix, prefix)
}

/** What the keys of a list's changes begin with. */
export function changesPrefix(prefix: Uint8Array): Uint8Array {
  return concatBytes(prefixes.log, prefix)
}

export function changeKey(prefix: Uint8Array, number: number): Uint8Array {
  const key = concatBytes(prefixes.log, prefix, new Uint8Array(numberBytes))
  // The number is written in big-endian order, so that the keys sort by it.
  for (let at = key.length - 1, rest = number; rest > 0; at--, rest = Math.floor(rest / 256))
    key[at] = rest % 256
  return key
}

export function changeRow(prefix: Uint8Array, change: Change): BatchOperation {
  return { type: 'put', key: changeKey(prefix, change.number), value: changeCodec.encode(change) }
}

/**
 * Decodes a change. The log finds the list's earlier hashes by subtracting each change's `added`
 * from the present hash. An unreadable row counts as having added nothing, so the hashes before it
 * come out wrong. They match no reader's cursor, and such a reader gets the whole list again. The
 * unreadable row gets the latest possible time, so it never counts as too old to keep.
 */
export function changeOf({ key, value }: ScannedRow): Change {
  const number = key.subarray(-numberBytes).reduce((sum, byte) => sum * 256 + byte, 0)
  return {
    number,
    ...(changeCodec.decode(value) ?? {
      item: new Uint8Array(0),
      atMs: Number.MAX_SAFE_INTEGER,
      added: 0
    })
  }
}
