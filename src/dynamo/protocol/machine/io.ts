/**
 * The sans-I/O boundary, which is a peer's only way to the outside: the time of the current step,
 * the effects that the step asks for, and timers.
 *
 * Nothing is performed here. The driver in `store/` begins a step, calls the peer, and then
 * performs the effects.
 */
import { DeadlineQueue } from '../../core/containers/deadline-queue.ts'
import type { PeerId } from '../../core/identifiers.ts'
import type { Message } from '../wire/messages.ts'
import type { BatchOperation, Effect, Lane, Page, ProtocolEvent, ScannedRow } from './effect.ts'
import { wait, type Task } from './task.ts'

/** The time of a step. Protocol code has no clock of its own. */
export interface Instant {
  /** Monotonic milliseconds, for deadlines. */
  readonly ms: number
  /** The wall clock, in milliseconds since 1970. It may jump, so no deadline uses it. */
  readonly wallMs: number
}

/** Pause before a storage call that failed is tried again. */
export const storageRetryMs = 1000
/** Distance between the first message ids of two runs. */
const idsPerRun = 0x10_0000

/** An entry of the timer queue. A cancelled one stays queued, without its callback. */
interface Scheduled {
  run: (() => void) | undefined
}

export class Io {
  now: Instant = { ms: 0, wallMs: 0 }
  readonly #timers = new DeadlineQueue<Scheduled>()
  #effects: Effect[] = []
  #lastId: number

  /**
   * `run` identifies this start of the peer by 32 random bits. Those bits choose where the message
   * ids begin, so that a late reply to a request from before a restart matches no new request.
   */
  constructor(run: number) {
    this.#lastId = run * idsPerRun
  }

  /** Begins a step. Returns the list that collects its effects. */
  begin(now: Instant): Effect[] {
    this.now = now
    this.#effects = []
    return this.#effects
  }

  /** A fresh message id, never 0. */
  nextId(): number {
    return ++this.#lastId
  }

  emit(effect: Effect): void {
    this.#effects.push(effect)
  }

  /**
   * Sends a message. A connection has two send queues, or *lanes*. Messages in the `'request'` lane
   * overtake those in the `'bulk'` lane, which is for background traffic.
   */
  send(to: PeerId, message: Message, lane: Lane = 'request'): void {
    this.emit({ kind: 'send', to, lane, message })
  }

  report(event: ProtocolEvent): void {
    this.emit({ kind: 'report', event })
  }

  count(name: string): void {
    this.report({ type: 'counted', name })
  }

  /** The values at these keys, or `undefined` when the storage failed. */
  read(keys: readonly Uint8Array[]): Task<readonly (Uint8Array | undefined)[] | undefined> {
    return wait(done => this.emit({ kind: 'read', keys, done, fail: () => done(undefined) }))
  }

  /** A page of rows, or `undefined` when the storage failed. */
  scan(page: Page): Task<readonly ScannedRow[] | undefined> {
    return wait(done => this.emit({ kind: 'scan', ...page, done, fail: () => done(undefined) }))
  }

  /** True once the batch is durable, false when the storage failed. */
  write(batch: readonly BatchOperation[]): Task<boolean> {
    return wait(done =>
      this.emit({ kind: 'write', batch, done: () => done(true), fail: () => done(false) })
    )
  }

  sleep(ms: number): Task {
    return wait(done => this.at(this.now.ms + ms, done))
  }

  at(atMs: number, run: () => void): Scheduled {
    const scheduled = { run }
    this.#timers.add(atMs, scheduled)
    return scheduled
  }

  /** When {@link wake} is due next; `Infinity` for never. */
  deadline(): number {
    // Drop the cancelled timers at the head of the queue, so that none of them causes a wake-up.
    while (this.#timers.first !== undefined && this.#timers.first.run === undefined)
      this.#timers.takeDue(Number.POSITIVE_INFINITY)
    return this.#timers.next()
  }

  /**
   * Runs the timers that are due. A timer that is set by one of these callbacks waits for the next
   * step, even if it is due at once. If a callback throws, the timers that have not run yet are
   * queued again for the next step.
   */
  wake(): void {
    const due: Scheduled[] = []
    for (
      let next = this.#timers.takeDue(this.now.ms);
      next !== undefined;
      next = this.#timers.takeDue(this.now.ms)
    )
      due.push(next)
    due.reverse()
    try {
      while (due.length > 0) due.pop()?.run?.()
    } finally {
      for (const left of due) this.#timers.add(this.now.ms, left)
    }
  }
}

/** A callback whose time can be moved. */
export class Timer {
  readonly #io: Io
  readonly #run: () => void
  #atMs = Number.POSITIVE_INFINITY
  #scheduled: Scheduled | undefined

  constructor(io: Io, run: () => void) {
    this.#io = io
    this.#run = run
  }

  at(atMs: number): void {
    if (this.#scheduled !== undefined) this.#scheduled.run = undefined
    this.#atMs = atMs
    this.#scheduled =
      atMs === Number.POSITIVE_INFINITY ? undefined : this.#io.at(atMs, () => this.#fire())
  }

  after(ms: number): void {
    this.at(this.#io.now.ms + ms)
  }

  /** Fires at this time, unless it is set to an earlier one. */
  by(atMs: number): void {
    if (atMs < this.#atMs) this.at(atMs)
  }

  #fire(): void {
    this.stop()
    this.#run()
  }

  stop(): void {
    this.at(Number.POSITIVE_INFINITY)
  }
}

/**
 * A state machine of a peer. Its type parameter names the other machines that it uses. The peers in
 * `../roles/` have them all.
 */
export class Machine<Dependencies = unknown> {
  protected readonly dependencies: Dependencies
  protected readonly io: Io

  constructor(dependencies: Dependencies & { readonly io: Io }) {
    this.dependencies = dependencies
    this.io = dependencies.io
  }

  protected get nowMs(): number {
    return this.io.now.ms
  }
}
