/**
 * A *span* is a half-open interval of a list's keys. A device often has only a part of a list, and
 * uses spans to say which part it has loaded, has completely, or watches.
 *
 * A key appears here as its *name*, which is its bytes as a string ({@link toMapKey}). Names
 * compare as the bytes do. A range of a list is read in *pages*, and a page's `next` is the item at
 * which the following page continues, or `undefined` at the end of the range.
 */
import { concatBytes, toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { listPrefix } from '../../../dynamo/core/ring/two-part-key.ts'
import type { CheckedRange } from '../../engine/input/options.ts'
import { forwards } from '../../engine/runtime/sorted-rows.ts'

/** The names from `from` on, and before `before`. */
export interface Span {
  readonly from: string
  readonly before: string
}

export type Bounds = Pick<CheckedRange, 'list'> & Partial<Pick<CheckedRange, 'from' | 'to'>>

/** Sorts after every byte. */
const END = forwards.end

export function spanOf({ list, from, to }: Bounds): Span {
  const prefix = toMapKey(listPrefix(list))
  return {
    from: prefix + (from === undefined ? '' : toMapKey(from)),
    before: prefix + (to === undefined ? END : toMapKey(to))
  }
}

/**
 * Returns the `next` of a page whose last item is `item`. Forwards, that is the smallest item after
 * it. In reverse it is `item` itself, because it becomes the range's exclusive upper bound.
 */
export function nextAfter(item: Uint8Array, reverse: boolean): Uint8Array {
  return reverse ? item.slice() : concatBytes(item, Uint8Array.of(0))
}

/** The span that a page of a range has covered, given its `next`. */
export function pageSpan(range: CheckedRange, next: Uint8Array | undefined): Span {
  if (next === undefined) return spanOf(range)
  return spanOf(range.reverse ? { ...range, from: next } : { ...range, to: next })
}

/**
 * Returns the span from the start of a read's first page to the end of this page. `range.firstPage`
 * has the bounds with which that read began.
 *
 * A read of several pages is complete only if the device has had this whole span at one time. It is
 * not enough that each page is complete. Say that Ada's device loads A to M on Monday. On Wednesday
 * Ben adds the item B, and then Y. On Friday her device loads N to Z. Each half was complete when
 * it was loaded, but together they show Y without B, a state that the list never had.
 */
export function readSpan(range: CheckedRange, next: Uint8Array | undefined): Span {
  return pageSpan({ ...range, ...range.firstPage }, next)
}

export function isIn({ from, before }: Span, name: string): boolean {
  return from <= name && name < before
}

/**
 * True if a single one of the `known` spans contains the given span. Two adjacent spans do not
 * count as one, for the reason given at `readSpan`.
 */
export function isCovered(known: readonly Span[], { from, before }: Span): boolean {
  return from >= before || known.some(span => span.from <= from && before <= span.before)
}
