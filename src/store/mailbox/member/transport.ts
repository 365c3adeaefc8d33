/**
 * Keeps a WebSocket to a *mailbox*, the log of a group's data at a relay, and chooses between that
 * socket and HTTP for each small request. `mailbox-client.ts` makes the requests. Each request is
 * idempotent, so it is safe to send the same one both by HTTP and on the socket.
 *
 * A socket is dialled when the relay has answered by HTTP, or when an HTTP request stays
 * unanswered. None is dialled while requests fail, because Firefox delays each WebSocket that
 * follows a failed one.
 */
import { backoffMs } from '../../../dynamo/core/backoff.ts'
import type { RemoteMailbox } from '../../../dynamo/ports/mailbox.ts'
import { pause } from '../../support/pause.ts'
import type { SocketAnswer, SocketRequest } from '../../../relay-formats/frames.ts'
import { SocketClient, type SocketClientOptions } from './socket-client.ts'
import { withChildSignal } from './child-signal.ts'

/** After this much silence, a request by HTTP is repeated on a socket. */
const httpSilenceMs = 1000
/**
 * The backoff between dials of a relay that answers by HTTP but keeps no socket open, as behind a
 * proxy that does not pass WebSockets on.
 */
const redialBackoff = { firstMs: 500, longestMs: 60_000 }
/** A socket that has lasted this long resets that backoff. */
const steadyMs = 10_000

export interface TransportOptions extends SocketClientOptions {
  readonly remote: RemoteMailbox
}

export interface SmallRequest<Result> {
  readonly frame: SocketRequest
  /** The size of the segment, a file of the mailbox, that this request sends or fetches. */
  readonly bytes: number
  resultOf(answer: SocketAnswer): Result
  byHttp(signal: AbortSignal): Promise<Result>
}

export class Transport {
  readonly #options: TransportOptions
  #socket: SocketClient | undefined
  #dials = 0
  #nextDialMs = -Infinity
  #cancelDial: (() => void) | undefined

  constructor(options: TransportOptions) {
    this.#options = options
  }

  /** The socket, or `undefined` unless it is open. */
  get socket(): SocketClient | undefined {
    return this.#socket?.isOpen === true ? this.#socket : undefined
  }

  /**
   * Asks on the socket, if one is open and answers. Otherwise it asks by HTTP, and after a second
   * of silence also on a new socket. The first answer counts.
   */
  async request<Result>(request: SmallRequest<Result>, signal: AbortSignal): Promise<Result> {
    const answer = await this.socket?.ask(request.frame, request.bytes)
    if (answer !== undefined) return request.resultOf(answer)
    // A second HTTP request would not help against silence: HTTP/2 keeps all requests on one
    // connection, even if that has died. A new socket opens a new connection.
    const result = await withChildSignal(signal, race =>
      Promise.race([request.byHttp(race.signal), this.#repeatOnSocket(request, race.signal)])
    )
    if (!signal.aborted) this.#scheduleDial()
    return result
  }

  /** Closes the socket. A new one is dialled after the next answer by HTTP. */
  close(): void {
    this.#cancelDial?.()
    this.#socket?.close()
    this.resetBackoff()
  }

  resetBackoff(): void {
    this.#dials = 0
    this.#nextDialMs = -Infinity
  }

  async #repeatOnSocket<Result>(
    request: SmallRequest<Result>,
    signal: AbortSignal
  ): Promise<Result> {
    const { clock } = this.#options
    for (;;) {
      await pause(clock, httpSilenceMs, signal)
      signal.throwIfAborted()
      const answer = await this.#dial('after silence').ask(request.frame, request.bytes)
      if (answer !== undefined) return request.resultOf(answer)
    }
  }

  #scheduleDial(): void {
    const { clock } = this.#options
    if (this.#socket !== undefined) return
    this.#cancelDial?.()
    this.#cancelDial = clock.schedule(Math.max(this.#nextDialMs - clock.monotonicMs(), 0), () => {
      this.#nextDialMs = clock.monotonicMs() + backoffMs(++this.#dials, redialBackoff)
      this.#dial('after an answer')
    })
  }

  #dial(cause: 'after an answer' | 'after silence'): SocketClient {
    const { clock } = this.#options
    const startMs = clock.monotonicMs()
    this.#socket ??= new SocketClient({
      ...this.#options,
      closed: wasOpen => {
        this.#socket = undefined
        if (wasOpen && clock.monotonicMs() - startMs >= steadyMs) this.resetBackoff()
        // The caller's listener, `options.closed`, is not told of a socket that was dialled after
        // silence and never opened. An HTTP request is still under way then, and its result tells
        // whether the relay can be reached.
        if (wasOpen || cause === 'after an answer') this.#options.closed(wasOpen)
      }
    })
    return this.#socket
  }
}
