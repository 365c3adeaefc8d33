/**
 * Makes the bytes of a replica row, or of a row with a number. A page only reads such rows before
 * the engine has loaded (`storage-layout.ts`).
 */
import { Writer } from '../../core/codec.ts'
import { borrowWriter, finishBorrowed } from '../../core/scratch.ts'
import { recordBytesGuess, writeRecord } from '../../core/versions/record-writing.ts'
import type { LocalRow } from './storage-layout.ts'

export function encodeRow(row: LocalRow): Uint8Array {
  const out = borrowWriter()
  out.uint(1, row.epoch)
  out.uint(2, row.minted)
  const start = out.begin(3, recordBytesGuess(row.record))
  writeRecord(out, row.record)
  out.end(start)
  return finishBorrowed(out)
}

export function encodeNumber(value: number): Uint8Array {
  const out = new Writer(16)
  out.uint(1, value)
  return out.take(0)
}
