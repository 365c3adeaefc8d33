/**
 * Many small rows as one IndexedDB record: a page, or an entry of the write-ahead log.
 *
 * The head has a checksum, its own length, the byte total of the storage, and for each row two lengths and the key. The rows follow. Each
 * has its own checksum (`row-checksum.ts`), so a flipped bit in a value costs that row alone.
 */
import { crc32c } from '../rows/row-checksum.ts'
import { keyText } from '../rows/key-text.ts'

/** The text of a key, and its row as stored. Only the log has keys without a row: those have none in a page any more. */
export type PackedRow = readonly [text: string, row: Uint8Array | undefined]

export interface Packed {
  readonly rows: readonly PackedRow[]
  /** Accounted bytes of the storage after a log entry; 0 in a page. */
  readonly total: number
}

const [HEAD_END_AT, TOTAL_AT, KEYS_AT] = [4, 8, 16]
/** The two lengths of a row share four bytes. These are the bits of the second. */
const ROW_BITS = 12
const LENGTHS_BYTES = 4

/** Bytes that a row takes in a record. */
export function packedBytes([text, row]: PackedRow): number {
  return LENGTHS_BYTES + text.length + (row?.length ?? 0)
}

/** Rows must be shorter than 4 KiB. */
export function pack({ rows, total }: Packed): Uint8Array {
  const headEnd = rows.reduce((sum, [text]) => sum + LENGTHS_BYTES + text.length, KEYS_AT)
  const bytes = new Uint8Array(rows.reduce((sum, row) => sum + packedBytes(row), KEYS_AT))
  const view = new DataView(bytes.buffer)
  let [keyAt, rowAt] = [KEYS_AT, headEnd]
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

/** The rows of a record as views of it, or `undefined` when its head is damaged. */
export function unpack(bytes: unknown): Packed | undefined {
  if (!(bytes instanceof Uint8Array) || bytes.length < KEYS_AT) return undefined
  const view = new DataView(bytes.buffer, bytes.byteOffset)
  const headEnd = view.getUint32(HEAD_END_AT)
  if (headEnd < KEYS_AT || headEnd > bytes.length || view.getInt32(0) !== checksumOf(bytes, headEnd)) return undefined
  const rows: PackedRow[] = []
  let [keyAt, rowAt] = [KEYS_AT, headEnd]
  while (keyAt + LENGTHS_BYTES <= headEnd) {
    const lengths = view.getUint32(keyAt)
    const [keyEnd, rowEnd] = [keyAt + LENGTHS_BYTES + (lengths >>> ROW_BITS), rowAt + (lengths % 2 ** ROW_BITS)]
    rows.push([keyText(bytes.subarray(keyAt + LENGTHS_BYTES, keyEnd)), rowEnd > rowAt ? bytes.subarray(rowAt, rowEnd) : undefined])
    keyAt = keyEnd
    rowAt = rowEnd
  }
  const total = view.getFloat64(TOTAL_AT)
  return keyAt === headEnd && rowAt === bytes.length && Number.isSafeInteger(total) ? { rows, total } : undefined
}

/** Cuts rows into records of about equal size. One may exceed `bytesMax` by its last row. */
export function split(rows: readonly PackedRow[], bytesMax: number): readonly (readonly PackedRow[])[] {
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

function checksumOf(bytes: Uint8Array, headEnd: number): number {
  return ~crc32c(bytes.subarray(HEAD_END_AT, headEnd), 0xffff_ffff)
}
