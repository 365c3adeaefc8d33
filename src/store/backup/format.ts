/**
 * The stored format of the continuous backup: the names and the bytes of its objects. Each server
 * writes a *stream*, which has snapshots of its rows, and *segments* with the commits since
 * (`README.md`). In stored names, a segment is a "piece", and a snapshot is a "base".
 */
import { fromMapKey, toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { revocationKey } from '../../dynamo/protocol/access/revocations.ts'
import { prefixes } from '../../dynamo/protocol/machine/storage-layout.ts'
import { textOf, utf8 } from '../support/text.ts'

export const streamFormat = 1

/** The key of a row, as `toMapKey` gives it, and its value. An empty value deletes the row. */
export type Row = readonly [key: string, value: Uint8Array]
export const deleted: Uint8Array = new Uint8Array(0)

/**
 * How the keys of a stream's rows begin. The peer's own state is not among them, so no restore
 * reuses an identity or a counter. A `grave` is what remains of a garbage-collected tombstone, and
 * a `value` is a large value of a record. A `file` row names a backed-up file, and exists only in
 * the stream.
 */
export const rowKinds = {
  file: '/',
  revocation: toMapKey(revocationKey()),
  grave: toMapKey(prefixes.grave),
  record: toMapKey(prefixes.row),
  value: toMapKey(prefixes.value)
} as const

export interface SegmentHead {
  /** The segment has all commits up to this time. */
  readonly atMs: number
  /**
   * `holder` is the id of the peer that holds the *lease*, the right to write this stream. A copy
   * of that server's data folder has the same peer id. So `place` identifies the folder too, and
   * tells the original from a copy.
   */
  readonly holder: string
  readonly place: string
  /** How long the holder may be silent before another server takes the stream over. */
  readonly takeoverMs: number
  /**
   * The segment number that the holder has recorded on its own disk, as its *checkpoint*. A storage
   * with a lower number is an older copy of the holder's folder.
   */
  readonly noted: number
  /** True once the stream has had a snapshot. */
  readonly hasBase: boolean
  /**
   * Marks a break in the stream. The first three marks are about what came before this segment, and
   * the last two say that the holder has stopped sending commits to this stream:
   * - `resumed`: the server has started again, or has dropped rows that waited for their upload, to
   *   bound its memory. Unless the segment before says `stopped`, commits before this one may be in
   *   no segment.
   * - `late`: the server was taking writes before it could write to the bucket. So commits before
   *   this segment may be missing, even if the segment before says `stopped`.
   * - `replaced`: an operator has restored other data, which does not follow from the earlier
   *   segments.
   * - `stopped`: the holder has sent all, and has released the lease.
   * - `retired`: another stream has all that this one has.
   */
  readonly mark?: 'resumed' | 'late' | 'replaced' | 'stopped' | 'retired' | undefined
}

export interface Segment extends SegmentHead {
  readonly number: number
  readonly rows: readonly Row[]
}

/** The numbers of the first and the last segment in one object. */
export interface Span {
  readonly first: number
  readonly last: number
}

/**
 * A snapshot of all rows. It was read while commits went on, after the segment `from` and before
 * the segment `until`, whose time is `atMs`. The segments between those make it consistent. Its
 * rows are stored in a number of `blocks`.
 */
export interface Snapshot {
  readonly from: number
  readonly until: number
  readonly atMs: number
  readonly blocks: number
}

const padded = (number: number): string => String(number).padStart(12, '0')

export const names = {
  label: 'label',
  streams: 'streams/',
  /** This object is written only to learn the bucket's time. */
  clock: 'streams/clock',
  segments: (stream: number, { first, last }: Span): string =>
    `streams/${stream}/pieces-${padded(first)}-${padded(last)}`,
  /** The object with the blocks of a snapshot, from the number `block` on. */
  blocks: (stream: number, from: number, block: number): string =>
    `streams/${stream}/blocks-${padded(from)}-${block}`,
  /** This object is written last, and says that a snapshot is complete. */
  snapshot: (stream: number, { from, until, atMs, blocks }: Snapshot): string =>
    `streams/${stream}/base-${padded(from)}-${until}-${atMs}-${blocks}`,
  files: (stream: number): string => `files/${stream}/`
} as const

export const segmentName = (stream: number, number: number): string =>
  names.segments(stream, { first: number, last: number })

/**
 * Concatenates frames, each after its length in 4 bytes. So two results can be concatenated too.
 */
export function joinFrames(frames: readonly Uint8Array[]): Uint8Array {
  const bytes = new Uint8Array(frames.reduce((sum, { length }) => sum + 4 + length, 0))
  const view = new DataView(bytes.buffer)
  let at = 0
  for (const frame of frames) {
    view.setUint32(at, frame.length)
    bytes.set(frame, at + 4)
    at += 4 + frame.length
  }
  return bytes
}

/**
 * Splits what `joinFrames` has made. A truncated frame is returned as it is, and then fails its
 * decryption.
 */
export function framesIn(bytes: Uint8Array): readonly Uint8Array[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const frames: Uint8Array[] = []
  for (let at = 0; at + 4 <= bytes.length; at += 4 + view.getUint32(at))
    frames.push(bytes.subarray(at + 4, at + 4 + view.getUint32(at)))
  return frames
}

export const toJson = (value: object): Uint8Array => utf8(JSON.stringify(value))
export const fromJson = (bytes: Uint8Array): unknown => JSON.parse(textOf(bytes) ?? '')

/** Encodes a segment, or a block of a snapshot. A block has an empty head. */
export function encodeRows(head: object, rows: Iterable<Row>): Uint8Array {
  const frames = [toJson(head)]
  for (const [key, value] of rows) frames.push(fromMapKey(key), value)
  return joinFrames(frames)
}

export function decodeRows(bytes: Uint8Array): { head: unknown; rows: readonly Row[] } {
  const frames = framesIn(bytes)
  const rows: Row[] = []
  for (let at = 1; at < frames.length; at += 2)
    rows.push([toMapKey(frames[at] as Uint8Array), frames[at + 1] as Uint8Array])
  return { head: fromJson(frames[0] as Uint8Array), rows }
}
