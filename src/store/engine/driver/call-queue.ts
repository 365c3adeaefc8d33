/**
 * Admission control for this peer's own callers. Excess calls wait here, where they cost almost
 * nothing. In the cluster each would cost several peers memory and time, and all would be late.
 *
 * The concurrency limit follows latency, as in TCP: it grows while calls are fast, and shrinks when
 * they take clearly longer than the recent minimum. The queue alternates between its oldest and
 * newest call, so a single call stays fast during a flood and none starves. A full queue refuses
 * its oldest call.
 */
import { InFlightMap } from '../../../dynamo/core/containers/in-flight-map.ts'
import {
  callsAtOnceMax,
  callsAtOnceMin,
  requestBytesInFlightMax
} from '../../../dynamo/core/limits.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'

export interface QueuedCall {
  /** Calls of one kind are compared with each other: a read is quicker than a write. */
  readonly kind: 'read' | 'range' | 'write' | 'other'
  /** Memory held by the call. */
  readonly bytes: number
  readonly timeoutMs: number
  /** True if its time counts from the last call that was served before it left the queue. */
  readonly isPatient?: boolean | undefined
  /** Starts the call, which has used `waitedMs` of its time in the queue. */
  begin(waitedMs: number): void
  /** Refuses the call: it timed out, or the queue is full. */
  refuse(isLate: boolean): void
}

/** A call's place in the queue. Not a literal, for the reason given in `calls.ts`. */
export class Place {
  readonly number: number
  readonly call: QueuedCall
  state: 'waiting' | 'begun' | 'over' = 'waiting'
  sinceMs: number

  constructor(number: number, call: QueuedCall, sinceMs: number) {
    this.number = number
    this.call = call
    this.sinceMs = sinceMs
  }
}

/** Bytes that count as much as a call. */
const callBytes = 16_384
/** Concurrency limit until latencies are known. */
const atFirst = 64
/** Latency above the recent minimum that signals overload. */
const slowerByMs = 400
/**
 * Age at which a call frees its slot: by then it is waiting for absent peers and causes no load.
 */
const busyMs = 1000
/** How long the quickest call is remembered at least. */
const recentMs = 60_000
/** Interval between checks for timed-out calls. */
const lookMs = 50

export class CallQueue {
  readonly #clock: Clock
  /** Oldest first, starting at `#first`. Calls that have ended are skipped. */
  #waiting: Place[] = []
  #first = 0
  #waitingCount = 0
  /** Running calls, oldest first. */
  readonly #begun = new InFlightMap<number, Place>()
  #places = 0
  #work = 0
  #bytes = 0
  #atOnce = atFirst
  #isNewestNext = true
  #reducedMs = Number.NEGATIVE_INFINITY
  #servedMs = Number.NEGATIVE_INFINITY
  /** Typical recent latency. */
  #usualMs = 0
  readonly #quickest = {
    read: new Quickest(),
    range: new Quickest(),
    write: new Quickest(),
    other: new Quickest()
  }
  #isLooking = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Bytes of queued and running calls. */
  get bytes(): number {
    return this.#bytes
  }

  /** The current concurrency limit. */
  get atOnce(): number {
    return Math.floor(this.#atOnce)
  }

  /** Makes room for `bytes` by refusing the oldest queued calls; false if that is not enough. */
  hasRoom(bytes: number): boolean {
    while (this.#bytes + bytes > requestBytesInFlightMax) if (!this.refuseOldest()) return false
    return true
  }

  /** False if the queue is empty. */
  refuseOldest(): boolean {
    const place = this.#take(false)
    if (place !== undefined) this.#refuse(place, false)
    return place !== undefined
  }

  place(call: QueuedCall): Place {
    return new Place(++this.#places, call, this.#clock.monotonicMs())
  }

  /** Begins a call now or later, or refuses it when it times out. {@link leave} must follow. */
  join(place: Place): void {
    this.#bytes += place.call.bytes
    this.#waiting.push(place)
    this.#waitingCount += 1
    this.#next(place.sinceMs)
  }

  /**
   * Removes a call that has ended, whether or not it ran. The latency of served calls adjusts the
   * concurrency limit.
   */
  leave(place: Place, isServed: boolean): void {
    const { state, call, sinceMs } = place
    if (state === 'over') return
    place.state = 'over'
    this.#bytes -= call.bytes
    if (state === 'waiting') this.#waitingCount -= 1
    else {
      const nowMs = this.#clock.monotonicMs()
      if (isServed) this.#servedMs = nowMs
      if (isServed && call.bytes <= callBytes) this.#learn(nowMs, call.kind, nowMs - sinceMs)
      this.#makeWay(place)
      this.#next(nowMs)
    }
  }

  /** Begins calls while there is room. */
  #next(nowMs: number): void {
    for (let place = this.#begun.oldest; place !== undefined; place = this.#begun.oldest) {
      if (nowMs - place.sinceMs < busyMs) break
      this.#makeWay(place)
    }
    while (this.#work < this.#atOnce) {
      const place = this.#take(this.#isNewestNext)
      if (place === undefined) break
      this.#isNewestNext = !this.#isNewestNext
      if (this.#isLate(place, nowMs)) this.#refuse(place, true)
      else this.#begin(place, nowMs)
    }
    if (this.#waitingCount > 0 && !this.#isLooking) {
      this.#isLooking = true
      this.#clock.schedule(lookMs, () => this.#look())
    }
  }

  #begin(place: Place, nowMs: number): void {
    const waitedMs = this.#waitedMs(place, nowMs)
    place.state = 'begun'
    place.sinceMs = nowMs
    this.#waitingCount -= 1
    this.#begun.set(place.number, place)
    this.#work += workOf(place)
    place.call.begin(waitedMs)
  }

  #makeWay(place: Place): void {
    if (this.#begun.delete(place.number)) this.#work -= workOf(place)
  }

  /** True for a call that has too little time left to be likely to finish. */
  #isLate(place: Place, nowMs: number): boolean {
    const waitedMs = this.#waitedMs(place, nowMs)
    const { timeoutMs } = place.call
    return waitedMs > 0 && waitedMs + Math.min(this.#usualMs, timeoutMs / 2) >= timeoutMs
  }

  #waitedMs({ sinceMs, call }: Place, nowMs: number): number {
    return nowMs - (call.isPatient === true ? Math.max(sinceMs, this.#servedMs) : sinceMs)
  }

  /** Refuses calls that have timed out. */
  #look(): void {
    this.#isLooking = false
    const nowMs = this.#clock.monotonicMs()
    const late = this.#waiting.filter(
      place => place.state === 'waiting' && this.#isLate(place, nowMs)
    )
    for (const place of late) this.#refuse(place, true)
    this.#next(nowMs)
  }

  #refuse(place: Place, isLate: boolean): void {
    this.leave(place, false)
    place.call.refuse(isLate)
  }

  /** Dequeues the newest or the oldest call. */
  #take(isNewest: boolean): Place | undefined {
    while (this.#first < this.#waiting.length) {
      const place = isNewest ? this.#waiting.pop() : this.#waiting[this.#first++]
      if (this.#first * 2 > this.#waiting.length) {
        this.#waiting = this.#waiting.slice(this.#first)
        this.#first = 0
      }
      if (place?.state === 'waiting') return place
    }
    return undefined
  }

  #learn(nowMs: number, kind: QueuedCall['kind'], tookMs: number): void {
    this.#usualMs += (tookMs - this.#usualMs) / 16
    const allowedMs = this.#quickest[kind].after(nowMs, tookMs) + slowerByMs
    if (tookMs <= allowedMs) {
      // Raise the limit only when it is in full use: otherwise it is untested.
      if (this.#work >= this.#atOnce - 1)
        this.#atOnce = Math.min(this.#atOnce + 4 / this.#atOnce, callsAtOnceMax)
    } else if (nowMs - this.#reducedMs >= tookMs) {
      // Calls that began before the last reduction say nothing about the new limit.
      this.#atOnce = Math.max(this.#atOnce * 0.7, callsAtOnceMin)
      this.#reducedMs = nowMs
    }
  }
}

/** The time of the quickest call of the last minute or two. */
class Quickest {
  #sinceMs = Number.NEGATIVE_INFINITY
  #beforeMs = Number.POSITIVE_INFINITY
  #ms = Number.POSITIVE_INFINITY

  after(nowMs: number, tookMs: number): number {
    if (nowMs - this.#sinceMs > recentMs) {
      this.#sinceMs = nowMs
      this.#beforeMs = this.#ms
      this.#ms = tookMs
    }
    this.#ms = Math.min(this.#ms, tookMs)
    return Math.min(this.#ms, this.#beforeMs)
  }
}

function workOf({ call }: Place): number {
  return 1 + call.bytes / callBytes
}
