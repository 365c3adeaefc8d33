/**
 * Lets a component keep its index, although each render makes a new open function
 * (`closed-source.ts`). A new index for each would read the list again, and its result would cause
 * the next render.
 *
 * So the component *holds* the index of its first function, until an entry shows that the latest
 * function differs. Both are called for the entries that were read last, within each render, for
 * each entry that the index reads later, and for the whole list, in the background.
 */
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import { TimeSlice } from '../../store/engine/runtime/time-slice.ts'
import { live, type Live } from '../../store/support/live.ts'
import { pause } from '../../store/support/pause.ts'
import { isSameData } from '../../store/support/same-data.ts'
import type { AppFunction } from '../entry-rows.ts'
import type { Origin } from '../index-of.ts'
import type { IndexedEntry } from '../types.ts'

const recentEntriesMax = 32
const pageEntries = 200
const restMsMin = 250
const retryMs = 5000
/** After a pass over the list, the next waits this many times as long, however often Ada types. */
const restFactor = 20

type Arguments<Value> = Parameters<AppFunction<Value>>

export class SteadyIndex<Value> {
  /** Becomes true when the latest function has differed. It compares while it has a subscriber. */
  readonly hasDiffered: Live<boolean>
  readonly #held: Origin<Value>
  readonly #recent = new RecentMap<string, Arguments<Value>>(recentEntriesMax)
  #latest: Origin<Value>
  #woken = new AbortController()

  constructor(held: Origin<Value>) {
    this.#held = this.#latest = held
    this.hasDiffered = live(false, (set, signal) => {
      if (!held.family.source.isOpen) return
      const compare = (...entry: Arguments<Value>): void => {
        this.#recent.set(entry[1].id, entry)
        if (this.#differs(this.#latest, entry)) set(true)
      }
      held.family.observers.add(compare)
      signal.addEventListener('abort', () => {
        held.family.observers.delete(compare)
        this.#woken.abort()
      })
      void this.#compareInPasses(compare, signal)
    })
  }

  /** True if nothing says so far that `other` would give other results than the held index. */
  servesFor(other: Origin<Value>): boolean {
    if (other.family !== this.#held.family || this.hasDiffered.snapshot()) return false
    return ![...this.#recent.entries()].some(([, entry]) => this.#differs(other, entry))
  }

  /** Takes the functions of the render that is on the screen. */
  compareWith(latest: Origin<Value>): void {
    if (latest.key === this.#latest.key) return
    this.#latest = latest
    this.#woken.abort()
  }

  /** A function that differs from itself, as by a random number, would never keep an index. */
  #differs(other: Origin<Value>, entry: Arguments<Value>): boolean {
    if (other.key === this.#held.key) return false
    const held = resultsOf(this.#held, entry)
    return !isSame(held, resultsOf(other, entry)) && isSame(held, resultsOf(this.#held, entry))
  }

  async #compareInPasses(compare: AppFunction<Value>, signal: AbortSignal): Promise<void> {
    const { stopped, engineLink } = this.#held.family.device()
    const { clock } = engineLink
    const ended = AbortSignal.any([signal, stopped])
    let [compared, restMs] = [this.#held, restMsMin]
    while (!ended.aborted) {
      if (this.#latest.key === compared.key) {
        const { signal: woken } = (this.#woken = new AbortController())
        await new Promise(resolve => woken.addEventListener('abort', resolve))
      }
      await pause(clock, restMs, ended)
      const [latest, startMs] = [this.#latest, clock.monotonicMs()]
      // A pass that has failed, or has seen only a part of the list, is repeated.
      const isWhole = await this.#readList(compare, ended).catch(() => false)
      if (isWhole) compared = latest
      restMs = Math.max(isWhole ? restMsMin : retryMs, restFactor * (clock.monotonicMs() - startMs))
    }
  }

  /** Resolves to true if the device had the whole list. */
  async #readList(visit: AppFunction<Value>, signal: AbortSignal): Promise<boolean> {
    const { collection, family } = this.#held
    const { peer, engineLink } = family.device()
    const slice = new TimeSlice(engineLink.clock)
    let from: Uint8Array | undefined
    let isWhole = true
    do {
      const options = { from, limit: pageEntries, firstPage: {}, signal }
      const page = await peer.range(collection.list, options)
      for (const { itemText: id, siblings } of page.entries) {
        if (id === undefined) continue
        const { value, error: _, ...rest } = collection.decode(id, siblings)
        if (value !== undefined) visit(value, { id, siblings, ...rest })
        await slice.pauseIfOver()
      }
      isWhole &&= page.isWhole
      from = page.next
    } while (from !== undefined)
    return isWhole
  }
}

function resultsOf<Value>(
  { functions }: Origin<Value>,
  [value, entry]: readonly [Value, IndexedEntry<Value>]
): readonly unknown[] {
  return functions.map(each => {
    try {
      return [each(value, entry)]
    } catch {
      return 'thrown'
    }
  })
}

/** A key such as a `Date` is a new object in each call, so results may be equal only as texts. */
function isSame(a: unknown, b: unknown): boolean {
  const textOf = (results: unknown): string =>
    JSON.stringify(results, (_, part: unknown) =>
      typeof part === 'number' || typeof part === 'bigint' ? { number: String(part) } : part
    )
  try {
    return isSameData(a, b) || textOf(a) === textOf(b)
  } catch {
    return false
  }
}
