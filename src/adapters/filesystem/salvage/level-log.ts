/**
 * The format of LevelDB's logs and manifests: blocks of 32 KiB with records of a checksum, a
 * length, a type and a body (`doc/log_format.md` of LevelDB).
 *
 * In a log, each body is one commit. A body that does not fit into its block is split over several
 * records. The check and the repair of a storage folder use this file to read logs without LevelDB,
 * and to write a new log of the commits that they could save.
 *
 * LevelDB skips what it cannot read, and the rest of the block with it, so it does not tell a crash
 * from damage. This file does. Each commit is flushed before the next begins, so a crash can leave
 * only the last commit half written, or *torn*. That commit was never acknowledged, so it is no
 * loss. Whatever is unreadable before another commit is damage.
 */
import { crc32c } from '../../rows/row-checksum.ts'

export const logBlockBytes = 32 * 1024
/** A record's header has 4 bytes of checksum, 2 of length, and 1 of type. */
const HEADER_BYTES = 7
const LENGTH_AT = 4
const TYPE_AT = 6
/** A commit begins with the sequence number of its first change, and the count of its changes. */
export const commitHeaderBytes = 12
/** Types of a record: a whole body, or the first, a middle or the last part of one. */
const RecordType = { whole: 1, first: 2, middle: 3, last: 4 } as const

/** Records that follow each other without a gap. */
interface Run {
  readonly bodies: readonly Buffer[]
  /** Where the last whole body ends. */
  readonly end: number
  /** Offset of the first unreadable record. */
  readonly stop: number
}

/** Reads from `from` up to the first damaged record. */
export function readRun(bytes: Buffer, from: number): Run {
  const bodies: Buffer[] = []
  const parts: Buffer[] = []
  let at = from
  let end = from
  for (;;) {
    at += padding(at)
    const next = recordEnd(bytes, at)
    const isInBounds = next <= bytes.length && next - at <= bytesLeftInBlock(at)
    // While a body is unfinished, the next record must continue it. Otherwise it must begin a new
    // one.
    const isInSequence = isBeginning(bytes, at) === (parts.length === 0)
    if (!isInBounds || !isInSequence || !isIntact(bytes, at, next)) break
    parts.push(bytes.subarray(at + HEADER_BYTES, next))
    if (bytes[at + TYPE_AT] === RecordType.whole || bytes[at + TYPE_AT] === RecordType.last) {
      bodies.push(Buffer.concat(parts.splice(0)))
      end = next
    }
    at = next
  }
  return { bodies, end, stop: at }
}

/**
 * True if only a torn record or zeros follow `at`. LevelDB rejects a manifest with any other
 * ending.
 */
export function endsAt(bytes: Buffer, at: number): boolean {
  const isInLastBlock = at + bytesLeftInBlock(at) >= bytes.length
  const isTorn = recordEnd(bytes, at) > bytes.length && isInLastBlock
  return isTorn || bytes.subarray(at).every(byte => byte === 0)
}

/**
 * Returns all intact commits of a log, and whether others were lost. The first `flushed` bytes of
 * the log are known to have been acknowledged.
 */
export function readLog(
  bytes: Buffer,
  flushed = 0
): { readonly commits: readonly Buffer[]; readonly isDamaged: boolean } {
  const { bodies, end, stop } = readRun(bytes, 0)
  let commits = bodies
  // A last record whose length field alone is damaged looks like a torn record. It is recognised by
  // its checksum, which matches if the record is taken to run to the end of the file.
  const hasDamagedLength = (): boolean =>
    stop + HEADER_BYTES < bytes.length && isIntact(bytes, stop, bytes.length)
  let isDamaged = end < flushed || hasDamagedLength()
  // Any intact commit after the first unreadable record shows damage, and is saved.
  for (let at = stop + 1; at + HEADER_BYTES < bytes.length; at++) {
    if (!isBeginning(bytes, at)) continue
    const run = readRun(bytes, at)
    if (!mayFollow(commits.at(-1), run.bodies[0], at - end)) continue
    commits = commits.concat(run.bodies)
    isDamaged = true
    at = run.stop
  }
  return { commits, isDamaged }
}

/** Encodes `commits` as a log file. */
export function writeLog(commits: readonly Buffer[]): Buffer {
  const records: Buffer[] = []
  let at = 0
  for (const commit of commits) {
    let done = 0
    for (let isFirst = true; done < commit.length; isFirst = false) {
      const part = commit.subarray(done, done + bytesLeftInBlock(at) - HEADER_BYTES)
      done += part.length
      const finalType = isFirst ? RecordType.whole : RecordType.last
      const continuedType = isFirst ? RecordType.first : RecordType.middle
      const end = HEADER_BYTES + part.length
      const record = Buffer.alloc(end + padding(at + end))
      record.writeUInt16LE(part.length, LENGTH_AT)
      record[TYPE_AT] = done === commit.length ? finalType : continuedType
      record.set(part, HEADER_BYTES)
      record.writeUInt32LE(masked(crc32c(record.subarray(TYPE_AT, end), ~0)))
      records.push(record)
      at += record.length
    }
  }
  return Buffer.concat(records)
}

/**
 * Turns a `crc32c` result into the checksum that LevelDB stores. `crc32c` leaves the CRC's two
 * complements to its caller: the first is the initial value `~0`, and the last is `~crc` here. The
 * rotation and the constant are LevelDB's *mask*.
 */
export function masked(crc: number): number {
  return (((~crc >>> 15) | (~crc << 17)) + 0xa282_ead8) >>> 0
}

/**
 * Returns true if `next` can be a real commit after `last`, with `gapBytes` of damage between them.
 * The search after damage may also find false commits, because a user may have stored a LevelDB log
 * as a value. Sequence numbers tell them apart. Each change takes one number and more than one
 * byte, so a real commit skips at most as many numbers as the gap has bytes.
 */
function mayFollow(last: Buffer | undefined, next: Buffer | undefined, gapBytes: number): boolean {
  if (next === undefined || next.length < commitHeaderBytes) return false
  if (last === undefined) return true
  const skipped = Number(next.readBigUInt64LE() - last.readBigUInt64LE()) - last.readUInt32LE(8)
  return skipped >= 0 && skipped <= gapBytes
}

/** Returns the offset after the record at `at`, or `Infinity` if its header is cut off. */
function recordEnd(bytes: Buffer, at: number): number {
  return at + HEADER_BYTES > bytes.length
    ? Infinity
    : at + HEADER_BYTES + bytes.readUInt16LE(at + LENGTH_AT)
}

function isBeginning(bytes: Buffer, at: number): boolean {
  return bytes[at + TYPE_AT] === RecordType.whole || bytes[at + TYPE_AT] === RecordType.first
}

function isIntact(bytes: Buffer, at: number, end: number): boolean {
  return masked(crc32c(bytes.subarray(at + TYPE_AT, end), ~0)) === bytes.readUInt32LE(at)
}

function bytesLeftInBlock(at: number): number {
  return logBlockBytes - (at % logBlockBytes)
}

function padding(at: number): number {
  return bytesLeftInBlock(at) < HEADER_BYTES ? bytesLeftInBlock(at) : 0
}
