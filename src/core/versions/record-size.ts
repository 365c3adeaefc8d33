/** How large the values of a record are. A page does not need this before its engine has loaded. */
import type { StoredRecord } from './record.ts'

/** Bytes of all values of a record. */
export function valueBytes(record: StoredRecord): number {
  let bytes = 0
  for (const { value } of record.siblings) bytes += value?.length ?? 0
  return bytes
}

/** Bytes of the values in memory. */
export function bytesAtHand({ siblings }: StoredRecord): number {
  return siblings.reduce(
    (bytes, { value }) => bytes + (value instanceof Uint8Array ? value.length : 0),
    0
  )
}
