/**
 * An *entry* is the unit of data in a *mailbox*, the encrypted log of a group's data at a relay. It
 * has all that a member knows of one key: the key's record, merged with its *graves*. A grave is
 * the small record that remains of a tombstone after garbage collection.
 *
 * Because the graves are merged in, members upload less. Say that a key was deleted, and Ada has
 * collected its tombstone while Ben still has it. Her grave and his tombstone give the same entry,
 * so neither finds a difference from the mailbox, and neither uploads anything.
 *
 * A grave does not know its key, only the key's position on the ring. So that position, the
 * *place*, is what identifies an entry.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { position } from '../../../dynamo/core/ring/position.ts'
import { recordHashBytes } from '../../../dynamo/core/versions/record-hash.ts'
import { encodeRecord } from '../../../dynamo/core/versions/record-writing.ts'
import type { WholeRecord } from '../../../dynamo/core/versions/record.ts'
import { decodeEntryFields, entryCodec } from './entry-fields.ts'

export interface Entry {
  /** The key's position on the ring, as a string (`toMapKey`). */
  readonly place: string
  /** `undefined` where only graves are left. */
  readonly key: Uint8Array | undefined
  readonly record: WholeRecord
  /** The record's hash, as a string (`toMapKey`). */
  readonly hash: string
  /** The whole entry as bytes, from which `decodeEntry` makes it again. */
  readonly encoded: Uint8Array
}

export function entryOf(
  place: Uint8Array,
  key: Uint8Array | undefined,
  record: WholeRecord,
  encoded: Uint8Array = entryCodec.encode({
    key,
    place: key ? undefined : place,
    record: encodeRecord(record)
  })
): Entry {
  return { place: toMapKey(place), key, record, hash: toMapKey(recordHashBytes(record)), encoded }
}

/** `undefined` for malformed bytes. */
export function decodeEntry(encoded: Uint8Array): Entry | undefined {
  const fields = decodeEntryFields(encoded)
  if (fields === undefined) return undefined
  const place = fields.key === undefined ? fields.place : position(fields.key)
  // The key is copied, because a view of the bytes would keep the whole segment in memory.
  return entryOf(place, fields.key?.slice(), fields.record, encoded)
}
