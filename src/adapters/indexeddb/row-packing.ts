/**
 * Packs many small rows into one IndexedDB record. `packed-rows.ts` has the format and the decoder.
 * The encoder is separate, because a web page only reads until its engine has loaded.
 */
import {
  checksumOf,
  HEAD_END_AT,
  KEYS_AT,
  LENGTHS_BYTES,
  ROW_BITS,
  TOTAL_AT,
  type Packed,
  type PackedRow
} from './packed-rows.ts'

/** Bytes that a row takes in a record. */
export function packedBytes([text, row]: PackedRow): number {
  return LENGTHS_BYTES + text.length + (row?.length ?? 0)
}

/** Rows must be shorter than 4 KiB. */
export function pack({ rows, total }: Packed): Uint8Array {
  const headEnd = rows.reduce((sum, [text]) => sum + LENGTHS_BYTES + text.length, KEYS_AT)
  const bytes = new Uint8Array(rows.reduce((sum, row) => sum + packedBytes(row), KEYS_AT))
  const view = new DataView(bytes.buffer)
  let keyAt = KEYS_AT
  let rowAt = headEnd
  for (const [text, row] of rows) {
    view.setUint32(keyAt, (text.length << ROW_BITS) | (row?.length ?? 0))
    keyAt += LENGTHS_BYTES
    for (let index = 0; index < text.length; index++) bytes[keyAt++] = text.charCodeAt(index)
    if (row === undefined) continue
    bytes.set(row, rowAt)
    rowAt += row.length
  }
  view.setUint32(HEAD_END_AT, headEnd)
  view.setFloat64(TOTAL_AT, total)
  view.setInt32(0, checksumOf(bytes, headEnd))
  return bytes
}

/** Cuts rows into records of about equal size. One may exceed `bytesMax` by its last row. */
export function split(
  rows: readonly PackedRow[],
  bytesMax: number
): readonly (readonly PackedRow[])[] {
  const all = rows.reduce((sum, row) => sum + packedBytes(row), 0)
  const share = all / Math.ceil(all / bytesMax)
  const records: PackedRow[][] = []
  let bytes = Number.POSITIVE_INFINITY
  for (const row of rows) {
    if (bytes >= share) {
      records.push([])
      bytes = 0
    }
    records.at(-1)?.push(row)
    bytes += packedBytes(row)
  }
  return records
}
