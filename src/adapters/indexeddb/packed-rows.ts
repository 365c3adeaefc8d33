/**
 * The format and the decoder of an IndexedDB record that packs many small rows. A *record* is here
 * one object that IndexedDB stores. It is either a *page* of sorted rows, or a *log entry*, which
 * has the rows of one commit in the write-ahead log (`stored-rows.ts`).
 *
 *     header: checksum (4) | the header's length (4) | `Packed.total` (8)
 *             for each row: the lengths of its key and of the row (4) | its key
 *     body:   the rows, in the same order
 *
 * The first checksum covers only the header. Each row has its own (`row-checksum.ts`), so a flipped
 * bit in a value costs that row alone.
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { crc32c } from '../rows/row-checksum.ts'

/**
 * A key as a string (`toMapKey`), and its row as stored. The row can be `undefined` only in a log
 * entry. That means that the key's row in a page, if there is one, no longer counts.
 */
export type PackedRow = readonly [text: string, row: Uint8Array | undefined]

export interface Packed {
  readonly rows: readonly PackedRow[]
  /**
   * In a log entry, the bytes of all keys and values that the storage has once this commit is
   * applied. In a page, 0.
   */
  readonly total: number
}

// Byte offsets in the header. The checksum is at 0.
export const HEAD_END_AT = 4
export const TOTAL_AT = 8
export const KEYS_AT = 16
/**
 * The lengths of a key and of its row share four bytes. The row's length has the lowest 12 bits.
 */
export const ROW_BITS = 12
export const LENGTHS_BYTES = 4

/** The rows of a record as views of it, or `undefined` when its header is damaged. */
export function unpack(bytes: unknown): Packed | undefined {
  if (!(bytes instanceof Uint8Array) || bytes.length < KEYS_AT) return undefined
  const view = new DataView(bytes.buffer, bytes.byteOffset)
  const headEnd = view.getUint32(HEAD_END_AT)
  if (
    headEnd < KEYS_AT ||
    headEnd > bytes.length ||
    view.getInt32(0) !== checksumOf(bytes, headEnd)
  )
    return undefined
  const rows: PackedRow[] = []
  let keyAt = KEYS_AT
  let rowAt = headEnd
  while (keyAt + LENGTHS_BYTES <= headEnd) {
    const lengths = view.getUint32(keyAt)
    const keyEnd = keyAt + LENGTHS_BYTES + (lengths >>> ROW_BITS)
    const rowEnd = rowAt + (lengths % 2 ** ROW_BITS)
    rows.push([
      toMapKey(bytes.subarray(keyAt + LENGTHS_BYTES, keyEnd)),
      rowEnd > rowAt ? bytes.subarray(rowAt, rowEnd) : undefined
    ])
    keyAt = keyEnd
    rowAt = rowEnd
  }
  const total = view.getFloat64(TOTAL_AT)
  return keyAt === headEnd && rowAt === bytes.length && Number.isSafeInteger(total)
    ? { rows, total }
    : undefined
}

export function checksumOf(bytes: Uint8Array, headEnd: number): number {
  return ~crc32c(bytes.subarray(HEAD_END_AT, headEnd), 0xffff_ffff)
}
