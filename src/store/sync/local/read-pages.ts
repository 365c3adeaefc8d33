/**
 * Tells the offline cache which key intervals (*spans*) it has completely after a range read.
 * `entries()` reads a long list in many pages, and the whole list must count as complete
 * afterwards. So a page that is requested right after the previous one extends that page's span,
 * unless the cache has lost an item of the list meanwhile.
 */
import { RecentMap } from '../../../dynamo/core/containers/recent-map.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { CheckedRange } from '../../engine/input/options.ts'
import type { CachedCopies } from './cached-copies.ts'
import { pageSpan, spanOf, type Span } from './spans.ts'

/** How soon after a page the next one must be asked for. */
const nextPageWithinMs = 2000
/** How many reads of many pages are remembered at a time. */
const readsMax = 256

interface PagedRead {
  readonly span: Span
  readonly isIntact: () => boolean
  readonly endedMs: number
}

export class ReadPages {
  readonly #cache: CachedCopies
  readonly #clock: Clock
  /** By cursor: the direction of the read, and the key at which its next page begins. */
  readonly #reads = new RecentMap<string, PagedRead>(readsMax)

  constructor(cache: CachedCopies, clock: Clock) {
    this.#cache = cache
    this.#clock = clock
  }

  /**
   * Returns the function to call with the page's `next`, once owners have answered for all of it.
   */
  begin(range: CheckedRange): (next: Uint8Array | undefined) => void {
    const { list, reverse } = range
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
