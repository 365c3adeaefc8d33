/**
 * A clock for pages, whose timers run in a tiny worker. A browser slows the timers of a hidden page
 * down to one a second, and after five minutes to one a minute. Other peers would take the late
 * heartbeats of such a tab for a crash. The timers of a worker keep their pace.
 *
 * Where no worker is available (a content security policy or Trusted Types forbid it, or there are
 * none), the page's own timers do the work. Until the worker is ready they do it too, so a worker
 * that never starts costs nothing.
 */
import type { Clock } from '../../dynamo/ports/clock.ts'
import { systemClock, timerDelayMsMax } from './system-clock.ts'

/** The whole worker. It has one alarm, which a delay sets anew. It also rings when it is ready. */
const WORKER_SOURCE = `
let alarm
onmessage = ({ data: delayMs }) => {
  clearTimeout(alarm)
  alarm = setTimeout(() => postMessage(0), delayMs)
}
postMessage(0)
`

interface Timer {
  readonly dueMs: number
  readonly wake: () => void
}

/**
 * A clock whose timers keep their pace in hidden pages. `close` ends the worker and cancels all
 * timers.
 */
export function workerClock(): Clock & { close(): void } {
  return new WorkerClock()
}

/**
 * Keeps a sorted list of timers, and one *alarm* for the earliest. The alarm is a timer of the page
 * until the worker is ready. From then on it is the worker's timer, or a message to this page
 * itself if it is due already.
 *
 * Most timers are cancelled before they are due, and a message to the worker costs more than their
 * work. That is why the worker is told only of the next one.
 */
class WorkerClock implements Clock {
  readonly #pageClock = systemClock()
  /**
   * The timers in descending order of their due time, so the next one is last. Equal ones fire in
   * the order in which they were set.
   */
  readonly #timers: Timer[] = []
  #worker: Worker | undefined
  /** Where the worker's source can be fetched until it runs. */
  #url = ''
  #isReady = false
  /**
   * The port that rings an alarm which is already due. Browsers do not delay such a message, even
   * in hidden pages.
   */
  #immediatePort: MessagePort | undefined
  /** When the next alarm rings, or `Infinity` if none is set. */
  #alarmMs = Infinity
  /**
   * When the worker's own timer will ring. It is kept apart from `#alarmMs`, so that a timer
   * without a delay can ring in between, and the worker need not be told the same time again
   * afterwards.
   */
  #workerAlarmMs = Infinity
  /** Ends the alarm, where the page's own timer is in charge. */
  #cancelAlarm: (() => void) | undefined

  constructor() {
    this.#worker = this.#startWorker()
  }

  monotonicMs(): number {
    return this.#pageClock.monotonicMs()
  }

  wallMs(): number {
    return this.#pageClock.wallMs()
  }

  schedule(delayMs: number, wake: () => void): () => void {
    const timer: Timer = { dueMs: this.monotonicMs() + Math.max(delayMs, 0), wake }
    this.#timers.splice(this.#countLater(timer.dueMs), 0, timer)
    this.#setAlarm()
    return () => {
      const at = this.#timers.indexOf(timer, this.#countLater(timer.dueMs))
      if (at >= 0) this.#timers.splice(at, 1)
    }
  }

  close(): void {
    this.#timers.length = 0
    this.#dismissWorker()
    this.#resetAlarm()
  }

  /**
   * Counts the timers that are due after `ms`, which is also the index for a timer of that time.
   */
  #countLater(ms: number): number {
    let low = 0
    let high = this.#timers.length
    while (low < high) {
      const middle = (low + high) >> 1
      if ((this.#timers[middle] as Timer).dueMs > ms) low = middle + 1
      else high = middle
    }
    return low
  }

  #setAlarm(): void {
    const dueMs = this.#timers.at(-1)?.dueMs ?? Infinity
    if (dueMs >= this.#alarmMs) return
    this.#cancelAlarm?.()
    this.#cancelAlarm = undefined
    this.#alarmMs = dueMs
    const delayMs = Math.min(Math.ceil(dueMs - this.monotonicMs()), timerDelayMsMax)
    if (!this.#isReady) this.#cancelAlarm = this.#pageClock.schedule(delayMs, () => this.#ring())
    else if (delayMs > 0) this.#setWorkerAlarm(dueMs, delayMs)
    else this.#immediatePort?.postMessage(undefined)
  }

  #setWorkerAlarm(dueMs: number, delayMs: number): void {
    if (dueMs === this.#workerAlarmMs) return
    this.#workerAlarmMs = dueMs
    this.#worker?.postMessage(delayMs)
  }

  #workerRang(): void {
    this.#workerAlarmMs = Infinity
    this.#ring()
  }

  #resetAlarm(): void {
    this.#cancelAlarm?.()
    this.#alarmMs = Infinity
    this.#setAlarm()
  }

  /**
   * Wakes only the earliest timer, if it is due. Any other due timer gets a new alarm, so that each
   * runs in its own task of the event loop.
   */
  #ring(): void {
    const isDue = (this.#timers.at(-1)?.dueMs ?? Infinity) <= this.monotonicMs()
    const timer = isDue ? this.#timers.pop() : undefined
    this.#resetAlarm()
    timer?.wake()
  }

  #startWorker(): Worker | undefined {
    if (typeof Worker === 'undefined' || typeof Blob === 'undefined') return undefined
    this.#url = URL.createObjectURL(new Blob([WORKER_SOURCE], { type: 'text/javascript' }))
    try {
      const worker = new Worker(this.#url, { name: 'dynamesh-clock' })
      worker.onmessage = () => (this.#isReady ? this.#workerRang() : this.#handOver())
      worker.onerror = event => {
        event.preventDefault()
        this.#fallBackToPage()
      }
      return worker
    } catch {
      URL.revokeObjectURL(this.#url)
      return undefined
    }
  }

  /** Moves the alarm to the worker once it is ready. */
  #handOver(): void {
    const { port1, port2 } = new MessageChannel()
    port1.onmessage = () => this.#ring()
    this.#immediatePort = port2
    this.#isReady = true
    URL.revokeObjectURL(this.#url)
    this.#resetAlarm()
  }

  /** Moves the alarm back to the page if the worker is refused or fails. */
  #fallBackToPage(): void {
    this.#dismissWorker()
    this.#resetAlarm()
  }

  #dismissWorker(): void {
    this.#worker?.terminate()
    this.#immediatePort?.close()
    // A service worker has no object URLs.
    if (this.#url !== '') URL.revokeObjectURL(this.#url)
    this.#worker = undefined
    this.#isReady = false
  }
}
