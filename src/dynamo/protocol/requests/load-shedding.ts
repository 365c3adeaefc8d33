/**
 * Load shedding: a server refuses a write that its disk cannot store before the caller's deadline.
 * Otherwise the disk would spend all its time on writes whose callers have given up, and the ring
 * would stay down after the overload has ended. The folder's `README.md` has the other defences. A
 * write is a *put*, which this server would coordinate, or a *copy*, which another coordinator
 * sends it. The *backlog* is the time that the disk needs for the writes that it has been given
 * already.
 *
 * | state      | when                                  | a put is taken if the disk's backlog is |
 * | ---------- | ------------------------------------- | --------------------------------------- |
 * | free       | no write has waited for half a second | anything                                |
 * | backlogged | a write has waited for half a second  | shorter than the put's timeout          |
 * | overloaded | a backlog has just exceeded a timeout | shorter than 60% of the put's timeout   |
 *
 * The second state lets a burst of writes be stored whole, if it fits into its timeout. But in a
 * lasting overload that rule would keep the backlog just at the timeout, where most writes narrowly
 * miss their deadline. The third state prevents that, by keeping the backlog shorter.
 *
 * A browser sheds nothing: its disk is the only place for its user's writes.
 */
import { Machine } from '../machine/io.ts'
import type { Task } from '../machine/task.ts'
import type { Routing } from '../partition/routing.ts'
import type { DiskWait } from '../replica/disk-wait.ts'

const backloggedMs = 500
/**
 * How long the server remembers an overload. When its backlog exceeds a timeout, it becomes
 * *overloaded*. That state ends once it has refused (*shed*) no write for `overloaded`
 * milliseconds.
 *
 * The load may come back, so the server also counts as *recovering* for `recovering` milliseconds
 * from when the timeout was exceeded. That is a flag beside the three states, and no fourth state.
 * While it is set, any further refusal makes the server overloaded again, and handoff gives way to
 * requests.
 */
const durationMs = { overloaded: 5000, recovering: 30_000 } as const
/**
 * The part of a timeout that the backlog of an overloaded server may take. A copy gets more than a
 * new put, because its coordinator has already paid for the write. The two shares are far apart,
 * because with group commits a backlog rises and falls by a whole commit, at other moments on each
 * owner. A put that its coordinator has taken at a low point must still be taken by an owner at a
 * high point.
 */
const timeoutShares = { put: 0.6, copy: 0.85 } as const
/**
 * For this long after a put or a copy has arrived, handoff gives way to such requests (`handoff`).
 */
const yieldMs = 2000
/**
 * The pause after a batch of handoff, as a multiple of the time that the batch took. With the
 * factor 3, handoff gets a quarter of the disk's time, and requests get the rest.
 */
const rest = { factor: 3, msMax: 6000 } as const

export class LoadShedding extends Machine<{
  readonly routing: Routing
  readonly replica: { readonly disk: DiskWait }
}> {
  #requestAtMs = Number.NEGATIVE_INFINITY
  /** When the backlog last exceeded the timeout of a write. */
  #exceededAtMs = Number.NEGATIVE_INFINITY
  /**
   * The timeout that was exceeded then. A much shorter one does not replace it until the server has
   * recovered.
   */
  #exceededTimeoutMs = 0
  #shedAtMs = Number.NEGATIVE_INFINITY
  #openHandoffs = 0
  #restsUntilMs = Number.NEGATIVE_INFINITY

  get isBacklogged(): boolean {
    const { routing, replica } = this.dependencies
    return replica.disk.oldestMs(this.nowMs) >= backloggedMs && routing.isDurable(routing.self)
  }

  /** True during an overload, and for a while after it. */
  get isRecovering(): boolean {
    return this.nowMs - this.#exceededAtMs < durationMs.recovering
  }

  /**
   * Returns true if the server takes a put to coordinate, or another coordinator's copy, with this
   * much time left.
   */
  takes(kind: 'put' | 'copy', timeoutMs: number): boolean {
    this.#requestAtMs = this.nowMs
    // Say that Ada's puts have a timeout of 1 second, and Ben's of 30. A backlog of 2 seconds
    // exceeds hers, but is no reason to refuse his. So the server counts as overloaded for this
    // write only if the exceeded timeout was about as long as this write's, or longer.
    const wasExceededLately =
      this.isRecovering && timeoutShares.copy * timeoutMs <= this.#exceededTimeoutMs
    const isOverloaded = wasExceededLately && this.nowMs - this.#shedAtMs < durationMs.overloaded
    if (!isOverloaded && !this.isBacklogged) return true
    const { disk } = this.dependencies.replica
    // `openMs` is the time that the open writes need at the disk's best recent rate. If that is
    // short, the write is taken however long the oldest has waited. The disk has little to do and
    // has only paused, as during a snapshot, so it may go on at any moment.
    if (disk.openMs < timeoutShares.put * timeoutMs) return true
    // `drainMs` estimates how long the backlog takes, and `leastDrainMs` is a lower bound. The
    // estimate can be far too high: a disk that has taken three seconds for one write may commit
    // the next hundred together in the same time. So it is trusted only once a timeout has been
    // exceeded.
    const backlogMs = wasExceededLately ? disk.drainMs(this.nowMs) : disk.leastDrainMs(this.nowMs)
    const backlogMsMax = isOverloaded ? timeoutShares[kind] * timeoutMs : timeoutMs
    if (backlogMs < backlogMsMax) return true
    if (backlogMs >= timeoutMs) this.exceeded(timeoutMs)
    this.#shedAtMs = this.nowMs
    this.io.count(`shed.${kind}`)
    return false
  }

  /** Call when the disk has not stored a write within this timeout, or would not. */
  exceeded(timeoutMs: number): void {
    const isMuchShorter = timeoutMs < timeoutShares.copy * this.#exceededTimeoutMs
    if (!this.isBacklogged || (this.isRecovering && isMuchShorter)) return
    this.#exceededTimeoutMs = timeoutMs
    this.#exceededAtMs = this.#shedAtMs = this.nowMs
  }

  /**
   * While requests wait for the disk, a server stores one batch of handoff or repair at a time, and
   * then rests. Any other batch gets no reply, so its sender pauses and offers it again. It gets no
   * refusal, because its sender would report repeated refusals as a full disk. A server that is
   * still joining the ring takes every batch.
   */
  *handoff(store: Task): Task {
    const { routing } = this.dependencies
    const mustYield =
      this.nowMs - this.#requestAtMs < yieldMs && (this.isBacklogged || this.isRecovering)
    const isTooSoon = this.#openHandoffs > 0 || this.nowMs < this.#restsUntilMs
    if (mustYield && isTooSoon && !routing.isJoining(routing.self))
      return this.io.count('shed.handoff')
    const sinceMs = this.nowMs
    this.#openHandoffs += 1
    try {
      yield* store
    } finally {
      this.#openHandoffs -= 1
      this.#restsUntilMs = this.nowMs + Math.min(rest.factor * (this.nowMs - sinceMs), rest.msMax)
    }
  }
}
