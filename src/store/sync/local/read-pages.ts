/**
 * Marks the spans that range reads have covered. `entries()` reads a long list in many pages, and
 * the list must count as whole afterwards. So a page that goes on at once where another one has
 * ended belongs to the same moment of contact.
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

interface ReadSoFar {
  readonly span: Span
  readonly isIntact: () => boolean
  readonly endedMs: number
}

export class ReadPages {
  readonly #cache: CachedCopies
  readonly #clock: Clock
  /** By the direction and the place in which each goes on. */
  readonly #reads = new RecentMap<string, ReadSoFar>(readsMax)

  constructor(cache: CachedCopies, clock: Clock) {
    this.#cache = cache
    this.#clock = clock
  }

  /**
   * Returns the function to call with the page's `next`, once owners have answered for all of it.
   */
  begin(range: CheckedRange): (next: Uint8Array | undefined) => void {
    const { list, reverse } = range
    const placeOf = (name: string): string => `${reverse ? '<' : '>'}${name}`
    const wanted = spanOf(range)
    const known = this.#reads.take(placeOf(reverse ? wanted.before : wanted.from))
    const goesOn =
      known?.isIntact() === true && this.#clock.monotonicMs() - known.endedMs <= nextPageWithinMs
    const isIntact = goesOn ? known.isIntact : this.#cache.guard(list)
    return next => {
      if (!isIntact()) return
      const page = pageSpan(range, next)
      const start = goesOn ? known.span : page
      const span = reverse ? { ...page, before: start.before } : { ...page, from: start.from }
      this.#cache.markComplete(list, span)
      if (next === undefined) return
      const endedMs = this.#clock.monotonicMs()
      this.#reads.set(placeOf(reverse ? page.from : page.before), { span, isIntact, endedMs })
    }
  }
}
