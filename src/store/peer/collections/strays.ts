/**
 * Notices, in passing, that an entry which was read may be a *stray*: a replica of an entry whose
 * place is elsewhere (`README.md`). It then has the entry looked after in the background
 * (`reunion.ts`), as a read repair. A read that shows no trace of a move costs nothing here.
 */
import { RecentMap } from '../../../dynamo/core/containers/recent-map.ts'
import { editedEntriesMax, moveFollowedMs } from '../../../dynamo/core/limits.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import { arrivalOf, missedMoveMsOf } from '../../crdt/arrivals.ts'
import { ancestorsOf, areOneEntry } from '../../crdt/common-history.ts'
import type { DotStore } from '../../crdt/dot-store.ts'
import type { EntryPath } from '../../support/forwarding-address.ts'
import type { EngineLink } from '../service/engine-link.ts'

/** What a read has found: its siblings, their states, and the merge of those. */
export interface Sighting {
  readonly siblings: readonly SiblingInfo[]
  readonly stores: readonly DotStore[]
  readonly merged: DotStore
}

/**
 * `'unknown'` means that the owners could not be asked, and `'refused'` that further writes are of
 * no use for now.
 */
export type Outcome = 'reunited' | 'nothing' | 'unknown' | 'refused'
type Reunite = (paths: readonly EntryPath[]) => Promise<Outcome>

interface Suspect {
  /** The writes that have made the entry a suspect. The same ones are left alone for a while. */
  readonly cause: string
  /** `Infinity` while it is being looked after. */
  quietUntilMs: number
}

const delayMs = { first: 250, growth: 4, last: 64_000, quiet: 600_000 } as const

export class Strays {
  readonly #engineLink: Pick<EngineLink, 'clock' | 'stopped'>
  readonly #reunite: Reunite
  readonly #suspects = new RecentMap<string, Suspect>(editedEntriesMax)
  /** Where this tab has last seen a moved entry, by the writes that it goes back to. */
  readonly #places = new RecentMap<string, string>(4 * editedEntriesMax)
  /** The functions that cancel the timers. */
  readonly #timers = new Set<() => void>()
  /** One suspect at a time, so that a list full of them leaves room for the application's calls. */
  #last: Promise<unknown> = Promise.resolve()

  constructor(engineLink: Pick<EngineLink, 'clock' | 'stopped'>, reunite: Reunite) {
    this.#engineLink = engineLink
    this.#reunite = reunite
    engineLink.stopped.subscribe(reason => {
      if (reason !== undefined) for (const cancel of this.#timers) cancel()
    })
  }

  notice(path: EntryPath, { siblings, stores, merged }: Sighting): void {
    const twin = this.#twinOf(path, merged)
    if (twin !== undefined) this.#suspect([path, JSON.parse(twin) as EntryPath], '')
    else if (siblings.some(({ isMove }) => isMove) || !areOneEntry(stores))
      this.#suspect([path], siblings.map(({ dot }) => dot).join())
    else if (this.#isRecent(missedMoveMsOf(merged))) this.#suspect([path], '')
  }

  #isRecent(timeMs = -Infinity): boolean {
    return this.#engineLink.clock.wallMs() - timeMs < moveFollowedMs
  }

  /**
   * Another place at which this tab has seen the entry. If Ada and Ben move it to different lists,
   * neither copy shows that, and its source has no value that anybody would read.
   */
  #twinOf(path: EntryPath, store: DotStore): string | undefined {
    const arrival = arrivalOf(store)
    if (arrival === undefined || !this.#isRecent(arrival.timeMs)) return undefined
    const [here, source] = [path, arrival.from].map(each => JSON.stringify(each))
    let twin: string | undefined
    for (const ancestor of ancestorsOf(store)) {
      const name = arrival.origin + ancestor
      const last = this.#places.get(name)
      if (last === here) continue
      this.#places.set(name, here as string)
      if (last !== source) twin ??= last
    }
    return twin
  }

  #suspect(paths: readonly EntryPath[], cause: string): void {
    const name = JSON.stringify(paths)
    const known = this.#suspects.get(name)
    const isQuiet = known !== undefined && known.quietUntilMs > this.#engineLink.clock.monotonicMs()
    if (isQuiet && known.cause === cause) return
    const suspect = { cause, quietUntilMs: Infinity }
    this.#suspects.set(name, suspect)
    this.#lookAfter(delayMs.first, paths, suspect)
  }

  /** In a group, the writes of a move arrive in any order. So finding nothing is not final. */
  #lookAfter(waitMs: number, paths: readonly EntryPath[], suspect: Suspect): void {
    const { clock, stopped } = this.#engineLink
    if (stopped.snapshot() !== undefined) return
    const look = async (): Promise<void> => {
      if (this.#suspects.get(JSON.stringify(paths)) !== suspect) return
      const outcome = await this.#reunite(paths)
      if (outcome === 'unknown' || (outcome === 'nothing' && waitMs < delayMs.last))
        this.#lookAfter(Math.min(waitMs * delayMs.growth, delayMs.last), paths, suspect)
      else suspect.quietUntilMs = clock.monotonicMs() + (outcome === 'reunited' ? 0 : delayMs.quiet)
    }
    const cancel = clock.schedule(waitMs, () => {
      this.#timers.delete(cancel)
      this.#last = this.#last.then(look)
    })
    this.#timers.add(cancel)
  }
}
