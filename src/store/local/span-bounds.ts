/**
 * Turns stretches of a list back into bounds, and cuts them. Only a running peer does that, so a
 * page does not load it first.
 */
import { listPrefix } from '../../core/ring/two-part-key.ts'
import type { CheckedRange } from '../input/options.ts'
import { END, withSpan, type Span } from './spans.ts'

export function boundsOf(
  list: Uint8Array,
  { from, before }: Span
): Pick<CheckedRange, 'list' | 'from' | 'to'> {
  const bound = (name: string): Uint8Array | undefined => {
    const item = itemNamed(list, name)
    return item.length === 0 || name.endsWith(END) ? undefined : item
  }
  return { list, from: bound(from), to: bound(before) }
}

/** The second part of the key that has this name. */
export function itemNamed(list: Uint8Array, name: string): Uint8Array {
  return Uint8Array.from(name.slice(listPrefix(list).length), letter => letter.charCodeAt(0))
}

/** What `spans` have in common with `others`. */
export function clipped(spans: readonly Span[], others: readonly Span[]): readonly Span[] {
  let common: readonly Span[] = []
  for (const a of spans)
    for (const b of others)
      common = withSpan(common, {
        from: a.from > b.from ? a.from : b.from,
        before: a.before < b.before ? a.before : b.before
      })
  return common
}
