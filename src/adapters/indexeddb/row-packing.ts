/**
 * Packs many small rows into one IndexedDB record. `packed-rows.ts` has the format and the decoder.
 * The encoder has a file of its own, so that a web page, which only reads until its engine has
 * loaded, can load the decoder alone.
 *
 * A `PackedRow` is a pair of the key as a string (`text`) and the stored bytes (`row`). In the
 * write-ahead log, `row` may be `undefined`, which says that the key's earlier row no longer
 * counts.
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

/**
 * Encodes one record: a header with all keys and lengths, and then the bytes of the rows. A row's
 * length is stored in 12 bits, so each row must be shorter than 4 KiB. In an entry of the log,
 * `total` is the size of the whole storage after that entry.
 */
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
