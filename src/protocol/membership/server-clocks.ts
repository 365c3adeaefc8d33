/**
 * How far this peer's wall clock is ahead of those of the servers. A reader takes a value for overdue only when its time has come by all
 * of these clocks. Otherwise a device with a wrong date would hide values that are alive, and its edits would replace them.
 *
 * A durable peer tells its time when a connection opens, and the monotonic clock carries that on. The lead is measured again at each
 * message of that peer, so a clock that is set meanwhile is noticed. It is stored, for a start without a network.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { Machine } from '../machine/io.ts'
import { encodeNumber } from '../machine/storage-layout.ts'
import { spawn, type Task } from '../machine/task.ts'
import type { MessageOf } from '../wire/messages.ts'
import type { WireVersions } from '../wire/versions.ts'
import type { Membership } from './membership.ts'
import { clockLeadKey, storedLeadMs } from './clock-lead-row.ts'

/** A smaller lead, or change of it, may be only the time that a message took. */
const toleranceMs = 2000

export class ServerClocks extends Machine<{ readonly membership: Membership; readonly wireVersions: WireVersions }> {
  /** The wall time of each connected server, less this peer's monotonic time. */
  readonly #offsetsMs = new Map<PeerId, number>()
  #earliestOffsetMs = Infinity
  #leadMs: number | undefined

  /** 0 for a clock that is right, or behind. */
  get leadMs(): number {
    return this.#leadMs ?? 0
  }

  *load(): Task {
    const [row] = (yield* this.io.read([clockLeadKey])) ?? []
    this.#leadMs ??= storedLeadMs(row)
  }

  connected(peer: PeerId): void {
    if (this.parts.membership.record?.durable === true && this.parts.wireVersions.with(peer) >= 2)
      this.io.send(peer, { type: 'clock', wallMs: Math.max(Math.floor(this.io.now.wallMs), 0) })
  }

  told(from: PeerId, { wallMs }: MessageOf<'clock'>): void {
    this.#offsetsMs.set(from, wallMs - this.nowMs)
    this.#earliestOffsetMs = Math.min(...this.#offsetsMs.values())
    this.heard(from)
  }

  /** Not measured at other times: the monotonic clock stops while a device sleeps, and the connection does not outlast that. */
  heard(from: PeerId): void {
    if (!this.#offsetsMs.has(from)) return
    const measuredMs = Math.round(this.io.now.wallMs - this.nowMs - this.#earliestOffsetMs)
    const leadMs = measuredMs < toleranceMs ? 0 : measuredMs
    if (this.#leadMs !== undefined && Math.abs(leadMs - this.#leadMs) < toleranceMs) return
    this.#leadMs = leadMs
    spawn(
      this.io.write([
        leadMs === 0 ? { type: 'delete', key: clockLeadKey } : { type: 'put', key: clockLeadKey, value: encodeNumber(leadMs) }
      ])
    )
  }

  disconnected(peer: PeerId): void {
    if (this.#offsetsMs.delete(peer)) this.#earliestOffsetMs = Math.min(...this.#offsetsMs.values())
  }
}
