/**
 * The clean-shutdown marker, which records the lengths of LevelDB's write-ahead logs when a
 * database is closed. A log can be cut short in two ways. A crash may interrupt its last write,
 * which is harmless, because that write was not acknowledged. Or damage may remove acknowledged
 * commits from its end. Without the recorded length, the two would look alike.
 *
 * LevelDB never writes to a log again after it was closed, so an old marker stays true and need not
 * be removed. A missing or damaged marker is ignored.
 *
 * The marker also has a fingerprint of the database's files, so that a copy of the folder can be
 * told from the original. A copy, such as a restored backup, may lack writes that other peers know
 * this peer to have had.
 */
import { readFile, rm, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { decodeRow } from '../rows/row-checksum.ts'
import { encodeRow } from '../rows/row-writing.ts'
import { unlessMissing } from './filesystem-error.ts'

export const shutdownMarkerFile = 'CLOSED'
const KEY = Buffer.from(shutdownMarkerFile)

/** Acknowledged bytes by the name of the log. */
export type LogLengths = ReadonlyMap<string, number>

/**
 * A marker is a list of these, one for each log. `files` is the fingerprint from `identityOfFiles`,
 * which the markers of early releases lack.
 */
type MarkerEntry = readonly [log: string, bytes: number, files?: string]

/** Writes the marker into the database at `path`. */
export async function writeShutdownMarker(path: string, lengths: LogLengths): Promise<void> {
  // The marker must be a new file, because a snapshot made of hard links shares the old one.
  await rm(join(path, shutdownMarkerFile), { force: true })
  await writeFile(
    join(path, shutdownMarkerFile),
    encodeShutdownMarker(lengths, await identityOfFiles(path))
  )
}

export async function readShutdownMarker(path: string): Promise<LogLengths> {
  return decodeShutdownMarker(await readMarkerBytes(path)) ?? new Map()
}

/** True if the database at `path` was closed in these very files, and has not been opened since. */
export async function isAsClosed(path: string): Promise<boolean> {
  const [, , files] = entriesOf(await readMarkerBytes(path))?.[0] ?? []
  return files !== undefined && files === (await identityOfFiles(path))
}

export function encodeShutdownMarker(lengths: LogLengths, files = ''): Uint8Array {
  return encodeRow(
    KEY,
    Buffer.from(
      JSON.stringify([...lengths].map(([log, bytes]): MarkerEntry => [log, bytes, files]))
    )
  )
}

export function decodeShutdownMarker(marker: Uint8Array): LogLengths | undefined {
  const entries = entriesOf(marker)
  return entries && new Map(entries.map(([log, bytes]) => [log, bytes]))
}

function entriesOf(marker: Uint8Array): readonly MarkerEntry[] | undefined {
  const text = decodeRow(KEY, marker)
  return text && (JSON.parse(Buffer.from(text).toString()) as MarkerEntry[])
}

async function readMarkerBytes(path: string): Promise<Uint8Array> {
  return (await unlessMissing(readFile(join(path, shutdownMarkerFile)))) ?? Buffer.alloc(0)
}

/**
 * Returns a fingerprint of the database's files: the inode and change time of `CURRENT`. LevelDB
 * recreates that file whenever it opens, and no program can give a copy the same change time.
 */
async function identityOfFiles(path: string): Promise<string> {
  const found = await unlessMissing(stat(join(path, 'CURRENT'), { bigint: true }))
  return `${found?.ino}:${found?.ctimeNs}`
}
