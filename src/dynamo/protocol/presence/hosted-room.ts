/**
 * The server side of a presence channel, or *room*. A room lives in the memory of one peer, its
 * *host*. Other peers send it `visit` messages, which begin and renew two kinds of lease:
 * - A *reader* is a peer that subscribes to the room, and is sent its changes.
 * - A *visitor* is one participant whom a peer publishes in the room. A peer may have several. On
 *   the wire a visitor is a `Stay`, whose field `said` is her state, such as a cursor position.
 *
 * A host's *guests* are the visitors whose leases it holds itself, unlike those that it hears of
 * from another host.
 *
 * Each peer chooses its host from the same ranked list of candidates, so usually all choose the
 * same. But say that Ada reaches the first candidate, A, while Ben reaches only the second, B. The
 * room then has two hosts. A host subscribes to every candidate that ranks above it, so B
 * subscribes to A. A host also subscribes to each host that reads from it, so A subscribes to B.
 * Each passes the other's guests on to its own readers, so Ada and Ben see each other as long as A
 * and B are connected.
 */
import { Counts } from '../../core/containers/counts.ts'
import type { FairShare } from '../../core/fair-share.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { roomParticipantsMax, visitorsMax, visitorsOfPeerMax } from '../../core/limits.ts'
import type { Gate } from '../access/gate.ts'
import type { Rights } from '../access/rights.ts'
import { Machine, Timer } from '../machine/io.ts'
import type { MessageOf, Stay, VisitStatus } from '../wire/messages.ts'
import { Hosts } from './hosts.ts'
import { RoomLink, type LinkHolder, type LinkDependencies } from './room-link.ts'
import { RoomLog } from './room-log.ts'
import { RoomReaders } from './room-readers.ts'
import { nameOf, presenceMs, VisitorTable } from './visitor-table.ts'

/**
 * If the timer that expires leases fires more than this late, the host was busy or suspended.
 * Renewals may then have arrived that it has not read yet, so it expires no lease at that time.
 */
const lateMs = 500

export interface HostedDependencies extends LinkDependencies {
  readonly gate: Gate
  readonly rights: Rights
}

/** What the rooms of one host share. */
export interface HostResources {
  /**
   * Counts the guests and readers of all the host's rooms together, by the peer that they belong
   * to.
   */
  readonly capacity: FairShare<PeerId>
  readonly nextVersion: () => number
}

export class HostedRoom extends Machine<HostedDependencies> implements LinkHolder {
  readonly room: Uint8Array
  readonly visitorTable: VisitorTable = new VisitorTable(this.io, (name, entry) => {
    this.#log.set(name, entry)
    this.#readers.changed()
  })
  readonly isHost = true
  readonly #capacity: HostResources['capacity']
  readonly #hosts: Hosts
  readonly #log: RoomLog
  readonly #readers: RoomReaders
  readonly #guests = this.visitorTable.open()
  readonly #leases = new Map<string, { readonly peer: PeerId; untilMs: number }>()
  readonly #guestCounts = new Counts<PeerId>()
  readonly #links = new Map<PeerId, RoomLink>()
  readonly #timer = new Timer(this.io, () => this.#sweep())
  readonly #ended: () => void
  #sweepDueMs: number

  constructor(
    dependencies: HostedDependencies,
    resources: HostResources,
    room: Uint8Array,
    ended: () => void
  ) {
    super(dependencies)
    this.room = room
    this.#capacity = resources.capacity
    this.#hosts = new Hosts(dependencies, room)
    this.#log = new RoomLog(resources.nextVersion)
    this.#readers = new RoomReaders({
      io: this.io,
      log: this.#log,
      mayRead: peer => dependencies.rights.mayVisit(peer, 'read', room)
    })
    this.#ended = ended
    this.#sweepDueMs = this.nowMs + presenceMs.lease
    this.#timer.at(this.#sweepDueMs)
  }

  /** True if this message belongs to an existing subscription. */
  knows(from: PeerId, { id }: MessageOf<'visit'>): boolean {
    return this.#readers.find(from, id) !== undefined
  }

  /**
   * Takes a `visit` message, which subscribes its sender, and adds or renews that peer's visitors.
   */
  visit(from: PeerId, visit: MessageOf<'visit'>): void {
    const existing = this.#readers.find(from, visit.id)
    if (existing === undefined) this.#capacity.take(from, 1)
    this.#readers.heard(existing ?? this.#readers.add(from, visit), visit, this.#admit(from, visit))
    if (existing === undefined) this.review()
  }

  /**
   * Subscribes to the other hosts that may have visitors of this room. That is done only while this
   * host has a reader that is not itself a host. Otherwise two hosts would keep each other's
   * subscriptions, and with them the room, alive for ever.
   */
  review(): void {
    const wanted = new Set(
      this.#otherHosts().filter(
        host => host !== this.dependencies.routing.self && this.#hosts.isReady(host)
      )
    )
    for (const [host, link] of this.#links) {
      if (wanted.has(host)) continue
      link.end()
      this.#links.delete(host)
    }
    for (const host of wanted)
      if (!this.#links.has(host)) this.#links.set(host, new RoomLink(this.dependencies, this, host))
  }

  /** A host that subscribes to another host only reads, and publishes no visitors there. */
  sessionsToPublish(): readonly Stay[] {
    return []
  }

  /**
   * Is called with another host's answer to this host's subscription. Even a refusal needs no
   * action here, because the `RoomLink` asks again at its next renewal.
   */
  answered(): void {}

  /** Returns the candidates that rank above this host, and the hosts that subscribe to this one. */
  #otherHosts(): readonly PeerId[] {
    const { routing, gate } = this.dependencies
    const readers = [...this.#readers.all.values()]
    if (gate.isClient || readers.every(({ isHost }) => isHost)) return []
    const candidates = this.#hosts.candidates()
    const better = candidates.includes(routing.self)
      ? candidates.slice(0, candidates.indexOf(routing.self))
      : candidates
    return [...better, ...readers.filter(({ isHost }) => isHost).map(({ peer }) => peer)]
  }

  /**
   * Adds or updates the visitors in `said`, for which the message has a state. Then it extends
   * their leases, and those of the visitors in `renewed`, for which it has only the ids.
   */
  #admit(from: PeerId, { said, renewed }: MessageOf<'visit'>): VisitStatus {
    if (said.length + renewed.length === 0) return 'ok'
    if (!this.dependencies.rights.mayVisit(from, 'write', this.room)) return 'read-only'
    const refused = said.filter(stay => !this.#enter(from, stay))
    for (const id of [...renewed, ...said.map(stay => stay.id)]) {
      const lease = this.#leases.get(nameOf(from, id))
      if (lease !== undefined) lease.untilMs = this.nowMs + presenceMs.lease
    }
    return refused.length > 0 ? 'full' : 'ok'
  }

  /** Adds a visitor, or updates its state. Returns false if it would exceed a limit. */
  #enter(peer: PeerId, { id, version, said }: Stay): boolean {
    const name = nameOf(peer, id)
    if (!this.#leases.has(name)) {
      const isWithinLimits =
        this.#leases.size < visitorsMax && (this.#guestCounts.get(peer) ?? 0) < visitorsOfPeerMax
      if (!isWithinLimits || !this.#capacity.hasCapacity(peer, roomParticipantsMax)) return false
      this.#capacity.take(peer, 1)
      this.#guestCounts.add(peer, 1)
      this.#leases.set(name, { peer, untilMs: 0 })
    }
    if (version > (this.#guests.get(name)?.version ?? 0))
      this.visitorTable.set(this.#guests, name, {
        peer,
        id,
        version,
        said: said.slice(),
        isRelayed: false
      })
    return true
  }

  /** Removes the guests and readers whose leases have expired. When none is left, the room ends. */
  #sweep(): void {
    if (this.nowMs - this.#sweepDueMs > lateMs) {
      // The waiting renewals get time to be read. `Infinity` keeps the next sweep from counting as
      // late.
      this.#sweepDueMs = Number.POSITIVE_INFINITY
      return this.#timer.after(presenceMs.renewal)
    }
    for (const [name, { peer }] of this.#removeExpired(this.#leases)) {
      this.#guestCounts.add(peer, -1)
      this.visitorTable.set(this.#guests, name, undefined)
    }
    this.#removeExpired(this.#readers.all)
    this.review()
    const leases = [...this.#leases.values(), ...this.#readers.all.values()]
    this.#sweepDueMs = leases.reduce(
      (firstMs, { untilMs }) => Math.min(firstMs, untilMs),
      Number.POSITIVE_INFINITY
    )
    if (leases.length > 0) this.#timer.at(this.#sweepDueMs)
    else this.#ended()
  }

  #removeExpired<Lease extends { readonly peer: PeerId; readonly untilMs: number }>(
    leases: Map<string, Lease>
  ): [string, Lease][] {
    const expired = [...leases].filter(([, { untilMs }]) => untilMs <= this.nowMs)
    for (const [name, { peer }] of expired) {
      leases.delete(name)
      this.#capacity.giveBack(peer, 1)
    }
    return expired
  }
}
