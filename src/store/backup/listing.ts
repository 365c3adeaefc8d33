/** What the names in a bucket say of its streams. */
import type { BucketObject } from '../support/bucket.ts'
import type { Base, Span } from './format.ts'
import type { StreamEnds } from './note.ts'

export interface Listed {
  readonly id: number
  /** By their first piece, and the longest first. */
  readonly spans: (Span & BucketObject)[]
  /** The oldest first. */
  readonly bases: (Base & BucketObject)[]
  readonly blocks: ({ readonly from: number } & BucketObject)[]
}

/** By their ids. An object of another name is passed over. */
export function streamsIn(objects: readonly BucketObject[]): readonly Listed[] {
  const streams = new Map<number, Listed>()
  for (const object of objects) {
    const found = /^streams\/(\d+)\/(pieces|blocks|base)-([\d-]+)$/.exec(object.name)
    if (found === null) continue
    const [id, kind] = [Number(found[1]), found[2]]
    const [from = 0, until = 0, atMs = 0, blocks = 0] = String(found[3]).split('-').map(Number)
    const stream = streams.get(id) ?? { id, spans: [], bases: [], blocks: [] }
    streams.set(id, stream)
    if (kind === 'pieces') stream.spans.push({ ...object, first: from, last: until })
    else if (kind === 'base') stream.bases.push({ ...object, from, until, atMs, blocks })
    else stream.blocks.push({ ...object, from })
  }
  for (const { spans, bases } of streams.values()) {
    spans.sort((one, other) => one.first - other.first || other.last - one.last)
    bases.sort((one, other) => one.from - other.from)
  }
  return [...streams.values()].sort((one, other) => one.id - other.id)
}

/** The highest number that a piece is known to have had. */
export const lastPieceOf = ({ spans, bases }: Listed): number =>
  spans.reduce((highest, { last }) => Math.max(highest, last), bases.at(-1)?.until ?? 0)

export const endsOf = (streams: readonly Listed[]): StreamEnds =>
  Object.fromEntries(streams.map(stream => [stream.id, lastPieceOf(stream)]))

export const spanWith = ({ spans }: Listed, number: number): Listed['spans'][number] | undefined =>
  spans.find(({ first, last }) => first <= number && number <= last)

export function hasPieces(stream: Listed, { first, last }: Span): boolean {
  let next = first
  for (const span of stream.spans)
    if (span.first <= next && span.isUnreadable !== true) next = Math.max(next, span.last + 1)
  return next > last
}
