/**
 * Cluster time: milliseconds that pass only while members are in contact. It does not depend on
 * wall clocks, with one exception: a full replica also adds some of the time between its runs
 * (`serverless/time-between-visits.ts`).
 *
 * Each peer counts on its monotonic clock while it hears from others or is the whole cluster. It
 * stores the total, and adopts the time of any member that is ahead. So a peer that was cut off,
 * suspended or stopped is behind by as long as the others ran without it. If the whole cluster was
 * stopped, no peer is behind.
 *
 * Tombstones age in cluster time, and are reaped after the *grace period* (`tombstone-reaper.ts`).
 * So when Ada returns and finds her time far behind Ben's, she can tell that the tombstones of
 * deletes that she missed may be gone already (`absence.ts`).
 *
 * The total advances at each contact (`heard`). Between two contacts, `at` adds the time since the
 * last one, up to a limit after which this peer counts as cut off.
 */
import { clusterTimeLeadMsMax } from '../../core/limits.ts'
import type { Instant } from '../machine/io.ts'
import { decodeCheckpoint } from './contact-checkpoint.ts'

export const silenceMsMin = 15_000

export class ClusterTime {
  /** Age at which tombstones are reaped. */
  readonly graceMs: number
  /**
   * How long this peer may hear from nobody (a *silence*) before it counts as cut off, and its
   * cluster time stands still. Say that this is an hour, and that Ada is cut off for ten hours. Her
   * time runs on for the first hour, so on her return she seems only nine hours behind Ben. The
   * limit is a 24th of the grace period, so that this error is too small to hide a long absence.
   */
  readonly #silenceMsMax: number
  #timeMs: number
  #countedMs: number
  /**
   * `#lastContactMs` is the monotonic time of the last contact, or `Infinity` while the cluster time
   * stands still. `#wallOffsetMs` is how far the wall clock was ahead of the monotonic one then.
   */
  #lastContactMs = Number.POSITIVE_INFINITY
  #wallOffsetMs = 0
  #isShared = false

  /** `checkpointRow` is the stored row at `contactKey` (`contact-checkpoint.ts`). */
  constructor(checkpointRow: Uint8Array | undefined, graceMs: number) {
    const { timeMs, countedMs } = decodeCheckpoint(checkpointRow) ?? { timeMs: 1, countedMs: 1 }
    this.#timeMs = timeMs
    this.#countedMs = countedMs
    this.graceMs = graceMs
    this.#silenceMsMax = Math.max(Math.floor(graceMs / 24), silenceMsMin)
  }

  /** The cluster time at the last contact. */
  get latestMs(): number {
    return Math.floor(this.#timeMs)
  }

  /**
   * The part of the cluster time that this peer has counted itself, without its jumps to the time
   * of others. It serves to measure a wait, such as a grace period, that no such jump may cut
   * short.
   */
  counted(now: Instant): number {
    return Math.floor(this.#countedMs + Math.min(this.#sinceContactMs(now), this.#silenceMsMax))
  }

  /**
   * True once another member has told this peer its time (`follow`). It is false again from the
   * first contact after this peer's time has stopped running.
   */
  get isShared(): boolean {
    return this.#isShared
  }

  /** Returns the cluster time. It runs on for a while after the last contact. */
  at(now: Instant): number {
    return Math.floor(this.#timeMs + Math.min(this.#sinceContactMs(now), this.#silenceMsMax))
  }

  /**
   * False while this peer is cut off, while the time is stopped because the peer recovers from a
   * long absence (`stop`), or if the machine may have been suspended. A suspension often stops the
   * monotonic clock but not the wall clock, so it shows as a growing distance between the two.
   */
  isRunning(now: Instant): boolean {
    const mayHaveSlept =
      now.wallMs - now.ms - this.#wallOffsetMs > Math.min(silenceMsMin, this.graceMs / 24)
    return (
      now.ms >= this.#lastContactMs &&
      this.#sinceContactMs(now) <= this.#silenceMsMax &&
      !mayHaveSlept
    )
  }

  /**
   * The cluster time with which a new write is stamped. It is 0, for unknown, while this peer is
   * cut off or alone, because the time of the others may then be far ahead of its own.
   */
  ofWrite(now: Instant): number {
    return this.#isShared && this.isRunning(now) ? this.at(now) : 0
  }

  /** Records a contact. Returns the length of the silence before it. */
  heard(now: Instant): number {
    const silentMs = this.#sinceContactMs(now)
    this.#isShared &&= this.isRunning(now)
    const passedMs = Math.min(silentMs, this.#silenceMsMax)
    this.#timeMs += passedMs
    this.#countedMs += passedMs
    this.#lastContactMs = now.ms
    this.#wallOffsetMs = now.wallMs - now.ms
    return silentMs
  }

  /**
   * Adopts another member's time if it is ahead. One jump is capped at a hundred years, so that no
   * single message can exhaust the range of the number.
   */
  follow(ms: number): void {
    this.#isShared = true
    this.#timeMs = Math.max(this.#timeMs, Math.min(ms, this.#timeMs + clusterTimeLeadMsMax))
  }

  /** Raises {@link at} and {@link counted} to these times, where they are behind. */
  advanceTo(now: Instant, timeMs: number, countedMs: number): void {
    this.#timeMs += Math.max(timeMs - this.at(now), 0)
    this.#countedMs += Math.max(countedMs - this.counted(now), 0)
  }

  /** Stops the time until {@link heard}. */
  stop(): void {
    this.#lastContactMs = Number.POSITIVE_INFINITY
  }

  #sinceContactMs(now: Instant): number {
    return Math.max(now.ms - this.#lastContactMs, 0)
  }
}
