/**
 * Admission control for this peer's own callers. Excess calls wait here, where they cost almost
 * nothing. In the cluster each would cost several peers memory and time, and all would be late.
 *
 * The concurrency limit follows latency, as in TCP: it grows while calls are fast, and shrinks when
 * they take clearly longer than the recent minimum. The queue alternates between its oldest and
 * newest call, so a single call stays fast during a flood and none starves. A full queue refuses
 * its oldest call. In a lasting overload, it soon refuses the new calls that it could not serve in
 * time (`queue-shedding.ts`).
 */
import { InFlightMap } from '../../../dynamo/core/containers/in-flight-map.ts'
import {
  callsAtOnceMax,
  callsAtOnceMin,
  requestBytesInFlightMax
} from '../../../dynamo/core/limits.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import { QueueShedding } from './queue-shedding.ts'

/** The queue is `full`, or the call has timed out (`late`), or is `shed` in a lasting overload. */
export type QueueRefusal = 'full' | 'late' | 'shed'

export interface QueuedCall {
  /** Calls of one kind are compared with each other: a read is quicker than a write. */
  readonly kind: 'read' | 'range' | 'write' | 'other'
  /** Memory held by the call. */
  readonly bytes: number
  readonly timeoutMs: number
  /**
   * True if the call's timeout starts again whenever another call is served while this one waits.
   * Such a call times out in the queue only if the queue stands still.
   */
  readonly hasIdleTimeout?: boolean | undefined
  /** Starts the call, which has used `waitedMs` of its time in the queue. */
  begin(waitedMs: number): void
  refuse(reason: QueueRefusal): void
}

/**
 * A call's entry in the queue. It is a class for the sake of the garbage collector. In a burst,
 * many entries live long. V8 would then allocate all later object literals from the same place in
 * its old generation, where they are expensive to collect.
 */
export class QueueEntry {
  readonly number: number
  readonly call: QueuedCall
  state: 'waiting' | 'begun' | 'over' = 'waiting'
  /** When the call entered its present state: first when it was queued, and later when it began. */
  sinceMs: number
  /**
   * True for an *excess* call: it came during a lasting overload, when more work was waiting than
   * could be served in time. It is queued like any other, but is *shed* (refused before its
   * timeout) unless it begins soon.
   */
  isExcess = false

  constructor(number: number, call: QueuedCall, sinceMs: number) {
    this.number = number
    this.call = call
    this.sinceMs = sinceMs
  }
}

/**
 * A call counts as one unit of *work*, and as one more for each `callBytes` that it holds. The
 * concurrency limit is in these units.
 */
const callBytes = 16_384
/** Concurrency limit until latencies are known. */
const initialConcurrency = 64
/** The limit grows by `step` for each limit's worth of fast calls, and shrinks to `factor` of it. */
const concurrencyChange = { step: 4, factor: 0.7 } as const
/** The moving average of the latency spans about this many calls. */
const averagedCalls = 16
/** Latency above the recent minimum that signals overload. */
const slowerByMs = 400
/**
 * Age at which a call frees its slot: by then it is waiting for absent peers and causes no load.
 */
const busyMs = 1000
/** The latency of the quickest call is remembered for at least this long. */
const recentMs = 60_000
/** Interval between checks for timed-out calls. */
const sweepEveryMs = 50

/**
 * A caller makes an `entry` for its call, lets it `join`, and calls `leave` when the call has
 * ended. Each `join` and `leave` begins as many waiting calls as the limit allows. While calls
 * wait, a periodic *sweep* refuses those that have run out of time.
 */
export class CallQueue {
  readonly #clock: Clock
  /** Oldest first, starting at `#first`. Calls that have ended are skipped. */
  #waiting: QueueEntry[] = []
  #first = 0
  #waitingCount = 0
  /**
   * The work of the waiting calls. Excess calls are left out, because most of them will be shed and
   * so will not delay a new call.
   */
  #waitingWork = 0
  /**
   * The running calls that hold a *slot*, which means that they count against the concurrency
   * limit. The oldest comes first.
   */
  readonly #running = new InFlightMap<number, QueueEntry>()
  /** How many entries have been made. It gives each entry its number. */
  #entries = 0
  /** Calls that wait or run, with or without a slot. */
  #openCalls = 0
  /** The work of the calls in `#running`. */
  #work = 0
  #bytes = 0
  #concurrency = initialConcurrency
  #isNewestNext = true
  /** When the concurrency limit was last reduced. */
  #reducedMs = Number.NEGATIVE_INFINITY
  /** When a call was last served. */
  #servedMs = Number.NEGATIVE_INFINITY
  /** Typical recent latency. */
  #averageLatencyMs = 0
  readonly #minimumLatency = {
    read: new MinimumLatency(),
    range: new MinimumLatency(),
    write: new MinimumLatency(),
    other: new MinimumLatency()
  }
  readonly #shedding = new QueueShedding()
  #isSweepScheduled = false
  /**
   * The work that has begun since the sweep was scheduled. The shedding learns from it how fast the
   * queue drains.
   */
  #begunWork = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Bytes of queued and running calls. */
  get bytes(): number {
    return this.#bytes
  }

  /** The current concurrency limit. */
  get atOnce(): number {
    return Math.floor(this.#concurrency)
  }

  /**
   * Frees capacity for `bytes` by refusing the oldest queued calls; false if that is not enough.
   */
  ensureCapacity(bytes: number): boolean {
    while (this.#bytes + bytes > requestBytesInFlightMax) if (!this.refuseOldest()) return false
    return true
  }

  /** Refuses the call that has waited longest. Returns false if the queue is empty. */
  refuseOldest(): boolean {
    const entry = this.#dequeue(false)
    if (entry !== undefined) this.#refuse(entry, 'full')
    return entry !== undefined
  }

  entry(call: QueuedCall): QueueEntry {
    return new QueueEntry(++this.#entries, call, this.#clock.monotonicMs())
  }

  /** Begins a call now or later, or refuses it when it times out. {@link leave} must follow. */
  join(entry: QueueEntry): void {
    const { bytes, timeoutMs, hasIdleTimeout = false } = entry.call
    // The queue alternates between its newest and its oldest call. So while new calls keep coming,
    // each waiting call is matched by a newer one, and twice the waiting work begins before this
    // call does.
    const workAhead = 2 * this.#waitingWork
    entry.isExcess = !hasIdleTimeout && this.#shedding.isExcess(entry.sinceMs, timeoutMs, workAhead)
    if (!entry.isExcess) this.#waitingWork += workOf(entry)
    this.#shedding.joined(entry.sinceMs, ++this.#openCalls, this.#waitingCount === 0)
    this.#bytes += bytes
    this.#waiting.push(entry)
    this.#waitingCount += 1
    this.#beginCalls(entry.sinceMs)
  }

  /**
   * Removes a call that has ended, whether or not it ran. The latency of served calls adjusts the
   * concurrency limit.
   */
  leave(entry: QueueEntry, isServed: boolean): void {
    const { state, call, sinceMs } = entry
    if (state === 'over') return
    entry.state = 'over'
    this.#openCalls -= 1
    this.#bytes -= call.bytes
    if (state === 'waiting') this.#stopWaiting(entry)
    else {
      const nowMs = this.#clock.monotonicMs()
      if (isServed) this.#served(nowMs, call, nowMs - sinceMs)
      this.#releaseSlot(entry)
      this.#beginCalls(nowMs)
    }
  }

  /** A call has been refused because of an overload: by this queue, or by the cluster. */
  noteOverload({ call }: QueueEntry): void {
    this.#shedding.refused(this.#clock.monotonicMs(), call.timeoutMs)
  }

  #served(nowMs: number, { kind, bytes }: QueuedCall, tookMs: number): void {
    this.#servedMs = nowMs
    this.#shedding.served(nowMs, tookMs)
    // A large call is slow because of its size, so its latency is no sign of an overload.
    if (bytes <= callBytes) this.#adjustConcurrency(nowMs, kind, tookMs)
  }

  #stopWaiting(entry: QueueEntry): void {
    this.#waitingCount -= 1
    if (!entry.isExcess) this.#waitingWork -= workOf(entry)
  }

  /** Begins calls up to the concurrency limit. */
  #beginCalls(nowMs: number): void {
    this.#releaseOldSlots(nowMs)
    while (this.#work < this.#concurrency) {
      const entry = this.#dequeue(this.#isNewestNext)
      if (entry === undefined) break
      this.#isNewestNext = !this.#isNewestNext
      if (this.#isLate(entry, nowMs)) this.#refuse(entry, 'late')
      else this.#begin(entry, nowMs)
    }
    if (this.#waitingCount > 0 && !this.#isSweepScheduled) {
      this.#isSweepScheduled = true
      this.#begunWork = 0
      this.#clock.schedule(sweepEveryMs, () => this.#sweep(nowMs))
    }
  }

  #releaseOldSlots(nowMs: number): void {
    for (let entry = this.#running.oldest; entry !== undefined; entry = this.#running.oldest) {
      if (nowMs - entry.sinceMs < busyMs) break
      this.#releaseSlot(entry)
    }
  }

  #begin(entry: QueueEntry, nowMs: number): void {
    const waitedMs = this.#waitedMs(entry, nowMs)
    entry.state = 'begun'
    entry.sinceMs = nowMs
    this.#stopWaiting(entry)
    this.#running.set(entry.number, entry)
    this.#work += workOf(entry)
    this.#begunWork += workOf(entry)
    entry.call.begin(waitedMs)
  }

  #releaseSlot(entry: QueueEntry): void {
    if (this.#running.delete(entry.number)) this.#work -= workOf(entry)
  }

  /** True for a call that has too little time left to be likely to finish. */
  #isLate(entry: QueueEntry, nowMs: number): boolean {
    const waitedMs = this.#waitedMs(entry, nowMs)
    const { timeoutMs } = entry.call
    const neededMs = Math.min(this.#averageLatencyMs, timeoutMs / 2)
    return waitedMs > 0 && waitedMs + neededMs >= timeoutMs
  }

  #waitedMs({ sinceMs, call }: QueueEntry, nowMs: number): number {
    return nowMs - (call.hasIdleTimeout === true ? Math.max(sinceMs, this.#servedMs) : sinceMs)
  }

  #isShed({ isExcess, call, sinceMs }: QueueEntry, nowMs: number): boolean {
    return isExcess && this.#shedding.isDue(nowMs, call.timeoutMs, nowMs - sinceMs)
  }

  /**
   * Refuses the waiting calls that are late, and sheds the excess calls that have had their chance.
   */
  #sweep(scheduledMs: number): void {
    this.#isSweepScheduled = false
    const nowMs = this.#clock.monotonicMs()
    this.#shedding.drained(this.#begunWork, nowMs - scheduledMs)
    const refused = this.#waiting.filter(
      entry =>
        entry.state === 'waiting' && (this.#isLate(entry, nowMs) || this.#isShed(entry, nowMs))
    )
    for (const entry of refused) this.#refuse(entry, this.#isLate(entry, nowMs) ? 'late' : 'shed')
    this.#beginCalls(nowMs)
  }

  #refuse(entry: QueueEntry, reason: QueueRefusal): void {
    if (reason !== 'full') this.noteOverload(entry)
    // `false` says that the call was not served, so its time does not count as a latency.
    this.leave(entry, false)
    entry.call.refuse(reason)
  }

  /** Dequeues the newest or the oldest call. */
  #dequeue(isNewest: boolean): QueueEntry | undefined {
    while (this.#first < this.#waiting.length) {
      const entry = isNewest ? this.#waiting.pop() : this.#waiting[this.#first++]
      // The array is compacted once more than half of it has been dequeued.
      if (this.#first * 2 > this.#waiting.length) {
        this.#waiting = this.#waiting.slice(this.#first)
        this.#first = 0
      }
      if (entry?.state === 'waiting') return entry
    }
    return undefined
  }

  #adjustConcurrency(nowMs: number, kind: QueuedCall['kind'], tookMs: number): void {
    this.#averageLatencyMs += (tookMs - this.#averageLatencyMs) / averagedCalls
    const allowedMs = this.#minimumLatency[kind].record(nowMs, tookMs) + slowerByMs
    if (tookMs <= allowedMs) {
      // Raise the limit only when it is in full use: otherwise it is untested.
      if (this.#work >= this.#concurrency - 1)
        this.#concurrency = Math.min(
          this.#concurrency + concurrencyChange.step / this.#concurrency,
          callsAtOnceMax
        )
    } else if (nowMs - this.#reducedMs >= tookMs) {
      // Calls that began before the last reduction say nothing about the new limit.
      this.#concurrency = Math.max(this.#concurrency * concurrencyChange.factor, callsAtOnceMin)
      this.#reducedMs = nowMs
    }
  }
}

/** The time of the quickest call of the last minute or two. */
class MinimumLatency {
  /**
   * When the present period of `recentMs` began. `#ms` is the minimum of this period, and
   * `#beforeMs` that of the period before.
   */
  #sinceMs = Number.NEGATIVE_INFINITY
  #beforeMs = Number.POSITIVE_INFINITY
  #ms = Number.POSITIVE_INFINITY

  /** Records a call's latency, and returns the recent minimum. */
  record(nowMs: number, tookMs: number): number {
    if (nowMs - this.#sinceMs > recentMs) {
      this.#sinceMs = nowMs
      this.#beforeMs = this.#ms
      this.#ms = tookMs
    }
    this.#ms = Math.min(this.#ms, tookMs)
    return Math.min(this.#ms, this.#beforeMs)
  }
}

function workOf({ call }: QueueEntry): number {
  return 1 + call.bytes / callBytes
}
