/**
 * Anti-entropy on demand: asks another member at once for all copies that this peer lacks, and for
 * its graves, the records of old deletes. A full replica does that when it meets a member. The next
 * regular round may be too late, because two friends may be online together for only a few seconds.
 *
 * It reuses the messages by which a joining peer gets its data (`../handoff/completion.ts`): this
 * peer repeats a `transfer-query`, and the other sends its copies and then a `transfer-done`. Both
 * messages name the rings that their sender sees. Unlike a joining peer, this peer keeps serving
 * meanwhile, and waits for no member that is away.
 */
import { RecentMap } from '../../core/containers/recent-map.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { membersMax } from '../../core/limits.ts'
import { Machine, Timer } from '../machine/io.ts'
import { digestOfBoth } from '../membership/rings.ts'
import type { Routing } from '../partition/routing.ts'
import type { MessageOf } from '../wire/messages.ts'

const retryMs = 1000

export class CatchUp extends Machine<{ readonly routing: Routing }> {
  /** True once an owner has given this peer all that it had, in this run. */
  hasCompleted = false
  /** The peers that are being queried, each with the time of its first query. */
  readonly #pending = new Map<PeerId, number>()
  readonly #completeAtMs = new RecentMap<PeerId, number>(membersMax)
  readonly #timer = new Timer(this.io, () => this.#query())

  get isUnderWay(): boolean {
    return this.#pending.size > 0
  }

  isPending(peer: PeerId): boolean {
    return this.#pending.has(peer)
  }

  /** Returns the monotonic time up to which this peer has received all that the other peer had. */
  completeAtMs(peer: PeerId): number {
    return this.#completeAtMs.get(peer) ?? -Infinity
  }

  /** Queries the peer until it has given everything, or is unreachable. */
  begin(peer: PeerId): void {
    if (!this.isPending(peer)) this.#pending.set(peer, this.nowMs)
    this.#timer.after(0)
  }

  /**
   * Call when the membership has changed. The pending queries are sent again at once, because a
   * member answers a query only if it names the same rings as that member sees.
   */
  ringChanged(): void {
    if (this.#pending.size > 0) this.#timer.after(0)
  }

  /** Call when a peer reports that it has sent everything. It counts only for the current rings. */
  given(from: PeerId, { rings }: MessageOf<'transfer-done'>): void {
    const { routing } = this.dependencies
    const queriedAtMs = this.#pending.get(from)
    if (rings !== digestOfBoth(routing.rings()) || queriedAtMs === undefined) return
    this.#pending.delete(from)
    this.#completeAtMs.set(from, queriedAtMs)
    // A full replica takes its copies from one member at a time. While Cy downloads from Ada, she
    // tells Ben to try later, and Ben backs off. So when her first download ends, she queries the
    // remaining members at once, which ends their backoff.
    if (!this.hasCompleted && this.isUnderWay) this.#timer.after(0)
    this.hasCompleted ||= routing.ring().isMember(from)
  }

  #query(): void {
    const { routing } = this.dependencies
    const rings = digestOfBoth(routing.rings())
    for (const peer of this.#pending.keys()) {
      // `refill` counts the long absences after which a peer may have dropped copies, and needs
      // them again (`../handoff/completion.ts`). A catch-up always sends 0.
      if (routing.isReachable(peer))
        this.io.send(peer, { type: 'transfer-query', rings, refill: 0 })
      else this.#pending.delete(peer)
    }
    if (this.#pending.size > 0) this.#timer.after(retryMs)
  }
}
