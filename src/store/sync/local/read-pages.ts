/**
 * Tells the offline cache (`cached-copies.ts`) which key intervals (*spans*) of a list it has
 * without a gap after a range read. `local-view.ts` calls it for each page that it reads.
 *
 * Say that Ada's app reads a long list with `entries()`, which fetches the keys from a to f, then
 * from f to p, and then the rest. Afterwards the whole list must count as complete on her device,
 * and not only each page by itself. So a page extends the span of the page before it, under two
 * conditions: it is requested within `nextPageWithinMs`, and the cache has lost no item of the list
 * meanwhile. Otherwise it begins a new span.
 */
import { RecentMap } from '../../../dynamo/core/containers/recent-map.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { CheckedRange } from '../../engine/input/options.ts'
import type { CachedCopies } from './cached-copies.ts'
import { pageSpan, spanOf, type Span } from './spans.ts'

/** How soon after a page the next one must be asked for, to count as a part of the same read. */
const nextPageWithinMs = 2000
/** How many unfinished reads are remembered at a time. */
const readsMax = 256

/**
 * A read that has more pages to come. `span` covers its pages so far, and `endedMs` is when the
 * last of them arrived. `isIntact` is true while the cache has lost no item of the list since the
 * read began.
 */
interface PagedRead {
  readonly span: Span
  readonly isIntact: () => boolean
  readonly endedMs: number
}

export class ReadPages {
  readonly #cache: CachedCopies
  readonly #clock: Clock
  /** The unfinished reads, by their direction and the key at which their next page begins. */
  readonly #reads = new RecentMap<string, PagedRead>(readsMax)

  constructor(cache: CachedCopies, clock: Clock) {
    this.#cache = cache
    this.#clock = clock
  }

  /**
   * Call before a page is read. Once the owners have answered for the whole page, call the returned
   * function with the page's cursor `next`, and it marks the span as complete.
   */
  begin(range: CheckedRange): (next: Uint8Array | undefined) => void {
    const { list, reverse } = range
    // Makes the key in `#reads` for a page that begins at the item key `name`.
    const cursorOf = (name: string): string => `${reverse ? '<' : '>'}${name}`
    const wanted = spanOf(range)
    const known = this.#reads.take(cursorOf(reverse ? wanted.before : wanted.from))
    const isContinuation =
      known?.isIntact() === true && this.#clock.monotonicMs() - known.endedMs <= nextPageWithinMs
    const isIntact = isContinuation ? known.isIntact : this.#cache.guard(list)
    return next => {
      if (!isIntact()) return
      const page = pageSpan(range, next)
      const start = isContinuation ? known.span : page
      const span = reverse ? { ...page, before: start.before } : { ...page, from: start.from }
      this.#cache.markComplete(list, span)
      if (next === undefined) return
      const endedMs = this.#clock.monotonicMs()
      this.#reads.set(cursorOf(reverse ? page.from : page.before), { span, isIntact, endedMs })
    }
  }
}
