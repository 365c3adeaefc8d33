/**
 * Parses the listing of a backup's bucket into the objects of each *stream*, which is one server's
 * log in the continuous backup. `format.ts` defines the objects' names.
 *
 * A stream is a sequence of numbered *segments*, each a batch of commits. The bucket holds three
 * kinds of objects for it:
 *
 * - A *span* has one or more consecutive segments.
 * - A *snapshot* describes a copy of all the server's rows. The server goes on committing while it
 *   makes that copy, which begins after the segment `from` and ends before the segment `until`.
 * - The rows of that copy are in separate objects, as *blocks*.
 */
import type { BucketObject } from '../support/bucket.ts'
import type { Snapshot, Span } from './format.ts'
import type { StreamEnds } from './checkpoint.ts'

export interface ListedStream {
  readonly id: number
  /** The objects with segments, sorted by their first segment, and then the longest first. */
  readonly spans: (Span & BucketObject)[]
  /** The snapshots, oldest first. */
  readonly snapshots: (Snapshot & BucketObject)[]
  /** The objects with blocks. `from` is that of the snapshot to which they belong. */
  readonly blocks: ({ readonly from: number } & BucketObject)[]
}

/** Returns the streams in the order of their ids. Objects with other names are ignored. */
export function streamsIn(objects: readonly BucketObject[]): readonly ListedStream[] {
  const streams = new Map<number, ListedStream>()
  for (const object of objects) {
    // In a name, "pieces" stands for a span and "base" for a snapshot. A span's two numbers are its
    // first and its last segment.
    const found = /^streams\/(\d+)\/(pieces|blocks|base)-([\d-]+)$/.exec(object.name)
    if (found === null) continue
    const [, streamId, kind, numbers] = found
    const id = Number(streamId)
    const [from = 0, until = 0, atMs = 0, blocks = 0] = String(numbers).split('-').map(Number)
    const stream = streams.get(id) ?? { id, spans: [], snapshots: [], blocks: [] }
    streams.set(id, stream)
    if (kind === 'pieces') stream.spans.push({ ...object, first: from, last: until })
    else if (kind === 'base') stream.snapshots.push({ ...object, from, until, atMs, blocks })
    else stream.blocks.push({ ...object, from })
  }
  for (const { spans, snapshots } of streams.values()) {
    spans.sort((one, other) => one.first - other.first || other.last - one.last)
    snapshots.sort((one, other) => one.from - other.from)
  }
  return [...streams.values()].sort((one, other) => one.id - other.id)
}

/**
 * The number of the stream's last segment, as far as the listing shows: the end of a span or the
 * `until` of the newest snapshot, whichever is higher.
 */
export const lastSegmentOf = ({ spans, snapshots }: ListedStream): number =>
  spans.reduce((highest, { last }) => Math.max(highest, last), snapshots.at(-1)?.until ?? 0)

export const endsOf = (streams: readonly ListedStream[]): StreamEnds =>
  Object.fromEntries(streams.map(stream => [stream.id, lastSegmentOf(stream)]))

export const spanWith = (
  { spans }: ListedStream,
  number: number
): ListedStream['spans'][number] | undefined =>
  spans.find(({ first, last }) => first <= number && number <= last)

/** True if the stream's readable objects have every segment from `first` to `last`. */
export function hasSegments(stream: ListedStream, { first, last }: Span): boolean {
  let next = first
  for (const span of stream.spans)
    if (span.first <= next && span.isUnreadable !== true) next = Math.max(next, span.last + 1)
  return next > last
}
