/** Makes the bytes of a replica row. A page only reads such rows before the engine has loaded (`storage-layout.ts`). */
import { pooledCopy } from '../../core/bytes.ts'
import { Writer } from '../../core/codec.ts'
import { valueBytes } from '../../core/versions/record.ts'
import { recordBytesGuess, writeRecord } from '../../core/versions/record-writing.ts'
import type { LocalRow } from './storage-layout.ts'

export function encodeRow(row: LocalRow): Uint8Array {
  const out = valueBytes(row.record) > scratchBytesMax ? new Writer() : scratch
  out.reset()
  out.uint(1, row.epoch)
  out.uint(2, row.minted)
  const start = out.begin(3, recordBytesGuess(row.record))
  writeRecord(out, row.record)
  out.end(start)
  return pooledCopy(out.view())
}

/** Shared by all rows: they are encoded one at a time, and the result is copied. */
const scratch = new Writer()

/** Larger rows get a buffer of their own, so that the shared one stays small. */
const scratchBytesMax = 64 * 1024
