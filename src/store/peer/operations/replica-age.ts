/**
 * The *age* of a replica: an upper bound on the time since it last had all writes of a majority. A
 * server that is cut off from the majority serves its clients only up to a certain age
 * (`island-mode.ts`). So the age must never come out too low, whatever happens to the clocks.
 *
 * It grows with the monotonic clock. That clock may miss a suspension, and misses the time between
 * two runs, so a forward jump of the wall clock is added too. Setting the wall clock back does not
 * lower the age.
 *
 * If a run starts with a wall clock that is behind the time that the last run has stored, it cannot
 * tell how long the machine was off. The age is then unknown, until the clock is corrected or the
 * replica has caught up.
 */
import type { Clock } from '../../../dynamo/ports/clock.ts'
import { metaKey } from '../../../dynamo/protocol/machine/storage-layout.ts'
import { rowCodec, uint } from '../../../dynamo/protocol/wire/fields.ts'

export const replicaAgeKey: Uint8Array = metaKey('replica-age/1')
const ageRow = rowCodec('the age of a replica', { ageMs: uint(1), wallMs: uint(2) })

/**
 * How far the wall clock may be behind the stored time, and still be trusted. After a reboot it
 * comes from the hardware clock, which counts whole seconds, and drifts from the system's.
 */
const toleranceMs = 10_000

export class ReplicaAge {
  readonly #clock: Omit<Clock, 'schedule'>
  #ageMs: number
  /**
   * The wall time that this class goes by. It advances with the age, also if the wall clock is set
   * back. Only `caughtUp` resets it to what the wall clock shows.
   */
  #wallMs: number
  #monotonicMs: number
  #isDowntimeKnown = false

  /**
   * `row` has the age that the last run has stored. That run may have gone on for `unsavedMs` after
   * it wrote the row. This margin is added to the age, since a wall clock that was set back
   * meanwhile would hide that time.
   */
  constructor(clock: Omit<Clock, 'schedule'>, row: Uint8Array | undefined, unsavedMs: number) {
    const { ageMs = Infinity, wallMs = 0 } = ageRow.decode(row) ?? {}
    this.#clock = clock
    this.#ageMs = ageMs + unsavedMs
    this.#wallMs = wallMs
    this.#monotonicMs = clock.monotonicMs()
  }

  /** `Infinity` if the age is unknown. */
  ms(): number {
    this.#advance()
    return this.#isDowntimeKnown ? this.#ageMs : Infinity
  }

  /** True until the clock has reached the time of the last run. */
  get isClockBehind(): boolean {
    this.#advance()
    return !this.#isDowntimeKnown
  }

  /** The replica has all writes from before this monotonic time. */
  caughtUp(sinceMs: number): void {
    this.#monotonicMs = this.#clock.monotonicMs()
    this.#wallMs = this.#clock.wallMs()
    this.#ageMs = this.#monotonicMs - sinceMs
    this.#isDowntimeKnown = true
  }

  row(): Uint8Array {
    this.#advance()
    return ageRow.encode({
      ageMs: Math.min(Math.ceil(this.#ageMs), Number.MAX_SAFE_INTEGER),
      wallMs: Math.max(Math.floor(this.#wallMs), 0)
    })
  }

  #advance(): void {
    const monotonicMs = this.#clock.monotonicMs()
    const wallMs = this.#clock.wallMs()
    const passedMs = Math.max(monotonicMs - this.#monotonicMs, wallMs - this.#wallMs)
    this.#monotonicMs = monotonicMs
    this.#wallMs += passedMs
    this.#ageMs += passedMs
    this.#isDowntimeKnown ||= wallMs >= this.#wallMs - toleranceMs
  }
}
