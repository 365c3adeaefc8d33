/**
 * The encoding of an *entry*, the unit in which a mailbox stores one key with its record
 * (`entry.ts`). Unlike `entry.ts`, this file computes no hashes. So a page that opens a group for
 * the first time can decode and show the entries quickly, before its peer has loaded.
 */
import { Reader } from '../../../dynamo/core/bytes/codec.ts'
import { isStoreError } from '../../../dynamo/core/errors.ts'
import { frameBytesMax, keyBytesMax } from '../../../dynamo/core/limits.ts'
import { positionBytes } from '../../../dynamo/core/ring/position.ts'
import { readRecord } from '../../../dynamo/core/versions/record-codec.ts'
import { isWhole } from '../../../dynamo/core/versions/record-values.ts'
import type { WholeRecord } from '../../../dynamo/core/versions/record.ts'
import { bytes, needed, optionalBytes, rowCodec } from '../../../dynamo/protocol/wire/fields.ts'

/**
 * An entry has its key, or only the key's ring position (`place`) if nothing but *graves* is left.
 * A grave is the small record that stays when a tombstone is garbage-collected, and it does not
 * store its key.
 */
export type EntryFields =
  | { readonly key: Uint8Array; readonly record: WholeRecord }
  | { readonly key: undefined; readonly place: Uint8Array; readonly record: WholeRecord }

export const entryCodec = rowCodec('an entry of a mailbox', {
  key: optionalBytes(1, keyBytesMax),
  place: optionalBytes(2, positionBytes),
  record: needed(bytes(3, frameBytesMax))
})

/** `undefined` for malformed bytes. */
export function decodeEntryFields(encoded: Uint8Array): EntryFields | undefined {
  const fields = entryCodec.decode(encoded)
  const record = fields && wholeRecordIn(fields.record)
  if (fields === undefined || record === undefined) return undefined
  const { key, place } = fields
  if (key !== undefined) return key.length > 0 && place === undefined ? { key, record } : undefined
  const isGrave = record.siblings.every(({ value }) => value === undefined)
  return isGrave && place?.length === positionBytes ? { key, place, record } : undefined
}

/**
 * Decodes a record. Returns `undefined` unless it has siblings, and none of them lacks its value's
 * bytes (`isWhole`).
 */
function wholeRecordIn(encoded: Uint8Array): WholeRecord | undefined {
  try {
    const record = readRecord(new Reader(encoded))
    return isWhole(record) && record.siblings.length > 0 ? record : undefined
  } catch (error) {
    if (isStoreError(error)) return undefined
    throw error
  }
}
