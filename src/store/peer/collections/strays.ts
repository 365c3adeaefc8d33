/**
 * Notices, in passing, that an entry which was read may be a *stray*: a copy of an entry that has
 * moved elsewhere (`README.md`). Such an entry is a *suspect*. It is repaired in the background
 * (`reunion.ts`), as in a read repair. A read that shows no trace of a move costs nothing here.
 *
 * No rule here depends on the date, so a wrong clock hides no stray.
 */
import { RecentMap } from '../../../dynamo/core/containers/recent-map.ts'
import { editedEntriesMax } from '../../../dynamo/core/limits.ts'
import type { EntryPath } from '../../../dynamo/core/move-traces.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import { arrivalOf, missedMoveMsOf, originOf } from '../../crdt/arrivals.ts'
import { ancestorsOf, areOneEntry } from '../../crdt/common-history.ts'
import type { DotStore } from '../../crdt/dot-store.ts'
import type { EngineLink } from '../service/engine-link.ts'

/** What a read of a data type has found: the siblings, their CRDT states, and the merge of those. */
export interface Sighting {
  readonly siblings: readonly SiblingInfo[]
  readonly stores: readonly DotStore[]
  readonly merged: DotStore
}

/**
 * How an attempt at a repair has ended. `'nothing'` means that it found nothing to do, `'unknown'`
 * that the owners could not be asked, and `'refused'` that further writes are of no use for now.
 */
export type Outcome = 'reunited' | 'nothing' | 'unknown' | 'refused'
type Reunite = (paths: readonly EntryPath[]) => Promise<Outcome>

type StraysLink = Pick<EngineLink, 'clock' | 'stopped' | 'events' | 'listen' | 'options'>

interface Suspect {
  /**
   * The dots of the siblings that have made the entry a suspect. It is empty if the sign was found
   * elsewhere: in the merged value, or by seeing the entry at two places.
   */
  readonly cause: string
  /** Until then, the same cause starts no further attempt. `Infinity` while attempts go on. */
  quietUntilMs: number
}

/** The exponential backoff between attempts, and the pause after the last one. */
const delayMs = { first: 250, growth: 4, last: 64_000, quiet: 600_000 } as const

const dotsOf = (siblings: readonly SiblingInfo[]): string => siblings.map(({ dot }) => dot).join()

export class Strays {
  readonly #engineLink: StraysLink
  readonly #reunite: Reunite
  readonly #suspects = new RecentMap<string, Suspect>(editedEntriesMax)
  /**
   * The path, as JSON, at which this tab has last seen each moved entry. The key is the entry's
   * first place plus the name of one of its past writes, which copies of one entry have in common.
   */
  readonly #places = new RecentMap<string, string>(4 * editedEntriesMax)
  /** The functions that cancel the timers. */
  readonly #timers = new Set<() => void>()
  /** Attempts run one at a time, so that a list full of suspects leaves room for the app's calls. */
  #lastAttempt: Promise<unknown> = Promise.resolve()
  #isListening = false

  constructor(engineLink: StraysLink, reunite: Reunite) {
    this.#engineLink = engineLink
    this.#reunite = reunite
    engineLink.stopped.subscribe(reason => {
      if (reason !== undefined) for (const cancel of this.#timers) cancel()
    })
  }

  /** Call it with each read of a data type that has several siblings, or that has ever moved. */
  notice(path: EntryPath, { siblings, stores, merged }: Sighting): void {
    const hasSign = siblings.some(({ isMove }) => isMove) || !areOneEntry(stores)
    const cause = hasSign ? dotsOf(siblings) : ''
    const otherPlace = this.#otherPlaceOf(path, merged, hasSign)
    if (otherPlace !== undefined) this.suspect([path, JSON.parse(otherPlace) as EntryPath], cause)
    else if (hasSign) this.suspect([path], cause)
    else if (missedMoveMsOf(merged) !== undefined) this.suspect([path], '')
  }

  /** The format of a codec for one entry, whose reads notice an edit that has missed a move. */
  noticing<Format extends { read(siblings: readonly SiblingInfo[]): unknown }>(
    path: EntryPath,
    format: Format
  ): Format {
    const read = (siblings: readonly SiblingInfo[]): unknown => {
      if (siblings.some(({ hasMissedMove }) => hasMissedMove))
        this.suspect([path], dotsOf(siblings))
      return format.read(siblings)
    }
    return { ...format, read }
  }

  /**
   * From now on, suspects each entry of a codec of which the running peer reports a contested move
   * (`../../sync/requests/departures.ts`). Under access rules, no repair could follow from that.
   */
  listenToContests(isOfCodec: (list: string) => boolean): void {
    const engineLink = this.#engineLink
    if (this.#isListening || engineLink.options.authorities.length > 0) return
    this.#isListening = true
    engineLink.events.addEventListener('move:contested', ({ detail: { list, id, dots } }) => {
      if (isOfCodec(list)) this.suspect([[list, id]], dots.join())
    })
    engineLink.listen('move:contested')
  }

  /**
   * Returns another place at which this tab has seen the entry, as JSON. Say that Ada and Ben move
   * one entry to different lists. Each copy looks like the result of an ordinary move, and the
   * source has only tombstones. The duplicate shows only when one tab reads both copies. The same
   * holds if Ben edits an entry while Ada moves it to another team, because such a move leaves no
   * forwarding address at the source.
   */
  #otherPlaceOf(path: EntryPath, store: DotStore, hasSign: boolean): string | undefined {
    const arrival = arrivalOf(store)
    if (arrival === undefined && !hasSign) return undefined
    const origin = originOf(store, path)
    const [here, source] = [JSON.stringify(path), JSON.stringify(arrival?.from)]
    let otherPlace: string | undefined
    for (const ancestor of ancestorsOf(store)) {
      const name = origin + ancestor
      const last = this.#places.get(name)
      if (last === here) continue
      this.#places.set(name, here)
      // Having seen the entry at its source before is what any move looks like.
      if (last !== source) otherPlace ??= last
    }
    return otherPlace
  }

  /** `cause` tells one suspicion of these paths from the next. */
  suspect(paths: readonly EntryPath[], cause: string): void {
    const name = JSON.stringify(paths)
    const known = this.#suspects.get(name)
    const isQuiet = known !== undefined && known.quietUntilMs > this.#engineLink.clock.monotonicMs()
    if (isQuiet && known.cause === cause) return
    const suspect = { cause, quietUntilMs: Infinity }
    this.#suspects.set(name, suspect)
    this.#attemptAfter(delayMs.first, paths, suspect)
  }

  /** In a group, the writes of a move arrive in any order. So finding nothing is not final. */
  #attemptAfter(waitMs: number, paths: readonly EntryPath[], suspect: Suspect): void {
    const { clock, stopped } = this.#engineLink
    if (stopped.snapshot() !== undefined) return
    const attempt = async (): Promise<void> => {
      const isReplaced = this.#suspects.get(JSON.stringify(paths)) !== suspect
      if (isReplaced) return
      const outcome = await this.#reunite(paths)
      if (outcome === 'unknown' || (outcome === 'nothing' && waitMs < delayMs.last))
        this.#attemptAfter(Math.min(waitMs * delayMs.growth, delayMs.last), paths, suspect)
      else suspect.quietUntilMs = clock.monotonicMs() + (outcome === 'reunited' ? 0 : delayMs.quiet)
    }
    const cancel = clock.schedule(waitMs, () => {
      this.#timers.delete(cancel)
      this.#lastAttempt = this.#lastAttempt.then(attempt)
    })
    this.#timers.add(cancel)
  }
}
