/**
 * The participant's side of a presence channel (a *room*), in which *visitors* share small states
 * such as cursor positions. A room lives in the memory of one peer, its *host*. The candidates for
 * that role are ranked by the room's preference list (`hosts.ts`).
 *
 * All visitors of this peer, such as its tabs, share one subscription, `#link`, to the first
 * candidate that is ready (`room-link.ts`). A `Stay` is one visitor's session. Its field `said` is
 * the published state, which is empty once the visitor has left. The host keeps each visitor under
 * a *lease*, and drops it if the subscription does not renew that lease for some seconds.
 *
 * When a higher-ranked candidate becomes ready, the subscription moves there. The old host is not
 * notified, and the visitors that it has reported are still shown for a few seconds, so that nobody
 * disappears during the move. If no candidate is ready, a member hosts the room itself. A client
 * cannot host, and only echoes its own visitors' states (`local-echo.ts`). Either way, the tabs of
 * one peer still see each other.
 */
import { Machine, Timer } from '../machine/io.ts'
import type { Stay, VisitStatus } from '../wire/messages.ts'
import type { Hosting } from './hosting.ts'
import { Hosts } from './hosts.ts'
import { LocalEcho } from './local-echo.ts'
import { RoomLink, type LinkHolder, type LinkDependencies } from './room-link.ts'
import { presenceMs, VisitorTable, type Entry } from './visitor-table.ts'

/**
 * A visitor's tab calls `show` each second, as a heartbeat. After this long without a call the tab
 * is closed or frozen, and its lease is no longer renewed.
 */
const staleMs = 1500

/** A room as a peer knows it. */
export interface RoomState {
  /** The visitors that publish a state, by their names in the visitor table. */
  readonly visitors: ReadonlyMap<string, Entry>
  /** The host's latest answer. */
  readonly status: VisitStatus
}

export interface VisitedDependencies extends LinkDependencies {
  readonly member: { readonly hosting: Hosting } | undefined
}

interface LocalSession {
  readonly stay: Stay
  readonly changedMs: number
  readonly shownMs: number
  readonly changed: () => void
}

export class VisitedRoom extends Machine<VisitedDependencies> implements LinkHolder, RoomState {
  readonly room: Uint8Array
  readonly visitorTable: VisitorTable = new VisitorTable(this.io, (name, entry) =>
    this.#changed(name, entry)
  )
  readonly isHost = false
  readonly visitors: Map<string, Entry> = new Map()
  status: VisitStatus = 'ok'
  readonly #hosts: Hosts
  readonly #sessions = new Map<string, LocalSession>()
  readonly #timer = new Timer(this.io, () => this.#sweep())
  readonly #ended: () => void
  #link: RoomLink | LocalEcho | undefined

  constructor(dependencies: VisitedDependencies, room: Uint8Array, ended: () => void) {
    super(dependencies)
    this.room = room
    this.#hosts = new Hosts(dependencies, room)
    this.#ended = ended
  }

  /**
   * Adds a visitor, updates its state, or records its heartbeat. A visitor whose `version` is 0 has
   * published no state yet, and only watches the others.
   */
  show(stay: Stay, changed: () => void): void {
    const known = this.#sessions.get(stay.id)
    const isNewer = stay.version > (known?.stay.version ?? 0)
    const own = known === undefined || isNewer ? { stay, changedMs: this.nowMs } : known
    this.#sessions.set(stay.id, { ...own, shownMs: this.nowMs, changed })
    this.#timer.by(this.nowMs + presenceMs.lease)
    const link = this.#link
    this.review()
    // If `review` has just made a new subscription, that one has sent all sessions already.
    if (link !== this.#link) return
    if (isNewer) link?.publish()
    else if (known !== undefined && this.#isStale(known)) link?.renew()
  }

  /** Chooses the host anew. Call it when the ring or the reachable peers may have changed. */
  review(): void {
    const candidates = this.#hosts.candidates()
    const host =
      candidates.find(peer => this.#hosts.isReady(peer)) ?? this.dependencies.routing.self
    if (host === this.#link?.host) return
    this.#link?.end()
    const hasHost =
      host !== this.dependencies.routing.self || this.dependencies.member !== undefined
    this.#link = hasHost
      ? new RoomLink(this.dependencies, this, host)
      : new LocalEcho(this.io, this, host)
  }

  sessionsToPublish(): readonly Stay[] {
    const isListed = (own: LocalSession): boolean => {
      const isPresent = own.stay.said.length > 0
      if (isPresent) return !this.#isStale(own)
      // A visitor's departure is published only while a host may still have its earlier state.
      return own.stay.version > 0 && this.nowMs - own.changedMs < presenceMs.lease
    }
    return [...this.#sessions.values()].filter(isListed).map(({ stay }) => stay)
  }

  answered(status: VisitStatus): void {
    if (status === this.status) return
    this.status = status
    this.#notifyListeners()
  }

  #isStale({ shownMs }: LocalSession): boolean {
    return this.nowMs - shownMs > staleMs
  }

  #changed(name: string, entry: Entry | undefined): void {
    if (entry === undefined || entry.said.length === 0) this.visitors.delete(name)
    else this.visitors.set(name, entry)
    this.#notifyListeners()
  }

  #notifyListeners(): void {
    for (const { changed } of this.#sessions.values()) changed()
  }

  #sweep(): void {
    for (const [id, { shownMs }] of this.#sessions) {
      if (shownMs + presenceMs.lease <= this.nowMs) this.#sessions.delete(id)
      else this.#timer.by(shownMs + presenceMs.lease)
    }
    if (this.#sessions.size > 0) return
    this.#link?.end()
    this.#ended()
  }
}
