/**
 * An index of deleted keys, ordered by time. It has one small row for each, so that garbage
 * collection (`anti-entropy/tombstone-reaper.ts`) finds old tombstones without reading records.
 * Values with an expiry have rows of the same form, under another prefix.
 *
 * A row's key is a prefix byte, the time and the record's key. The row is written and deleted in
 * one batch with the record, and exists while the record has only tombstones.
 *
 * The time is the cluster time of the delete. A peer that is cut off does not know that time, so
 * its delete is *undated*: the time is 0, and the row sorts first. The reaper notes in that row's
 * value when it first saw the row, and counts the delete's age from then.
 */
import { concatBytes } from '../../core/bytes/bytes.ts'
import { isDeleted, type StoredRecord } from '../../core/versions/record.ts'
import { recordExpiryMs } from '../../core/versions/record-expiry.ts'
import type { BatchOperation, ScannedRow } from '../machine/effect.ts'
import {
  decodeRow,
  encodeNumber,
  keyOfRow,
  prefixes,
  type LocalRow,
  expiryMark
} from '../machine/storage-layout.ts'

const TIME_BYTES = 8
const HEADER_BYTES = 1 + TIME_BYTES
/** The value of a new row. For an undated delete it means that the ageing has not begun. */
const PLACEHOLDER_VALUE = encodeNumber(0)

/**
 * The cluster time of a record's newest tombstone. It is 0 if any of its tombstones is undated, and
 * `undefined` while the record holds a value.
 */
export function deletedAtMs(record: StoredRecord): number | undefined {
  if (!isDeleted(record)) return undefined
  const times = record.siblings.map(({ clusterMs }) => clusterMs)
  return times.includes(0) ? 0 : Math.max(...times)
}

/** Makes the key of an index row. With `prefixes.expiry`, it is the row of a value that expires. */
export function tombstoneKey(
  atMs: number,
  key: Uint8Array,
  prefix: Uint8Array = prefixes.tombstone
): Uint8Array {
  const time = new Uint8Array(TIME_BYTES)
  new DataView(time.buffer).setBigUint64(0, BigInt(atMs))
  return concatBytes(prefix, time, key)
}

/** Returns the write that notes `sinceMs`, from when its age counts, in an undated delete's row. */
export function countedFrom(storageKey: Uint8Array, sinceMs: number): BatchOperation {
  return { type: 'put', key: storageKey, value: encodeNumber(sinceMs) }
}

/** `atMs` is 0 for an undated delete. */
export interface Tombstone {
  readonly atMs: number
  readonly key: Uint8Array
}

/** `undefined` for a malformed key. */
export function parseTombstoneKey(storageKey: Uint8Array): Tombstone | undefined {
  if (storageKey.length <= HEADER_BYTES) return undefined
  const view = new DataView(storageKey.buffer, storageKey.byteOffset)
  const atMs = Number(view.getBigUint64(1))
  return Number.isSafeInteger(atMs) ? { atMs, key: storageKey.subarray(HEADER_BYTES) } : undefined
}

/** Changes of tombstone and expiry rows, to be written in one batch with the record. */
export function tombstoneOperations(
  key: Uint8Array,
  before: LocalRow | undefined,
  after: LocalRow | undefined
): readonly BatchOperation[] {
  const oldDeletedMs = before === undefined ? undefined : deletedAtMs(before.record)
  const newDeletedMs = after === undefined ? undefined : deletedAtMs(after.record)
  const operations: BatchOperation[] = []
  const oldExpiryMs = recordExpiryMs(before?.record)
  const newExpiryMs = recordExpiryMs(after?.record)
  if (oldExpiryMs !== undefined && oldExpiryMs !== newExpiryMs)
    operations.push({ type: 'delete', key: tombstoneKey(oldExpiryMs, key, prefixes.expiry) })
  if (newExpiryMs !== undefined)
    // `expiryMark` is a flag row, which tells the next start that some values may expire.
    operations.push(expiryMark, {
      type: 'put',
      key: tombstoneKey(newExpiryMs, key, prefixes.expiry),
      value: PLACEHOLDER_VALUE
    })
  // The row stays if its time is the same. The exception is an undated delete whose record has
  // changed: its row is written again, so that it ages from zero.
  if (oldDeletedMs === newDeletedMs && (newDeletedMs !== 0 || before?.record === after?.record))
    return operations
  if (oldDeletedMs !== undefined && oldDeletedMs !== newDeletedMs)
    operations.push({ type: 'delete', key: tombstoneKey(oldDeletedMs, key) })
  if (newDeletedMs !== undefined)
    operations.push({ type: 'put', key: tombstoneKey(newDeletedMs, key), value: PLACEHOLDER_VALUE })
  return operations
}

/**
 * The tombstone row that a replica row found in storage should have, if any. Throws like
 * `decodeRow`.
 */
export function tombstoneRowsOf(row: ScannedRow): readonly BatchOperation[] {
  return tombstoneOperations(keyOfRow(row.key), undefined, decodeRow(row.value))
}
