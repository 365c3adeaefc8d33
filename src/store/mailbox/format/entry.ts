/**
 * An *entry* of a mailbox is all that a member knows of one key: its record, merged with its graves.
 * So a tombstone and its grave are the same entry, and members that reap at different times upload
 * nothing for that. A grave does not know its key, so entries are named by their ring positions.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { keyBytesMax } from '../../../dynamo/core/limits.ts'
import { position, positionBytes } from '../../../dynamo/core/ring/position.ts'
import { recordHashBytes } from '../../../dynamo/core/versions/record-hash.ts'
import { isWhole } from '../../../dynamo/core/versions/record-values.ts'
import type { WholeRecord } from '../../../dynamo/core/versions/record.ts'
import { optionalBytes, rowCodec } from '../../../dynamo/protocol/wire/fields.ts'
import { parts } from '../../../dynamo/protocol/wire/messages.ts'

export interface Entry {
  /** The ring position, as a map key. */
  readonly place: string
  /** `undefined` where only graves are left. */
  readonly key: Uint8Array | undefined
  readonly record: WholeRecord
  /** The record's hash, as a map key. */
  readonly hash: string
  readonly encoded: Uint8Array
}

const entryCodec = rowCodec('an entry of a mailbox', {
  key: optionalBytes(1, keyBytesMax),
  /** Only without a key. */
  place: optionalBytes(2, positionBytes),
  record: parts.Grave.record
})

export function entryOf(
  place: Uint8Array,
  key: Uint8Array | undefined,
  record: WholeRecord,
  encoded: Uint8Array = entryCodec.encode({ key, place: key ? undefined : place, record })
): Entry {
  return { place: toMapKey(place), key, record, hash: toMapKey(recordHashBytes(record)), encoded }
}

/** `undefined` for malformed bytes. */
export function decodeEntry(encoded: Uint8Array): Entry | undefined {
  const fields = entryCodec.decode(encoded)
  if (fields === undefined) return undefined
  const { key, place, record } = fields
  if (!isWhole(record) || record.siblings.length === 0) return undefined
  // A view would keep the whole segment in memory.
  if (key !== undefined && key.length > 0 && place === undefined)
    return entryOf(position(key), key.slice(), record, encoded)
  const isGrave = key === undefined && record.siblings.every(({ value }) => value === undefined)
  return isGrave && place?.length === positionBytes
    ? entryOf(place, undefined, record, encoded)
    : undefined
}
