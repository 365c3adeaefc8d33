/**
 * Estimates clock skew, so that a wrong date on one device neither hides nor deletes live values.
 * Values can have an expiry time. If Ada's laptop is a day ahead, she must not take today's values
 * for expired. This file gives two results:
 *
 * - `leadMs`, the *lead*: how far this peer's wall clock is ahead of the slowest server's. A reader
 *   subtracts it from its own time, so a value expires only when its time has come both here and
 *   on those servers. The lead is stored, for a start without a network.
 * - `agreedMs`: the wall time that most clocks have reached. A delete cannot be undone, so timed
 *   deletes go by this time, which one server with a wrong date can neither advance nor hold back.
 *
 * A server tells its time when a connection opens. A frozen page may read that message an hour
 * late, and must not conclude that its own clock is an hour ahead. So a message gives only two
 * bounds for the lead, as in NTP. The server has read its clock before the message arrived, and
 * after this peer asked for it (or started, if it did not ask).
 *
 * Say that Ada's page starts at 9:00, and at 10:00 reads a message that says 9:01. Her lead is then
 * between -1 and 59 minutes. With bounds so far apart, she keeps her present lead if it lies
 * between them, and otherwise takes the nearer bound. If the true lead may be well above that, she
 * asks the server again. She also asks when her wall clock jumps against her monotonic one, because
 * the clock was set or the device has slept.
 *
 * The members whose clocks count for `agreedMs` are its *time sources*. They are the other servers
 * that store data. In a group of browsers without a server, they are the other browsers, and while
 * none of those is online, a time from the group's mailbox at a relay stands in. A browser's clock
 * never changes the lead, because a friend's date is no more likely to be right than this peer's.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { isFullyReplicated } from '../../core/ring/full-replication.ts'
import type { BatchOperation } from '../machine/effect.ts'
import { Machine, type Instant } from '../machine/io.ts'
import { encodeNumber } from '../machine/storage-layout.ts'
import { spawn, type Task } from '../machine/task.ts'
import type { MessageOf } from '../wire/messages.ts'
import { clockLeadKey, storedLeadMs } from './clock-lead.ts'
import type { FailureDetector } from './failure-detector.ts'
import type { Membership } from './membership.ts'

/** A smaller lead, or change of it, may be only the time that a message took. */
const toleranceMs = 2000
/**
 * If no other clock can confirm that of a server or of a group's browser, `agreedMs` distrusts it
 * for this long after the start. That leaves time for a wrong date to be corrected before it
 * deletes anything.
 */
export const clockDistrustMs = 600_000

/** One reading of a server's clock. */
interface ClockSample {
  readonly leadMs: number
  /** The largest lead that fits the message. */
  readonly mostMs: number
  /** True if the bounds were far apart, so that the true lead may be well above `leadMs`. */
  readonly isUncertain: boolean
  /** This peer's wall time less its monotonic time, at that moment. */
  readonly offsetMs: number
  /** When the server was last asked for a new reading. It limits the rate of such requests. */
  askedAtMs: number
  /** True once the server's clock has turned out to be later than this sample says (`refute`). */
  isRefuted?: true
}

export class ServerClocks extends Machine<{
  readonly self: PeerId
  readonly membership: Membership
  readonly hasMailbox: boolean
  readonly routing: { ring(): { readonly replicas: number } }
  readonly detector: Pick<FailureDetector, 'isConnected'>
}> {
  readonly #samples = new Map<PeerId, ClockSample>()
  /**
   * The browsers that this peer has asked for their time. A browser tells it only on request, so
   * this set also says which of the `#samples` are from browsers, and not from servers.
   */
  readonly #askedBrowsers = new Set<PeerId>()
  #leadMs: number | undefined
  #mailboxWallMs = 0
  #startedWallMs = 0
  /**
   * When this run began. It is `Infinity` before `load`, so that the peer has not run for any time.
   */
  #startedMs = Infinity

  /** How far this peer's clock is ahead. It is 0 for a clock that is right, or behind. */
  get leadMs(): number {
    return this.#leadMs ?? 0
  }

  /**
   * Like `leadMs`, but on a server it includes a jump of its own clock that has not been measured
   * yet. A server does not sleep, so if its wall clock has jumped ahead, somebody has set it. Until
   * another server has told its time again, the jump is added to the lead. Otherwise an update in
   * that moment would take a live value for expired, and replace it.
   */
  get leadNowMs(): number {
    if (this.dependencies.membership.record?.durable !== true) return this.leadMs
    const ownOffsetMs = this.io.now.wallMs - this.nowMs
    let leadMs = this.leadMs
    for (const sample of this.#samples.values()) {
      if (this.#isCurrent(sample)) return this.leadMs
      leadMs = Math.max(leadMs, Math.round(sample.leadMs + ownOffsetMs - sample.offsetMs))
    }
    return leadMs
  }

  /** True if no other member's clock could ever confirm this peer's. */
  get isAlone(): boolean {
    return this.#timeSources().length === 0 && !(this.#isBrowser && this.dependencies.hasMailbox)
  }

  /**
   * The wall time that this peer and most of the connected time sources have reached. It is 0 until
   * one of them has told its time. Where there are none, it is 0 until this peer has run for a while.
   */
  agreedMs({ ms, wallMs }: Instant): number {
    if (this.isAlone) {
      // A browser outside a group trusts its clock at once. Other peers wait `clockDistrustMs`.
      const isTrusted = this.#isBrowser && !this.#isBrowserOfGroup
      return isTrusted || ms - this.#startedMs >= clockDistrustMs ? wallMs : 0
    }
    // Each sample counts with its largest possible lead, which gives the earliest time that its
    // source may have. So a late message can only delay a delete.
    const leadsMs = this.#timeSources().flatMap(peer => {
      const sample = this.#samples.get(peer)
      return sample !== undefined && this.#isCurrent(sample, wallMs - ms) ? sample.mostMs : []
    })
    if (leadsMs.length === 0) return Math.min(wallMs, this.#mailboxWallMs)
    // The median, in which this peer's own clock counts with a lead of 0.
    const sortedMs = [0, ...leadsMs].toSorted((a, b) => a - b)
    const leadMs = sortedMs[Math.floor(sortedMs.length / 2)] ?? 0
    return leadMs < toleranceMs ? wallMs : wallMs - leadMs
  }

  /**
   * Translates a monotonic time of this peer into the server's wall time, or gives 0 if that clock
   * is unknown. The result is early by the time that the server's message took.
   */
  wallMsAt(server: PeerId, atMs: number): number {
    const sample = this.#samples.get(server)
    if (sample === undefined || sample.isRefuted === true) return 0
    return Math.min(Math.ceil(atMs + sample.offsetMs - sample.mostMs), Number.MAX_SAFE_INTEGER)
  }

  /**
   * Call when the server's clock is later than {@link wallMsAt} has said. A put finds that out when
   * the server refuses it as past its deadline, although it still has time. The server's clock then
   * counts as unknown, until the server has told its time again.
   */
  refute(server: PeerId): void {
    const sample = this.#samples.get(server)
    if (sample !== undefined) sample.isRefuted = true
    this.#ask(server)
  }

  /**
   * Asks the time sources again. A server does not say when its clock is set, so one that was
   * behind may be right by now.
   */
  askAgain(): void {
    const servers = this.#otherServers()
    for (const peer of this.#timeSources()) {
      if (servers.includes(peer)) this.#ask(peer)
      else this.#askBrowserOnce(peer)
    }
  }

  *load(): Task {
    this.#startedMs = this.nowMs
    this.#startedWallMs = this.io.now.wallMs
    const [row] = (yield* this.io.read([clockLeadKey])) ?? []
    this.#leadMs ??= storedLeadMs(row)
  }

  /**
   * Sends this peer's time. A server does so for each peer that connects or asks, and a group's
   * browser only for one that asks. `askedMs` is the asker's own wall time, which the answer brings
   * back to it. It is 0 if the peer has not asked.
   */
  tell(peer: PeerId, askedMs = 0): void {
    const isServer = this.dependencies.membership.record?.durable === true
    if (isServer || (askedMs > 0 && this.#isBrowserOfGroup))
      this.io.send(peer, { type: 'clock', wallMs: this.#wireWallMs, askedMs })
  }

  /**
   * Takes another peer's time. `askedMs` is this peer's wall time when it asked, or 0 if it did
   * not. The true lead lies between `leastMs` and `mostMs`.
   */
  told(from: PeerId, { wallMs, askedMs }: MessageOf<'clock'>): void {
    const ownMs = this.io.now.wallMs
    const leastMs = (askedMs || this.#startedWallMs) - wallMs
    const mostMs = ownMs - wallMs
    // Close bounds give the lead. With wide bounds, the present lead is only moved into them.
    const areBoundsClose = mostMs - leastMs < toleranceMs
    const estimateMs = areBoundsClose ? mostMs : Math.min(Math.max(this.leadMs, leastMs), mostMs)
    const isUncertain = mostMs - estimateMs >= toleranceMs
    this.#samples.set(from, {
      leadMs: Math.round(estimateMs),
      mostMs,
      isUncertain,
      offsetMs: ownMs - this.nowMs,
      askedAtMs: -Infinity
    })
    this.heard(from)
    if (!this.#askedBrowsers.has(from)) this.#updateLead()
  }

  /** Takes the largest lead over any server, and stores it unless it has hardly changed. */
  #updateLead(): void {
    const serverLeadsMs = [...this.#samples]
      .filter(([peer, sample]) => this.#isCurrent(sample) && !this.#askedBrowsers.has(peer))
      .map(([, sample]) => sample.leadMs)
    const measuredMs = Math.max(...serverLeadsMs)
    const leadMs = measuredMs < toleranceMs ? 0 : measuredMs
    if (this.#leadMs !== undefined && Math.abs(leadMs - this.#leadMs) < toleranceMs) return
    this.#leadMs = leadMs
    const row: BatchOperation =
      leadMs === 0
        ? { type: 'delete', key: clockLeadKey }
        : { type: 'put', key: clockLeadKey, value: encodeNumber(leadMs) }
    spawn(this.io.write([row]))
  }

  /**
   * Takes a time from the group's mailbox: the time at which another member wrote to it, or the
   * relay's time if that is earlier. `agreedMs` uses it while no time source is online.
   */
  toldByMailbox(wallMs: number): void {
    this.#mailboxWallMs = wallMs
  }

  /** Call when a peer is heard from. It is asked for its time again if its sample is in doubt. */
  heard(from: PeerId): void {
    const sample = this.#samples.get(from)
    if (sample === undefined) return
    if (!this.#isCurrent(sample) || sample.isUncertain || sample.isRefuted === true) this.#ask(from)
  }

  disconnected(peer: PeerId): void {
    this.#samples.delete(peer)
    this.#askedBrowsers.delete(peer)
  }

  /**
   * Asks a peer that has told its time before to tell it again. A `wallMs` of 0 means a request.
   */
  #ask(peer: PeerId): void {
    const sample = this.#samples.get(peer)
    if (sample === undefined || this.nowMs - sample.askedAtMs < toleranceMs) return
    sample.askedAtMs = this.nowMs
    this.io.send(peer, { type: 'clock', wallMs: 0, askedMs: this.#wireWallMs })
  }

  #askBrowserOnce(peer: PeerId): void {
    if (this.#askedBrowsers.has(peer) || !this.dependencies.detector.isConnected(peer)) return
    this.#askedBrowsers.add(peer)
    this.io.send(peer, { type: 'clock', wallMs: 0, askedMs: this.#wireWallMs })
  }

  get #isBrowser(): boolean {
    return this.dependencies.membership.record?.durable === false
  }

  /** True for a browser in a cluster with full replication. */
  get #isBrowserOfGroup(): boolean {
    return this.#isBrowser && isFullyReplicated(this.dependencies.routing.ring())
  }

  /**
   * The members whose clocks count for `agreedMs`. A browser that was evicted from a group is among
   * them, because it may come back. Only one that has left is not.
   */
  #timeSources(): readonly PeerId[] {
    const servers = this.#otherServers()
    if (servers.length > 0 || !this.#isBrowserOfGroup) return servers
    const { self, membership } = this.dependencies
    return membership.view
      .all()
      .filter(({ peerId, status }) => peerId !== self && status !== 'left')
      .map(({ peerId }) => peerId)
  }

  #otherServers(): readonly PeerId[] {
    const { self, membership } = this.dependencies
    return membership.view.ringMembers
      .filter(({ peerId, durable, weight }) => durable && weight > 0 && peerId !== self)
      .map(({ peerId }) => peerId)
  }

  /** The time for a message, in which 0 means none. */
  get #wireWallMs(): number {
    return Math.max(Math.floor(this.io.now.wallMs), 1)
  }

  /** True if this peer's wall clock has not jumped since the sample was taken. */
  #isCurrent({ offsetMs }: ClockSample, ownOffsetMs = this.io.now.wallMs - this.nowMs): boolean {
    return Math.abs(ownOffsetMs - offsetMs) < toleranceMs
  }
}
