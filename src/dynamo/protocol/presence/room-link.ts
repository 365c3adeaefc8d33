/**
 * A peer's subscription to a presence channel (a *room*) at the peer that hosts it. It publishes
 * the states of this peer's participants (*visitors*), renews their leases, and keeps a local copy
 * of the room in a `VisitorTable`. A `Stay` is the session of one visitor. Its field `said` is the
 * published state, and its `version` counts the changes of that state. The room as a whole has a
 * version of its own.
 *
 * An update gets no acknowledgement of its own. A visitor's state is sent again until it appears in
 * the local copy. The answer to each renewal has the host's version of the room, which reveals a
 * lost batch of changes.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { messageEntriesMax } from '../../core/limits.ts'
import { Machine, Timer, type Io } from '../machine/io.ts'
import type { Rpc } from '../membership/rpc.ts'
import { waits } from '../partition/routing.ts'
import type { MessageOf, RoomChanges, Stay, VisitStatus } from '../wire/messages.ts'
import type { HostDependencies } from './hosts.ts'
import { costOf, flow, expiredEntry } from './room-flow.ts'
import { nameOf, presenceMs, type Entry, type VisitorTable, type Source } from './visitor-table.ts'

/** Least time between two messages with changes of this peer's visitors. */
const sendEveryMs = 50
/** Renewals without an answer, after which the copy counts as lost. */
const unansweredMax = 5

export interface LinkDependencies extends HostDependencies {
  readonly io: Io
  readonly rpc: Rpc
}

/**
 * The room that owns a link: a `VisitedRoom`, or a `HostedRoom` that subscribes to another host.
 */
export interface LinkHolder {
  readonly room: Uint8Array
  readonly visitorTable: VisitorTable
  /**
   * True if the holder hosts the room itself. It then wants only the visitors who hold their leases
   * at the other host, and not those whom the other host has merely heard of.
   */
  readonly isHost: boolean
  /** The sessions to publish and renew at the host. */
  sessionsToPublish(): readonly Stay[]
  answered(status: VisitStatus): void
}

export class RoomLink extends Machine<LinkDependencies> {
  readonly replyType = 'visitors'
  readonly host: PeerId
  readonly #holder: LinkHolder
  readonly #renewal = new Timer(this.io, () => this.#renewalDue())
  readonly #sendTimer = new Timer(this.io, () =>
    this.#send(false, this.#holder.sessionsToPublish())
  )
  /** The subscription id. It changes whenever the local copy is started again. */
  #id: number
  /** This link's part of the visitor table: the visitors that this host has reported. */
  #source: Source
  /** The visitors by *slot*, which is the short id that the host gives each (`room-log.ts`). */
  #slots = new Map<number, Pick<Entry, 'peer' | 'id'>>()
  /** The version of the room that the local copy has. It is 0 before the first snapshot. */
  #version = 0
  /** True from a missed batch of changes until the host has sent what is missing. */
  #isBehind = false
  /**
   * For flow control: the cost (`room-flow.ts`) of the changes that have arrived since the last
   * message to the host. Each message acknowledges them.
   */
  #unacknowledgedCost = 0
  #askedMs = 0
  #unansweredRenewals = 0
  #publishedMs = Number.NEGATIVE_INFINITY

  constructor(dependencies: LinkDependencies, holder: LinkHolder, host: PeerId) {
    super(dependencies)
    this.host = host
    this.#holder = holder
    this.#id = dependencies.rpc.expect<'visitors'>(this)
    this.#source = holder.visitorTable.open()
    this.renew()
  }

  /** Schedules a send, because the state of one of this peer's visitors has changed. */
  publish(): void {
    this.#sendTimer.by(Math.max(this.nowMs, this.#publishedMs + sendEveryMs))
  }

  renew(): void {
    this.#askedMs = this.nowMs
    this.#unansweredRenewals += 1
    this.#renewal.at(this.dependencies.detector.times.dueMs(this.host, this.nowMs, waits.replyMs))
    this.#send(true, this.#holder.sessionsToPublish())
  }

  end(): void {
    this.#renewal.stop()
    this.#sendTimer.stop()
    this.dependencies.rpc.forget(this.#id)
    // This host's visitors stay in the table for a moment, so that they do not flicker while the
    // next subscription brings them again.
    this.#holder.visitorTable.fade(this.#source)
  }

  replied(from: PeerId, { status, from: base, to, changes }: MessageOf<'visitors'>): void {
    if (from !== this.host) return
    // A message without changes answers a renewal. Changes lead from the version `base` to `to`,
    // and a `base` of 0 makes them a snapshot.
    if (changes === undefined) this.#answered(status, to)
    else if (base > this.#version) this.#fellBehind()
    else if (to > this.#version) this.#applyChanges(changes, base === 0, to)
  }

  /** Called when a message could not be sent. Nothing is to do: the next renewal tries again. */
  unsent(): void {}

  #answered(status: VisitStatus, hostVersion: number): void {
    this.#unansweredRenewals = 0
    // The host has forgotten this subscription, so a new one begins with an empty copy.
    if (status === 'not-owner') {
      this.#resubscribe()
      return this.renew()
    }
    this.#renewal.at(this.#askedMs + (this.#isBehind ? waits.replyMs : presenceMs.renewal))
    // This peer may not see the room. So its copy is dropped at once, and the next renewal asks
    // again.
    if (status === 'forbidden') {
      this.#holder.visitorTable.close(this.#source)
      this.#resubscribe()
    } else if (hostVersion > this.#version) this.#fellBehind()
    this.#holder.answered(status)
  }

  #fellBehind(): void {
    if (this.#isBehind) return
    this.#isBehind = true
    this.renew()
  }

  #applyChanges(changes: RoomChanges, isSnapshot: boolean, version: number): void {
    if (isSnapshot) {
      const listed = new Set(changes.entries.map(({ slot }) => slot))
      for (const slot of this.#slots.keys())
        if (!listed.has(slot)) this.#applyEntry(expiredEntry(slot))
    }
    for (const entry of changes.entries) this.#applyEntry(entry)
    this.#version = version
    this.#isBehind = false
    this.#unacknowledgedCost += costOf(changes)
    if (this.#unacknowledgedCost >= flow.acknowledged) this.#send(false, [])
  }

  #applyEntry({
    slot,
    version,
    said,
    isRelayed,
    who: sentIdentity
  }: RoomChanges['entries'][number]): void {
    const { visitorTable, isHost } = this.#holder
    // The host sends a visitor's identity only with its first entry.
    const hasFreeSlot = this.#slots.size < messageEntriesMax
    const who = this.#slots.get(slot) ?? (hasFreeSlot ? sentIdentity : undefined)
    if (who === undefined) return
    // The version 0 means that the visitor has gone.
    if (version === 0) this.#slots.delete(slot)
    else this.#slots.set(slot, who)
    // A *relayed* entry is one that its sender has from another host. If this link belongs to a
    // host, it ignores those, and marks the rest as relayed in turn. Otherwise two hosts would keep
    // a vanished visitor alive for ever, by passing it back and forth.
    const isWanted = version > 0 && !(isHost && isRelayed)
    const entry = { ...who, version, said: said.slice(), isRelayed: isHost || isRelayed }
    visitorTable.set(this.#source, nameOf(who.peer, who.id), isWanted ? entry : undefined)
  }

  #renewalDue(): void {
    const askedMs = this.#askedMs
    const unanswered = this.#unansweredRenewals
    if (unanswered >= unansweredMax && this.#version > 0) this.#resubscribe()
    this.renew()
    // This comes last, because the holder ends the link when the host becomes a suspect.
    if (unanswered > 0) this.dependencies.detector.missed(this.host, askedMs)
  }

  #resubscribe(): void {
    this.end()
    this.#id = this.dependencies.rpc.expect<'visitors'>(this)
    this.#source = this.#holder.visitorTable.open()
    this.#slots = new Map()
    this.#version = 0
    this.#isBehind = false
    this.#renewal.after(presenceMs.renewal)
  }

  /**
   * Sends the host those states of `stays` that it lacks. With `isRenewal`, the message also renews
   * the leases of the other stays. Without any stays, it only acknowledges the host's changes.
   */
  #send(isRenewal: boolean, stays: readonly Stay[]): void {
    if (this.dependencies.neighbourhood.needsDialling(this.host)) return
    const said = stays.filter(stay => !this.#hostHas(stay))
    const renewed = isRenewal ? stays.filter(stay => this.#hostHas(stay)).map(({ id }) => id) : []
    const { room, isHost } = this.#holder
    if (said.length > 0) this.#publishedMs = this.nowMs
    this.#unacknowledgedCost = 0
    const copy = { id: this.#id, version: this.#version, isBehind: this.#isBehind }
    this.io.send(this.host, { type: 'visit', room, isHost, isRenewal, said, renewed, ...copy })
  }

  /** True if the host has this state from this peer itself. */
  #hostHas({ id, version }: Stay): boolean {
    const entry = this.#source.get(nameOf(this.dependencies.routing.self, id))
    return entry !== undefined && !entry.isRelayed && entry.version >= version
  }
}
