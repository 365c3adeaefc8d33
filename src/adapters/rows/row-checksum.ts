/**
 * A row as it lies on a disk: CRC-32C over key and value in four bytes, then the value.
 *
 * Disks, memory and file systems flip bits, and the databases underneath do not check for such
 * damage on every read. A CRC finds every single flipped bit and every burst of up to 32 bits, so a
 * damaged row is noticed and fetched again from another replica instead of being handed out. It is
 * no protection against somebody who changes a row on purpose. (CRC-32C: Castagnoli et al. 1993.)
 */
import { rawCrc } from '../../dynamo/core/bytes/crc32.ts'

export const CHECKSUM_BYTES = 4

/**
 * CRC-32C without its usual inversion of all bits at the start and at the end. The caller does
 * both, and so can continue one checksum over several byte strings, as `checksumOf` does.
 */
export const crc32c: (bytes: Uint8Array, initial: number) => number = rawCrc(0x82f63b78)

/** The value of a stored row as a view of it, or `undefined` when the row is damaged. */
export function decodeRow(key: Uint8Array, row: Uint8Array): Uint8Array | undefined {
  if (row.length < CHECKSUM_BYTES) return undefined
  const stored =
    (((row[0] as number) << 24) |
      ((row[1] as number) << 16) |
      ((row[2] as number) << 8) |
      (row[3] as number)) >>>
    0
  const value = row.subarray(CHECKSUM_BYTES)
  return stored === checksumOf(key, value) ? value : undefined
}

export function checksumOf(key: Uint8Array, value: Uint8Array): number {
  return ~crc32c(value, crc32c(key, ~0)) >>> 0
}
