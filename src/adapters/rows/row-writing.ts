/**
 * Prefixes a value with its CRC-32C. `row-checksum.ts` has the format and verifies it. The encoder
 * is separate, because a web page only reads until its engine has loaded.
 */
import { CHECKSUM_BYTES, checksumOf } from './row-checksum.ts'

/** The stored form of `value` under `key`, in memory that `allocate` gives. */
export function encodeRow(
  key: Uint8Array,
  value: Uint8Array,
  allocate = (bytes: number): Uint8Array => new Uint8Array(bytes)
): Uint8Array {
  const row = allocate(CHECKSUM_BYTES + value.length)
  const checksum = checksumOf(key, value)
  row[0] = checksum >>> 24
  row[1] = checksum >>> 16
  row[2] = checksum >>> 8
  row[3] = checksum
  row.set(value, CHECKSUM_BYTES)
  return row
}

/** Length of the value in a stored row. */
export function valueBytesOf(row: Uint8Array): number {
  return Math.max(0, row.length - CHECKSUM_BYTES)
}
