/**
 * Interval arithmetic for a device's cache of lists, for when parts of a list are loaded or
 * dropped. A *span* is a half-open interval of keys, which appear here as strings, their *names*
 * (`spans.ts`). A span is *complete* if the device had all of its items at some moment.
 */
import { fromMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { listPrefix } from '../../../dynamo/core/ring/two-part-key.ts'
import type { CheckedRange } from '../../engine/input/options.ts'
import { forwards } from '../../engine/runtime/sorted-rows.ts'
import { type Span, isIn, isCovered } from './spans.ts'

/**
 * Adds a span to others that neither overlap nor touch, and joins it with those that it meets. The
 * joined span is the last of the list.
 */
export function withSpan(spans: readonly Span[], added: Span): readonly Span[] {
  let { from, before } = added
  if (from >= before) return spans
  const others: Span[] = []
  for (const span of spans) {
    if (span.before < added.from || span.from > added.before) others.push(span)
    else {
      if (span.from < from) from = span.from
      if (span.before > before) before = span.before
    }
  }
  return [...others, { from, before }]
}

/**
 * Splits `wanted` at the first place that `known` does not cover, seen from its start, or in
 * reverse from its end. If a to m is wanted, and a to f and h to z are known, then a to f is
 * `covered` and f to m is the `rest`.
 */
export function splitAtHole(
  known: readonly Span[],
  wanted: Span,
  reverse: boolean
): { readonly covered: Span; readonly rest?: Span } {
  const { from, before } = wanted
  if (reverse) {
    const hole = known.find(span => span.from < before && before <= span.before)?.from ?? before
    if (hole <= from) return { covered: wanted }
    return { covered: { from: hole, before }, rest: { from, before: hole } }
  }
  const hole = known.find(span => isIn(span, from))?.before ?? from
  if (hole >= before) return { covered: wanted }
  return { covered: { from, before: hole }, rest: { from: hole, before } }
}

/**
 * Appends a complete span, and drops those that lie within it. If another span covers it, nothing
 * changes. Spans that touch are not joined, because each was complete at a different moment.
 */
export function withComplete(spans: readonly Span[], added: Span): readonly Span[] {
  if (isCovered(spans, added)) return spans
  return [...spans.filter(span => !isCovered([added], span)), added].slice(-completeSpansMax)
}

/** How many complete spans of one list are remembered. Beyond that, the oldest is forgotten. */
const completeSpansMax = 32

/**
 * Cuts the complete spans short at `name`, an item that is new to the device. Say that a device has
 * all messages of a chat, up to 99, and later reads number 199 alone. It may then lack 100 to 198
 * too, and other new items. So the span around 199 now ends before that item, and a range that
 * includes 199 no longer counts as whole. A span within the `current` spans is not cut, because a
 * live feed brings all new items there.
 */
export function endedBefore(
  spans: readonly Span[],
  name: string,
  current: readonly Span[]
): readonly Span[] {
  const isOutdated = (span: Span): boolean => isIn(span, name) && !isCovered(current, span)
  if (!spans.some(isOutdated)) return spans
  return spans
    .map(span => (isOutdated(span) ? { from: span.from, before: name } : span))
    .reduce(withComplete, [])
}

/** What `spans` have in common with `others`. */
export function intersection(spans: readonly Span[], others: readonly Span[]): readonly Span[] {
  let common: readonly Span[] = []
  for (const a of spans)
    for (const b of others)
      common = withSpan(common, {
        from: a.from > b.from ? a.from : b.from,
        before: a.before < b.before ? a.before : b.before
      })
  return common
}

/** Those of some ascending names that lie in a span. Two binary searches find them. */
export function namesWithin(names: readonly string[], { from, before }: Span): readonly string[] {
  const countBelow = (bound: string): number => {
    let [low, high] = [0, names.length]
    while (low < high) {
      const middle = (low + high) >> 1
      if ((names[middle] as string) < bound) low = middle + 1
      else high = middle
    }
    return low
  }
  return names.slice(countBelow(from), countBelow(before))
}

/** Turns a span into the bounds of a range of `list`. An open end gives `undefined`. */
export function boundsOf(
  list: Uint8Array,
  { from, before }: Span
): Pick<CheckedRange, 'list' | 'from' | 'to'> {
  const bound = (name: string): Uint8Array | undefined => {
    const item = itemNamed(list, name)
    return item.length === 0 || name.endsWith(forwards.end) ? undefined : item
  }
  return { list, from: bound(from), to: bound(before) }
}

/** The second part of the key that has this name. */
export function itemNamed(list: Uint8Array, name: string): Uint8Array {
  return fromMapKey(name.slice(listPrefix(list).length))
}
