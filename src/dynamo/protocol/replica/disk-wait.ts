/**
 * Estimates how long a new write would wait for this peer's disk, from the writes before it. The
 * replica reports when each write begins and ends. The estimates have two users:
 *
 * - A coordinator declines a put if `expectedMs`, the latency of recent writes, is too long.
 * - Load shedding (`requests/load-shedding.ts`) compares a put's timeout with the backlog, which is
 * the bytes of the open writes at the best recent rate: `openMs`, `drainMs` and `leastDrainMs`.
 *
 * A write is *open* from its beginning to its end. The disk is *silent* for as long as it has open
 * writes and ends none.
 */
import { InFlightMap } from '../../core/containers/in-flight-map.ts'
import type { BatchOperation } from '../machine/effect.ts'

/** A write that takes this many times as long as the quickest has mostly waited for other writes. */
const queuedFactor = 4
/**
 * A measured rate is applied to at most this many times the bytes that it was measured on. The time
 * of a small commit is nearly all fixed cost, so its rate is far too low for a large commit. At
 * that rate, the writes that pile up during a short pause of the disk would seem to need a minute.
 */
const extrapolationMax = 32

interface OpenWrite {
  readonly sinceMs: number
  readonly bytes: number
}

/**
 * How long the quickest write and the best rate are remembered. The quickest write stands for the
 * fixed cost of a commit, and is remembered for long. In a queue that never empties, every recent
 * write is slow, so with a short memory the wait in that queue would pass for the fixed cost.
 */
const windowMs = { latency: 30_000, rate: 500 } as const
/** A window has at least this many writes, so that one stalled write does not describe the disk. */
const windowSamplesMin = 4

/** The least sample of the current window and of the one before. */
class RecentMinimum {
  readonly #windowMs: number
  #sinceMs = Number.NEGATIVE_INFINITY
  #samples = 0
  #current = Number.POSITIVE_INFINITY
  #previous = Number.POSITIVE_INFINITY

  constructor(windowMs: number) {
    this.#windowMs = windowMs
  }

  get value(): number {
    return Math.min(this.#current, this.#previous)
  }

  add(nowMs: number, sample: number): void {
    if (this.#samples >= windowSamplesMin && nowMs - this.#sinceMs >= this.#windowMs) {
      this.#sinceMs = nowMs
      this.#samples = 0
      this.#previous = this.#current
      this.#current = sample
    }
    this.#samples += 1
    this.#current = Math.min(this.#current, sample)
  }
}

export class DiskWait {
  readonly #open = new InFlightMap<number, OpenWrite>()
  #openBytes = 0
  #lastNumber = 0
  /** How long the last write took. `#beforeLatestMs` is the same for the one before it. */
  #latestMs = 0
  #beforeLatestMs = 0
  #endedAtMs = 0
  /**
   * The rate is measured over a *round*: all the writes that were open at one moment. A single write
   * says nothing about the rate, because the writes of a group commit end together.
   */
  readonly #round = { sinceMs: Number.NEGATIVE_INFINITY, bytes: 0, longestGapMs: 0 }
  /**
   * The time of the quickest recent write. It is forgotten whenever the disk is idle, because the
   * disk's speed may change meanwhile.
   */
  #quickestMs = new RecentMinimum(windowMs.latency)
  readonly #msPerByte = new RecentMinimum(windowMs.rate)
  /**
   * The most bytes in a recent round. They are negated, so that `RecentMinimum` finds the maximum.
   */
  readonly #negatedBytes = new RecentMinimum(windowMs.rate)

  /** Returns the number for {@link ended}. */
  began(nowMs: number, bytes: number): number {
    if (this.#open.size === 0) this.#quickestMs = new RecentMinimum(windowMs.latency)
    this.#openBytes += bytes
    this.#open.set(++this.#lastNumber, { sinceMs: nowMs, bytes })
    return this.#lastNumber
  }

  ended(nowMs: number, number: number): void {
    const write = this.#open.get(number)
    if (write === undefined) return
    this.#open.delete(number)
    this.#openBytes -= write.bytes
    this.#beforeLatestMs = this.#latestMs
    this.#latestMs = nowMs - write.sinceMs
    this.#quickestMs.add(nowMs, this.#latestMs)
    this.#addToRound(nowMs, write)
    this.#endedAtMs = nowMs
  }

  /** Counts a write that has just ended toward the disk's rate. */
  #addToRound(nowMs: number, write: OpenWrite): void {
    const round = this.#round
    const gapSinceMs = Math.max(this.#endedAtMs, write.sinceMs)
    // This write was not open yet when the round began, so its end starts the next round.
    if (write.sinceMs > round.sinceMs) {
      round.sinceMs = gapSinceMs
      round.bytes = round.longestGapMs = 0
    }
    round.longestGapMs = Math.max(round.longestGapMs, nowMs - gapSinceMs)
    round.bytes += write.bytes
    const roundMs = nowMs - round.sinceMs
    // A round that is far shorter than its last write took would make the disk seem too fast, so it
    // is not measured. Say that a commit takes 100 ms, and its ten writes then end within 1 ms. A
    // round that begins at the sixth has the bytes of five writes, and none of the 100 ms.
    if (roundMs < this.#latestMs / 10) return
    this.#msPerByte.add(nowMs, roundMs / round.bytes)
    this.#negatedBytes.add(nowMs, -round.bytes)
  }

  /**
   * Returns how long a new write is expected to wait. That is at least the age of the oldest open
   * write, which reveals a disk that hangs. Of the last two writes that have ended, the quicker one
   * counts, because a single slow write is no trend.
   */
  expectedMs(nowMs: number): number {
    return Math.max(this.oldestMs(nowMs), Math.min(this.#latestMs, this.#beforeLatestMs))
  }

  /** How long the oldest open write has waited; 0 for an idle disk. */
  oldestMs(nowMs: number): number {
    return nowMs - (this.#open.oldest?.sinceMs ?? nowMs)
  }

  /**
   * Estimates how long the disk needs to finish all open writes. That is `openMs` (Little's law),
   * or the time that the disk has been silent, if that is longer.
   */
  drainMs(nowMs: number): number {
    return Math.max(this.openMs, this.#silentMs(nowMs))
  }

  /**
   * An optimistic estimate of how long the disk needs to finish all open writes. The estimate of
   * `drainMs` can be far too high: a disk that has taken three seconds for one write may commit the
   * next hundred together in the same time. So load shedding normally uses this lower bound. It
   * turns to `drainMs` only if writes have lately waited longer than their timeout.
   *
   * The bound makes two assumptions in the disk's favour. The time of the quickest write is a fixed
   * cost, which a larger commit pays only once. And the commit under way may be nearly done, so the
   * time that the disk has been silent counts as work done.
   */
  leastDrainMs(nowMs: number): number {
    const quickestMs = this.#quickestMs.value
    const silentMs = this.#silentMs(nowMs)
    const oldestMs = this.oldestMs(nowMs)
    // Nothing has waited much longer than the quickest write, so there is no sign of a queue.
    if (oldestMs <= queuedFactor * quickestMs) return oldestMs
    // The writes of one commit are reported one by one. So just after a write of this round has
    // ended, the others that seem open may be stored already, and are not counted as a backlog.
    // "Just after" is a tenth of the longest pause between two ends in this round (`longestGapMs`).
    const isRoundOpen = nowMs - oldestMs <= this.#round.sinceMs
    if (isRoundOpen && silentMs < this.#round.longestGapMs / 10) return silentMs
    // The fixed cost does not grow with the backlog. If the quickest write took 20 ms and the
    // latest 100 ms, a fifth of the time is fixed cost, so only four fifths of `openMs` count.
    const variableShare = 1 - quickestMs / Math.max(this.#latestMs, 1)
    return Math.max(variableShare * this.openMs - silentMs, silentMs)
  }

  /**
   * The time that the open writes need at the best recent rate. Unlike `drainMs`, it does not grow
   * while the disk is silent.
   */
  get openMs(): number {
    const msPerByte = this.#msPerByte.value
    if (!Number.isFinite(msPerByte)) return 0
    return Math.min(this.#openBytes, extrapolationMax * -this.#negatedBytes.value) * msPerByte
  }

  /**
   * Returns how long the disk has had open writes without ending any. The estimates assume that a
   * disk which has been silent for that long needs at least as long again.
   */
  #silentMs(nowMs: number): number {
    return Math.min(nowMs - this.#endedAtMs, this.oldestMs(nowMs))
  }
}

export function bytesOfBatch(batch: readonly BatchOperation[]): number {
  let bytes = 0
  for (const row of batch) bytes += row.key.length + (row.type === 'put' ? row.value.length : 0)
  return bytes
}
