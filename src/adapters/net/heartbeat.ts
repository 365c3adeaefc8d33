/**
 * Keep-alive pings for one connection, which is a session with a peer (`session.ts`) or a WebSocket
 * to a relay (`relay-socket.ts`). They find out whether the connection is still alive, and keep
 * proxies from closing it.
 *
 * Whatever arrives proves that the other end is there, so only a silent connection is pinged. How
 * long it may be silent depends on what is at stake. While Ada sends messages to Ben, she pings him
 * after 2 seconds of silence. While neither sends anything, the first ping comes after 20 seconds.
 */
import type { Clock } from '../../dynamo/ports/clock.ts'

/**
 * Silence after which an idle connection is pinged: well below the 60 s after which proxies close
 * it. The end that was dialled waits longer, so that the two do not both ping.
 */
export const idleMs = { dialler: 20_000, listener: 25_000 } as const
/**
 * The time between two pings. `idle` applies to an idle connection that has not answered, `busy`
 * while this end sends, and `doubted` after a call of `doubt`.
 */
const pingEveryMs = { idle: 2500, busy: 2000, doubted: 1000 } as const
/** Pings without an answer, after which the other end counts as gone. */
const unansweredMax = 4

export interface HeartbeatOptions {
  readonly clock: Clock
  readonly isDialler: boolean
  /** Runs a function once, after the events of this turn of the event loop. */
  afterTurn(run: () => void): void
  ping(): void
  /** Is called when too many pings in a row have had no answer, so the other end counts as gone. */
  silent(): void
}

export class Heartbeat {
  readonly #options: HeartbeatOptions
  readonly #idleMs: number
  #heardMs: number
  #pingedMs = Number.NEGATIVE_INFINITY
  #unanswered = 0
  #isDoubted = false
  #isStopped = false
  #cancel: () => void = () => {}

  constructor(options: HeartbeatOptions) {
    this.#options = options
    this.#idleMs = options.isDialler ? idleMs.dialler : idleMs.listener
    this.#heardMs = options.clock.monotonicMs()
    this.#scheduleCheck(this.#idleMs)
  }

  /** Call this whenever anything arrives from the other end. */
  heard(): void {
    this.#heardMs = this.#options.clock.monotonicMs()
    this.#unanswered = 0
    this.#isDoubted = false
  }

  /** Call this whenever this end sends a message. It pings if the other end has been silent. */
  sending(): void {
    const nowMs = this.#options.clock.monotonicMs()
    if (nowMs - Math.max(this.#pingedMs, this.#heardMs) < pingEveryMs.busy) return
    this.#pingedMs = nowMs
    // The ping is deferred because it may end the connection, and the sender must not get a close
    // event from inside its own call.
    this.#options.afterTurn(() => this.#ping())
  }

  /** Call this if the connection may have died unnoticed. It is pinged fast until it answers. */
  doubt(): void {
    if (this.#isDoubted) return
    this.#isDoubted = true
    this.#check()
  }

  stop(): void {
    this.#isStopped = true
    this.#cancel()
  }

  #check(): void {
    const nowMs = this.#options.clock.monotonicMs()
    const restMs = this.#heardMs + this.#idleMs - nowMs
    if (restMs > 0 && !this.#isDoubted) return this.#scheduleCheck(restMs)
    this.#scheduleCheck(this.#isDoubted ? pingEveryMs.doubted : pingEveryMs.idle)
    // `sending` may have just sent a ping. Only a doubted connection gets another so soon.
    if (this.#isDoubted || nowMs - this.#pingedMs >= pingEveryMs.busy) this.#ping()
  }

  #scheduleCheck(ms: number): void {
    this.#cancel()
    if (!this.#isStopped) this.#cancel = this.#options.clock.schedule(ms, () => this.#check())
  }

  /**
   * Sends a ping, or gives up after too many. The limit is on pings and not on seconds. If Ada's
   * laptop sleeps for an hour, it sends no pings meanwhile, and so does not take Ben for gone when
   * it wakes.
   */
  #ping(): void {
    if (this.#isStopped) return
    this.#pingedMs = this.#options.clock.monotonicMs()
    if (++this.#unanswered > unansweredMax) this.#options.silent()
    else this.#options.ping()
  }
}
