/**
 * How long the cluster has lived: milliseconds that pass while members are in contact, and stand still while they are not. No wall clock is asked.
 *
 * Each peer counts by its monotonic clock while it hears of others or is the whole cluster, keeps the sum on its disk, and takes over the time of
 * whoever is ahead. So a peer that was cut off, asleep or switched off is behind by as long as the others lived on without it; and in a cluster that was
 * switched off for a weekend nobody is behind.
 *
 * Deletes are forgotten at an age in cluster time (`tombstone-reaper.ts`), and by the same time a peer that comes back knows whether any were (`absence.ts`).
 */
import { clusterTimeLeadMsMax } from '../../core/limits.ts'
import type { Instant } from '../machine/io.ts'
import { decodeNote } from './contact-note.ts'

/** Shortest silence that counts as one. */
const silenceMsMin = 15_000

export class ClusterTime {
  /** Age at which deletes are forgotten. */
  readonly graceMs: number
  /** Silence after which a peer counts as cut off: a 24th of the grace, which is no absence. */
  readonly #silenceMs: number
  #ms: number
  #countedMs: number
  /** Monotonic time of the last sign of others, and by how much the calendar was ahead of it. */
  #heardMs = Number.POSITIVE_INFINITY
  #aheadMs = 0
  #isShared = false

  /** `note` as read from `contactKey`. */
  constructor(note: Uint8Array | undefined, graceMs: number) {
    const { timeMs, countedMs } = decodeNote(note) ?? { timeMs: 1, countedMs: 1 }
    this.#ms = timeMs
    this.#countedMs = countedMs
    this.graceMs = graceMs
    this.#silenceMs = Math.max(Math.floor(graceMs / 24), silenceMsMin)
  }

  /** The time at the last sign of others. */
  get latestMs(): number {
    return Math.floor(this.#ms)
  }

  /** What this peer has counted itself: never put forward by others. */
  counted(now: Instant): number {
    return Math.floor(this.#countedMs + Math.min(this.#silentMs(now), this.#silenceMs))
  }

  /** False until another member told its time, and again after a silence. */
  get isShared(): boolean {
    return this.#isShared
  }

  /** The time now: it runs on for a while after the last sign of others. */
  at(now: Instant): number {
    return Math.floor(this.#ms + Math.min(this.#silentMs(now), this.#silenceMs))
  }

  /** False while this peer is cut off, or doubts its copies, or may have slept: monotonic time stands still on many machines then, and the calendar does not. */
  isRunning(now: Instant): boolean {
    const mayHaveSlept = now.wallMs - now.ms - this.#aheadMs > silenceMsMin
    return now.ms >= this.#heardMs && this.#silentMs(now) <= this.#silenceMs && !mayHaveSlept
  }

  /** The time that a write carries which is made now; 0 while this peer is cut off or alone, and does not know that of others. */
  ofWrite(now: Instant): number {
    return this.#isShared && this.isRunning(now) ? this.at(now) : 0
  }

  /** There is a sign of others. Answers for how long there was none. */
  heard(now: Instant): number {
    const silentMs = this.#silentMs(now)
    this.#isShared &&= this.isRunning(now)
    const passedMs = Math.min(silentMs, this.#silenceMs)
    this.#ms += passedMs
    this.#countedMs += passedMs
    this.#heardMs = now.ms
    this.#aheadMs = now.wallMs - now.ms
    return silentMs
  }

  /** Another member tells its time: whoever is ahead is right. */
  follow(ms: number): void {
    this.#isShared = true
    this.#ms = Math.max(this.#ms, Math.min(ms, this.#ms + clusterTimeLeadMsMax))
  }

  /** Stands still until {@link heard}. */
  stop(): void {
    this.#heardMs = Number.POSITIVE_INFINITY
  }

  #silentMs(now: Instant): number {
    return Math.max(now.ms - this.#heardMs, 0)
  }
}
