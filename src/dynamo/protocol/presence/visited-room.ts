/**
 * A presence room in which this peer has visitors. They share one link, which goes to the best host
 * that can be asked.
 *
 * When another host is better, the link moves there. The old host is told nothing, and its copy
 * fades. So each visitor is in both places for a while, and nobody blinks out. With no host at all,
 * a member hosts the room itself, and a client has `local-echo.ts`. So its tabs still see each
 * other.
 */
import { Machine, Timer } from '../machine/io.ts'
import type { Stay, VisitStatus } from '../wire/messages.ts'
import type { Hosting } from './hosting.ts'
import { Hosts } from './hosts.ts'
import { LocalEcho } from './local-echo.ts'
import { RoomLink, type LinkHolder, type LinkDependencies } from './room-link.ts'
import { presenceMs, Roster, type Entry } from './roster.ts'

/**
 * A visitor's tab shows it again each second. After this silence the tab is closed or frozen, and
 * the lease is left to run out.
 */
const staleMs = 1500

/** A room as a peer knows it. */
export interface RoomState {
  /** The visitors that show themselves, by their names in the roster. */
  readonly visitors: ReadonlyMap<string, Entry>
  /** The host's latest answer. */
  readonly status: VisitStatus
}

export interface VisitedDependencies extends LinkDependencies {
  readonly member: { readonly hosting: Hosting } | undefined
}

interface OwnStay {
  readonly stay: Stay
  readonly changedMs: number
  readonly shownMs: number
  readonly changed: () => void
}

export class VisitedRoom extends Machine<VisitedDependencies> implements LinkHolder, RoomState {
  readonly room: Uint8Array
  readonly roster: Roster = new Roster(this.io, (name, entry) => this.#changed(name, entry))
  readonly isHost = false
  readonly visitors: Map<string, Entry> = new Map()
  status: VisitStatus = 'ok'
  readonly #hosts: Hosts
  readonly #own = new Map<string, OwnStay>()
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
   * Enters a visitor, changes it, or says that it is still there. A visitor with version 0 only
   * observes.
   */
  show(stay: Stay, changed: () => void): void {
    const known = this.#own.get(stay.id)
    const isNewer = stay.version > (known?.stay.version ?? 0)
    const own = known === undefined || isNewer ? { stay, changedMs: this.nowMs } : known
    this.#own.set(stay.id, { ...own, shownMs: this.nowMs, changed })
    this.#timer.by(this.nowMs + presenceMs.lease)
    const link = this.#link
    this.review()
    if (link !== this.#link) return
    if (isNewer) link?.tell()
    else if (known !== undefined && this.#isStale(known)) link?.renew()
  }

  /** The ring or the reachable peers may have changed. */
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

  stays(): readonly Stay[] {
    // That a visitor has gone needs saying only while a host may still keep what it said before.
    const isListed = (own: OwnStay): boolean =>
      own.stay.said.length > 0
        ? !this.#isStale(own)
        : own.stay.version > 0 && this.nowMs - own.changedMs < presenceMs.lease
    return [...this.#own.values()].filter(isListed).map(({ stay }) => stay)
  }

  answered(status: VisitStatus): void {
    if (status === this.status) return
    this.status = status
    this.#tell()
  }

  #isStale({ shownMs }: OwnStay): boolean {
    return this.nowMs - shownMs > staleMs
  }

  #changed(name: string, entry: Entry | undefined): void {
    if (entry === undefined || entry.said.length === 0) this.visitors.delete(name)
    else this.visitors.set(name, entry)
    this.#tell()
  }

  #tell(): void {
    for (const { changed } of this.#own.values()) changed()
  }

  #sweep(): void {
    for (const [id, { shownMs }] of this.#own) {
      if (shownMs + presenceMs.lease <= this.nowMs) this.#own.delete(id)
      else this.#timer.by(shownMs + presenceMs.lease)
    }
    if (this.#own.size > 0) return
    this.#link?.end()
    this.#ended()
  }
}
