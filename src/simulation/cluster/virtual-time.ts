/**
 * Discrete-event time: a queue of events, and a clock that jumps from one to the next.
 *
 * Events of the same moment happen in the order in which they were scheduled, so a run is decided
 * by its seed alone. An hour of waiting costs nothing. The store uses promises, so all microtasks
 * run between two events.
 */
import { assert } from '../../dynamo/core/errors.ts'
import { promisesSettled } from './promises-settled.ts'

/**
 * The most events at one virtual time. More mean that events schedule each other without a delay,
 * so that the run would never end. It stops with an error instead.
 */
const eventsPerMomentMax = 200_000

export class VirtualTime {
  /**
   * A binary min-heap of events, by time and then by order of scheduling. Event i has its fields at
   * index i of these three arrays, so that the times, which are compared most, lie side by side.
   */
  readonly #times: number[] = []
  readonly #orders: number[] = []
  readonly #acts: (() => void)[] = []
  #nowMs = 0
  #scheduled = 0
  #happened = 0
  #inThisMoment = 0

  /** Milliseconds since the run began. */
  get nowMs(): number {
    return this.#nowMs
  }

  /** Events that have happened. */
  get happened(): number {
    return this.#happened
  }

  /** Events that wait for their time. */
  get waiting(): number {
    return this.#times.length
  }

  /** Schedules `act` after `delayMs`. With 0, it runs after the events already due. */
  after(delayMs: number, act: () => void): void {
    this.#push(this.#nowMs + Math.max(delayMs, 0), this.#scheduled, act)
    this.#scheduled += 1
  }

  /**
   * Watches a promise that nobody awaits. If it rejects, the `run`, `runUntil` or `step` that
   * advances the clock throws its error.
   */
  watch(work: Promise<unknown>): void {
    work.catch((error: unknown) =>
      this.after(0, () => {
        throw error
      })
    )
  }

  /** Lets everything happen that is due within `forMs`. */
  async run(forMs: number): Promise<void> {
    const untilMs = this.#nowMs + forMs
    await promisesSettled()
    while (this.#step(untilMs)) await promisesSettled()
    this.#nowMs = untilMs
  }

  /** Goes on until `condition` holds, for `withinMs` at most; true when it came to hold. */
  async runUntil(condition: () => boolean, withinMs: number): Promise<boolean> {
    const untilMs = this.#nowMs + withinMs
    await promisesSettled()
    while (!condition()) {
      if (!this.#step(untilMs)) {
        this.#nowMs = untilMs
        return condition()
      }
      await promisesSettled()
    }
    return true
  }

  /**
   * Lets the next event happen, and all that follows from it at once; false when none is due by
   * `untilMs`.
   */
  async step(untilMs: number = Number.MAX_VALUE): Promise<boolean> {
    if (!this.#step(untilMs)) return false
    await promisesSettled()
    return true
  }

  /**
   * Runs the next event, if it is due. It is not async, which would add a promise to every event.
   */
  #step(untilMs: number): boolean {
    const atMs = this.#times[0] ?? Number.POSITIVE_INFINITY
    if (atMs > untilMs) return false
    const act = this.#acts[0] as () => void
    this.#removeFirst()
    this.#inThisMoment = atMs === this.#nowMs ? this.#inThisMoment + 1 : 0
    assert(
      this.#inThisMoment < eventsPerMomentMax,
      'time stands still: one event leads to the next within the same moment'
    )
    this.#nowMs = atMs
    this.#happened += 1
    act()
    return true
  }

  #push(atMs: number, order: number, act: () => void): void {
    const times = this.#times
    let index = times.length
    // Only the times need comparing, because the new event comes after all others of its moment.
    while (index > 0) {
      const parent = (index - 1) >> 1
      if ((times[parent] as number) <= atMs) break
      this.#move(parent, index)
      index = parent
    }
    this.#put(index, atMs, order, act)
  }

  #removeFirst(): void {
    const times = this.#times
    const atMs = times.pop() as number
    const order = this.#orders.pop() as number
    const act = this.#acts.pop() as () => void
    const { length } = times
    if (length === 0) return
    let index = 0
    for (let child = 1; child < length; child = index * 2 + 1) {
      if (
        child + 1 < length &&
        this.#isBefore(child + 1, times[child] as number, this.#orders[child] as number)
      )
        child++
      if (!this.#isBefore(child, atMs, order)) break
      this.#move(child, index)
      index = child
    }
    this.#put(index, atMs, order, act)
  }

  #isBefore(index: number, atMs: number, order: number): boolean {
    const time = this.#times[index] as number
    return time < atMs || (time === atMs && (this.#orders[index] as number) < order)
  }

  #move(from: number, to: number): void {
    this.#put(
      to,
      this.#times[from] as number,
      this.#orders[from] as number,
      this.#acts[from] as () => void
    )
  }

  #put(index: number, atMs: number, order: number, act: () => void): void {
    this.#times[index] = atMs
    this.#orders[index] = order
    this.#acts[index] = act
  }
}
