/**
 * How far this peer's wall clock is ahead of those of the servers. A reader takes a value for
 * overdue only when its time has come by all of these clocks. Otherwise a device with a wrong date
 * would hide values that are alive, and its edits would replace them.
 *
 * A durable peer tells its time when a connection opens. The lead is stored, for a start without a
 * network. When this peer's wall clock jumps against its monotonic one, the clock was set or the
 * device has slept. Only a server can tell which, so it is asked again.
 *
 * A message may be late, as for a page that was frozen. So it gives only bounds, as in NTP: the
 * server has read its clock before the message arrived, and after it was asked, or else after this
 * run began. Where these are far apart, the lead changes no more than they prove, and the server is
 * asked again.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { Machine } from '../machine/io.ts'
import { decodeNumber, encodeNumber, metaKey } from '../machine/storage-layout.ts'
import { spawn, type Task } from '../machine/task.ts'
import type { MessageOf } from '../wire/messages.ts'
import type { Membership } from './membership.ts'

export const clockLeadKey: Uint8Array = metaKey('clock-lead')

/** The lead that a stored row tells. */
export function storedLeadMs(row: Uint8Array | undefined): number {
  try {
    return row === undefined ? 0 : decodeNumber(row)
  } catch {
    return 0
  }
}

/** A smaller lead, or change of it, may be only the time that a message took. */
const toleranceMs = 2000

/** What a server has told. */
interface Told {
  readonly leadMs: number
  /** True if the lead may be larger. */
  readonly isVague: boolean
  /** This peer's wall time less its monotonic time, at that moment. */
  readonly offsetMs: number
  askedAtMs: number
}

export class ServerClocks extends Machine<{
  readonly membership: Membership
}> {
  readonly #told = new Map<PeerId, Told>()
  #leadMs: number | undefined
  #startedWallMs = 0

  /** 0 for a clock that is right, or behind. */
  get leadMs(): number {
    return this.#leadMs ?? 0
  }

  *load(): Task {
    this.#startedWallMs = this.io.now.wallMs
    const [row] = (yield* this.io.read([clockLeadKey])) ?? []
    this.#leadMs ??= storedLeadMs(row)
  }

  /** Tells the time to a peer that has connected, or has asked. */
  tell(peer: PeerId, askedMs = 0): void {
    if (this.parts.membership.record?.durable === true)
      this.io.send(peer, { type: 'clock', wallMs: this.#wallMs, askedMs })
  }

  told(from: PeerId, { wallMs, askedMs }: MessageOf<'clock'>): void {
    const ownMs = this.io.now.wallMs
    const [leastMs, mostMs] = [(askedMs || this.#startedWallMs) - wallMs, ownMs - wallMs]
    const toldMs =
      mostMs - leastMs < toleranceMs ? mostMs : Math.min(Math.max(this.leadMs, leastMs), mostMs)
    const isVague = mostMs - toldMs >= toleranceMs
    this.#told.set(from, {
      leadMs: Math.round(toldMs),
      isVague,
      offsetMs: ownMs - this.nowMs,
      askedAtMs: -Infinity
    })
    this.heard(from)
    const measuredMs = Math.max(
      ...[...this.#told.values()].flatMap(told => (this.#isCurrent(told) ? [told.leadMs] : []))
    )
    const leadMs = measuredMs < toleranceMs ? 0 : measuredMs
    if (this.#leadMs !== undefined && Math.abs(leadMs - this.#leadMs) < toleranceMs) return
    this.#leadMs = leadMs
    spawn(
      this.io.write([
        leadMs === 0
          ? { type: 'delete', key: clockLeadKey }
          : { type: 'put', key: clockLeadKey, value: encodeNumber(leadMs) }
      ])
    )
  }

  heard(from: PeerId): void {
    const told = this.#told.get(from)
    if (
      told === undefined ||
      (this.#isCurrent(told) && !told.isVague) ||
      this.nowMs - told.askedAtMs < toleranceMs
    )
      return
    told.askedAtMs = this.nowMs
    this.io.send(from, { type: 'clock', wallMs: 0, askedMs: this.#wallMs })
  }

  disconnected(peer: PeerId): void {
    this.#told.delete(peer)
  }

  /** The time for a message, in which 0 means none. */
  get #wallMs(): number {
    return Math.max(Math.floor(this.io.now.wallMs), 1)
  }

  #isCurrent({ offsetMs }: Told): boolean {
    return Math.abs(this.io.now.wallMs - this.nowMs - offsetMs) < toleranceMs
  }
}
