/**
 * Records the log lengths when a database is closed. Without this, a log that was cut short later looks like one that a crash left.
 *
 * LevelDB never writes to a log again after it was closed, so an old note stays true and need not be removed. A missing or damaged note is
 * ignored.
 */
import { readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { decodeRow } from '../rows/row-checksum.ts'
import { encodeRow } from '../rows/row-writing.ts'
import { unlessMissing } from './filesystem-error.ts'

export const closingFile = 'CLOSED'
const KEY = Buffer.from(closingFile)

/** Acknowledged bytes by the name of the log. */
export type LogLengths = ReadonlyMap<string, number>

/** Leaves the note in the database at `path`. */
export async function writeClosingNote(path: string, lengths: LogLengths): Promise<void> {
  // A new file: a snapshot of hard links shares the old one.
  await rm(join(path, closingFile), { force: true })
  await writeFile(join(path, closingFile), encodeClosingNote(lengths))
}

export async function readClosingNote(path: string): Promise<LogLengths> {
  return decodeClosingNote((await unlessMissing(readFile(join(path, closingFile)))) ?? Buffer.alloc(0)) ?? new Map()
}

export function encodeClosingNote(lengths: LogLengths): Uint8Array {
  return encodeRow(KEY, Buffer.from(JSON.stringify([...lengths])))
}

export function decodeClosingNote(bytes: Uint8Array): LogLengths | undefined {
  const note = decodeRow(KEY, bytes)
  return note && new Map(JSON.parse(Buffer.from(note).toString()) as [string, number][])
}
