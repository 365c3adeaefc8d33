/**
 * Keeps the connections of one peer from overloading the uplink that they share. A *lane* is a
 * stream of messages to one other peer, and its *window* is how much it may have in flight
 * (`paced-window.ts`).
 *
 * On a slow link, even the smallest window is too much. One packet for each of ten peers queues for
 * 1.5 s at 64 kbit/s, and WebRTC takes that delay for a loss. So a lane whose window is a single
 * packet needs a *turn* to send, and there are only a few turns at a time. A lane with a larger
 * window has met no queue, and waits for nobody.
 *
 * Every ten seconds, no new turn is given until all turns have ended. That *drains* the link, so
 * that the next lane can measure its round trip without a queue.
 */
import type { Clock } from '../../../dynamo/ports/clock.ts'

/** Packets in flight among the lanes that take turns. */
const turnsMax = 4
/** A lane whose peer does not answer loses its turn after this time. */
const turnMsMax = 2000
/**
 * The link is drained this often. A round trip grows both when packets queue and when the route
 * gets longer, and only a measurement on an empty link shows which it is.
 */
const drainEveryMs = 10_000

/** The function that makes a waiting lane ask again. It also identifies that lane. */
type Wake = () => void

export class Uplink {
  readonly clock: Clock
  /** How many lanes have a packet or more to deliver. */
  readonly busyLanes: () => number
  /** The lanes that have a turn, each with the function that cancels its timeout. */
  readonly #turns = new Map<Wake, () => void>()
  readonly #waiting = new Set<Wake>()
  #drainedMs = 0
  #bypassedMs = Number.NEGATIVE_INFINITY

  constructor(clock: Clock, busyLanes: () => number) {
    this.clock = clock
    this.busyLanes = busyLanes
  }

  /**
   * True if no other lane has packets in flight, so that this lane's packet queues behind none of
   * them. A lane that writes without a turn does not report when it is done, so its packets are
   * taken to be in flight for `turnMsMax`.
   */
  isAlone(lane: Wake): boolean {
    const isQuiet = this.clock.monotonicMs() - this.#bypassedMs > turnMsMax
    return isQuiet && this.#turns.size === 1 && this.#turns.has(lane)
  }

  /** Records that a lane with a larger window writes without a turn. */
  bypass(): void {
    this.#bypassedMs = this.clock.monotonicMs()
  }

  /** False if the lane must wait until it is woken. */
  takeTurn(lane: Wake): boolean {
    if (this.#turns.has(lane)) return true
    if (!this.#hasCapacity) {
      this.#waiting.add(lane)
      return false
    }
    if (this.#turns.size === 0) this.#drainedMs = this.clock.monotonicMs()
    this.#turns.set(
      lane,
      this.clock.schedule(turnMsMax, () => this.endTurn(lane))
    )
    return true
  }

  endTurn(lane: Wake): void {
    this.#turns.get(lane)?.()
    this.#turns.delete(lane)
    for (const wake of this.#waiting) {
      if (!this.#hasCapacity) return
      this.#waiting.delete(wake)
      wake()
    }
  }

  get #hasCapacity(): boolean {
    const mustDrain = this.clock.monotonicMs() - this.#drainedMs > drainEveryMs
    return this.#turns.size < (mustDrain ? 1 : turnsMax)
  }
}
