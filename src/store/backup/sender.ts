/**
 * Log shipping for a server's continuous backup: batches the rows of commits into numbered
 * segments, and uploads one at a time. Each segment also renews this server's lease on the backup
 * (`lease.ts`), so an idle server sends empty ones as heartbeats.
 *
 * Rows collect in `#next` while `#sending` is uploaded. The *tip* is the last segment in the
 * bucket. A segment's `mark` tells a restore how it follows the earlier ones. It is `'resumed'` if
 * this class has dropped rows before it to bound its memory, and `'stopped'` if the server stops
 * and releases the lease with it.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { streamObjectBytes, streamUnsentBytesMax } from '../../dynamo/core/limits.ts'
import type { Clock } from '../../dynamo/ports/clock.ts'
import type { StreamTimes } from '../support/bucket.ts'
import { Alarm } from './alarm.ts'
import { segmentName, type SegmentHead, type Row } from './format.ts'
import { takeoverShares, timeAfter, type Tip } from './lease.ts'
import type { SealedBucket } from './sealed-bucket.ts'
import { UploadBudget } from './upload-budget.ts'

export interface SenderDependencies {
  readonly sealed: SealedBucket
  readonly clock: Clock
  readonly times: StreamTimes
  /** `rowBytes` is about what the segment's rows take in memory. */
  readonly sent: (tip: Tip, segment: Uint8Array, rowBytes: number) => void
  readonly failed: (error: unknown) => void
  /** Called when a segment has been under way for `overdueMs`. */
  readonly overdue: () => void
  /** Called when another process has written the next segment, and so has taken the lease. */
  readonly takenOver: () => void
  /** Records in the local checkpoint that the storage has the rows of this segment. Never rejects. */
  readonly checkpoint: (segment: number) => Promise<unknown>
  /** Called when unsent rows were dropped. `sinceMs` is when the oldest of them was added. */
  readonly dropped: (sinceMs: number) => void
}

/** What a row costs in memory beside its bytes. */
const rowOverheadBytes = 256
/** Retries are quick during a stop, which has only a few seconds for the last segment. */
const retryAtStopMs = 250
export const overdueMs = 10_000

class PendingSegment {
  readonly rows = new Map<string, Uint8Array>()
  /** Resolves to `undefined` if the sender has ended without it. */
  readonly sent = Promise.withResolvers<Tip | undefined>()
  bytes = 0
  /** When its first row was added. */
  sinceMs = Infinity
  /** The earliest time at which a waiter wants it sent. */
  wantedAtMs = Infinity
  mark: SegmentHead['mark']
}

export class Sender {
  /** The last segment that the bucket has. */
  tip: Tip
  /**
   * Fields for the headers of the next segments, which `maintenance.ts` updates. `noted` is the
   * last segment number that `checkpoint` has stored on the server's own disk (`#send` says why).
   * `hasBase` is true once the bucket has had a snapshot, a full copy of the server's rows.
   */
  readonly headFields: { noted: number; hasBase: boolean }
  readonly ended: Promise<void>
  readonly #dependencies: SenderDependencies
  readonly #alarm: Alarm
  readonly #budget: UploadBudget
  #next = new PendingSegment()
  #sending: PendingSegment | undefined
  #sentAtMs: number
  #state: 'running' | 'stopping' | 'ended' = 'running'

  constructor(dependencies: SenderDependencies, tip: Tip) {
    this.#dependencies = dependencies
    this.tip = tip
    this.headFields = { noted: tip.head.noted, hasBase: tip.head.hasBase }
    this.#alarm = new Alarm(dependencies.clock)
    this.#budget = new UploadBudget(Math.min(1000, (dependencies.times.delayMs * 2) / 3))
    this.#sentAtMs = dependencies.clock.monotonicMs()
    this.ended = this.#run().finally(() => this.abandon())
  }

  /** When the oldest row was added that the bucket lacks. */
  get unsentSinceMs(): number {
    return Math.min(this.#next.sinceMs, this.#sending?.sinceMs ?? Infinity)
  }

  /** Adds the rows of one commit. They all end up in the same segment. */
  add(rows: readonly Row[]): void {
    if (rows.length === 0 || this.#state === 'ended') return
    const next = this.#next
    // The rows pile up while the bucket is slow or away, so beyond a limit they are dropped from
    // memory. They are still on the server's disk, and the next snapshot uploads them.
    if (next.bytes > streamUnsentBytesMax) {
      next.rows.clear()
      next.bytes = 0
      next.mark = 'resumed'
      this.#dependencies.dropped(next.sinceMs)
    }
    for (const [key, value] of rows) {
      const replaced = next.rows.get(key)
      if (replaced === undefined) next.bytes += rowOverheadBytes + key.length + value.length
      else next.bytes += value.length - replaced.length
      next.rows.set(key, value)
    }
    if (next.bytes > streamObjectBytes) void this.#requestUpload()
    if (next.sinceMs !== Infinity) return
    next.sinceMs = this.#dependencies.clock.monotonicMs()
    this.#wake()
  }

  /**
   * Call while a backlog is worked off, such as a device's offline actions, each of which waits for
   * a segment of its own. Until the returned function is called, a much larger burst of uploads is
   * allowed (`upload-budget.ts`).
   */
  beginBacklog(): () => void {
    this.#budget.backlogs++
    this.#wake()
    return () => void this.#budget.backlogs--
  }

  /**
   * Resolves when the rows so far are sent, or the sender has ended. Returns `undefined` if they
   * are sent already. They may wait `lingerMs` for further rows.
   */
  flush(lingerMs = 0): Promise<unknown> | undefined {
    if (this.#next.rows.size > 0) return this.#requestUpload(lingerMs)
    return this.#sending?.rows.size === 0 ? undefined : this.#sending?.sent.promise
  }

  /**
   * Has the next segment sent, even if it has no rows. Resolves to the new tip, up to which the
   * bucket has all rows that were added before this call.
   */
  async cut(): Promise<Tip> {
    const tip = await this.#requestUpload()
    if (tip === undefined) throw new StoreError('ERR_CLOSED', 'The backup has stopped.')
    return tip
  }

  /** Sends the rest, and releases the lease. */
  stop(): void {
    if (this.#state === 'running') this.#state = 'stopping'
    this.#alarm.ring()
  }

  abandon(): void {
    this.#state = 'ended'
    for (const unsent of [this.#sending, this.#next]) unsent?.sent.resolve(undefined)
    this.#alarm.ring()
  }

  #requestUpload(lingerMs = 0): Promise<Tip | undefined> {
    const wantedAtMs = this.#dependencies.clock.monotonicMs() + lingerMs
    this.#next.wantedAtMs = Math.min(this.#next.wantedAtMs, wantedAtMs)
    this.#wake()
    return this.#next.sent.promise
  }

  /** Wakes the loop, unless it is pausing between two attempts at a segment. */
  #wake(): void {
    if (this.#sending === undefined) this.#alarm.ring()
  }

  async #run(): Promise<void> {
    while (this.#state !== 'ended' && this.tip.head.mark !== 'stopped') {
      const leftMs =
        this.#state === 'running' ? this.#dueMs() - this.#dependencies.clock.monotonicMs() : 0
      if (leftMs > 0) await this.#alarm.sleep(leftMs)
      else if (!(await this.#send())) return this.#dependencies.takenOver()
    }
  }

  /**
   * When the next segment is sent: once somebody wants it or its first row is `delayMs` old, if the
   * upload budget allows, and at the latest when a heartbeat is due.
   */
  #dueMs(): number {
    const { delayMs, takeoverMs } = this.#dependencies.times
    const { wantedAtMs, sinceMs } = this.#next
    const heartbeatMs = this.#sentAtMs + takeoverMs * takeoverShares.heartbeat
    const readyAtMs = Math.min(wantedAtMs, sinceMs + delayMs)
    return Math.min(heartbeatMs, Math.max(readyAtMs, this.#budget.allowedAtMs))
  }

  /**
   * Uploads the next segment, and retries until that succeeds or the sender ends. Resolves to false
   * if another process has written a segment of this number, and so has taken the lease.
   */
  async #send(): Promise<boolean> {
    const { sealed, clock } = this.#dependencies
    const unsent = this.#next
    this.#sending = unsent
    this.#next = new PendingSegment()
    this.#sentAtMs = clock.monotonicMs()
    this.#budget.spend(this.#sentAtMs)
    const { id, last, head: before } = this.tip
    const mark = unsent.mark ?? (this.#state === 'stopping' ? 'stopped' : undefined)
    const atMs = timeAfter(before.atMs, clock)
    // The segment's number is stored on the server's disk before the upload. If somebody later
    // starts an older copy of the data folder, that copy has a lower number than the bucket, which
    // shows that it lacks these rows.
    if (unsent.rows.size > 0) await this.#dependencies.checkpoint(last + 1)
    const head = { ...before, ...this.headFields, atMs, mark }
    const name = segmentName(id, last + 1)
    let segment: Uint8Array | undefined
    const cancelOverdue = clock.schedule(overdueMs, this.#dependencies.overdue)
    void unsent.sent.promise.then(cancelOverdue)
    while (this.#state !== 'ended') {
      try {
        segment ??= await sealed.sealRows(name, head, unsent.rows)
        if (!(await sealed.createSegment(id, last + 1, segment))) return false
        this.tip = { id, last: last + 1, head }
        this.#sending = undefined
        this.#dependencies.sent(this.tip, segment, unsent.bytes)
        unsent.sent.resolve(this.tip)
        break
      } catch (error) {
        await this.#afterFailure(error)
      }
    }
    return true
  }

  async #afterFailure(error: unknown): Promise<void> {
    if (this.#state === 'ended') return
    this.#dependencies.failed(error)
    const retryMs = this.#dependencies.times.takeoverMs * takeoverShares.retry
    await this.#alarm.sleep(this.#state === 'running' ? retryMs : retryAtStopMs)
  }
}
