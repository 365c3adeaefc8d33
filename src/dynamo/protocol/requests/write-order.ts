/**
 * Monotonic writes: keeps the order of one caller's puts of a key while their coordinator changes.
 * Puts with a context are ordered by their vector clocks. Those without one are siblings, and
 * last-write-wins orders them by the times that their coordinators give them.
 *
 * Say that a caller puts "red" and then "blue". Ada coordinates the first put, and Ben, whose clock
 * is behind, the second. If Ben does not have "red" yet, he gives "blue" an earlier time, and "red"
 * wins. So the caller's peer remembers the time of "red", and tells Ben to exceed it.
 *
 * The order would also be lost if "blue" overtook "red" on its way to a coordinator. So the
 * caller's peer remembers each key's latest *open* put, which is one that has begun and not ended.
 * The next put of the key waits for it wherever it could overtake it (`put-request.ts`).
 */
import { InFlightMap } from '../../core/containers/in-flight-map.ts'
import { RecentMap } from '../../core/containers/recent-map.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { callsAtOnceMax } from '../../core/limits.ts'
import { covers } from '../../core/versions/causal-context.ts'
import type { Seen } from '../../core/versions/record.ts'
import type { PutAnswer } from '../wire/messages.ts'

type Acknowledgement = Pick<PutAnswer, 'dot' | 'wallTime' | 'acknowledged'>

/** Its methods take a key as a string, from `toMapKey`. */
export class WriteOrder<Put extends object> {
  readonly #latestOpen = new InFlightMap<string, Put>()
  readonly #latestAcknowledged = new RecentMap<string, Acknowledgement>(callsAtOnceMax)

  isOpen(key: string): boolean {
    return this.#latestOpen.get(key) !== undefined
  }

  /** Call when a put begins. Returns the key's previous open put, which it must not overtake. */
  began(key: string, put: Put): Put | undefined {
    const earlier = this.#latestOpen.get(key)
    this.#latestOpen.set(key, put)
    return earlier
  }

  /**
   * Call when a put has ended. `earlier` is the key's previous put, if that is still open. Say that
   * "blue" is aborted while it waits for "red". Then "red" is the latest open put again, and the
   * next put must not overtake it.
   */
  ended(key: string, put: Put, earlier: Put | undefined): void {
    if (this.#latestOpen.get(key) !== put) return
    if (earlier === undefined) this.#latestOpen.delete(key)
    else this.#latestOpen.set(key, earlier)
  }

  acknowledged(key: string, answer: Acknowledgement): void {
    // The time is 0 if the put was a retry of a write that the coordinator had stored already.
    if (answer.wallTime > 0) this.#latestAcknowledged.set(key, answer)
  }

  /**
   * Returns the hybrid time of the key's last acknowledged put, which the next put must exceed.
   * Returns 0 if there is no need: `coordinator` has stored that earlier put, and so knows its
   * time, or the new put's context covers it, and so supersedes it whatever the times are.
   */
  timeToExceed(key: string, { context }: Seen, coordinator: PeerId): number {
    const latest = this.#latestAcknowledged.get(key)
    if (latest?.dot === undefined || latest.acknowledged.includes(coordinator)) return 0
    return covers(context, latest.dot) ? 0 : latest.wallTime
  }
}
