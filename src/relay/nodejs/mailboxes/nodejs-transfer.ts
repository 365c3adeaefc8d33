/**
 * A `Transfer`, which is one HTTP request with its answer (`transport/transfer.ts`), on Node.js's
 * HTTP server. It reads the body and writes the answer, with deadlines.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import { longPollHeartbeatMs, longPollMs, statuses } from '../../../relay-formats/mailbox-http.ts'
import { headersOf, longPollHeaders } from '../../transport/answers.ts'
import type { Answer, BodyStream } from '../../transport/answers.ts'
import { allowedMs, silenceMsMax, slowRefusal, Transfer } from '../../transport/transfer.ts'

/**
 * How long a refused body is drained. Closing a socket with unread bytes resets the connection, and
 * the client may then miss the answer.
 */
const lingerMs = 5000

export class NodejsTransfer extends Transfer {
  readonly request: IncomingMessage
  readonly #response: ServerResponse
  readonly #clock: Clock

  constructor(request: IncomingMessage, response: ServerResponse, address: string, clock: Clock) {
    super(request.method ?? '', request.url ?? '', { address, headers: request.headers })
    this.request = request
    this.#response = response
    this.#clock = clock
    // This replaces the server's own idle timeout until the answer is sent.
    response.setTimeout(silenceMsMax, () => this.abort(slowRefusal()))
    response.once('close', () => {
      if (!response.writableFinished) this.abort(slowRefusal())
    })
  }

  /** If the answer has begun, the connection is cut, because the status can no longer change. */
  override abort(refusal: unknown): void {
    super.abort(refusal)
    if (this.#response.headersSent) this.request.socket.destroy()
  }

  /**
   * Begins the answer, and holds it open until `wait` ends or time is up. Meanwhile it writes a
   * newline at intervals, so that the waiting client can tell a quiet connection from a dead one.
   */
  async longPoll(wait: (signal: AbortSignal) => Promise<void>): Promise<void> {
    const pollEnded = new AbortController()
    const cancelLimit = this.#clock.schedule(longPollMs, () => pollEnded.abort())
    let cancelHeartbeat = (): void => undefined
    const heartbeat = (): void => {
      this.#response.write('\n')
      cancelHeartbeat = this.#clock.schedule(longPollHeartbeatMs, heartbeat)
    }
    const status = statuses.waited
    this.#response.writeHead(status, { ...longPollHeaders, ...headersOf({ status }) })
    heartbeat()
    await wait(AbortSignal.any([pollEnded.signal, this.signal])).finally(() => {
      cancelLimit()
      cancelHeartbeat()
    })
  }

  /**
   * Reads the body. `accept` gets the size of each chunk and the sum so far, and throws to refuse
   * the body.
   */
  async receive(accept: (chunkBytes: number, sumBytes: number) => void): Promise<Uint8Array> {
    const startMs = this.#clock.monotonicMs()
    const chunks: Buffer[] = []
    const onData = (chunk: Buffer): void => {
      const sumBytes = (this.receivedBytes += chunk.length)
      try {
        if (this.#clock.monotonicMs() - startMs > allowedMs(sumBytes)) throw slowRefusal()
        accept(chunk.length, sumBytes)
        chunks.push(chunk)
      } catch (refusal) {
        // Unlike `this.abort`, this never cuts the connection. It only ends the wait below.
        super.abort(refusal)
      }
    }
    try {
      await this.unlessAborted(
        () => new Promise(resolve => void this.request.on('data', onData).once('end', resolve))
      )
      this.signal.throwIfAborted()
      return Buffer.concat(chunks)
    } finally {
      this.request.off('data', onData)
      chunks.length = 0
    }
  }

  async answer(answer: Answer): Promise<void> {
    const { request } = this
    if (request.socket.destroyed) return
    // A long poll has sent its head already.
    if (!this.#response.headersSent) this.#response.writeHead(answer.status, headersOf(answer))
    if (answer.stream !== undefined) await this.#stream(answer.stream)
    this.#response.end(answer.body)
    await this.#untilClosed(this.#response, allowedMs(answer.body?.length ?? 0))
  }

  /**
   * Drains the rest of a refused body for up to `lingerMs`. It stops reading if `accept` throws.
   */
  async linger(accept: (chunkBytes: number) => void): Promise<void> {
    const { request } = this
    if (request.complete) return
    request.on('data', (chunk: Buffer) => {
      try {
        accept(chunk.length)
      } catch {
        request.pause()
      }
    })
    await this.#untilClosed(request, lingerMs)
  }

  /** Streams a body. The next chunk is read only when the previous chunk has left this process. */
  async #stream({ next }: BodyStream): Promise<void> {
    const send = async (chunk: Uint8Array | undefined): Promise<boolean> => {
      if (chunk === undefined) return false
      const cancel = this.#clock.schedule(allowedMs(chunk.length), () => this.abort(slowRefusal()))
      const written = new Promise(resolve => void this.#response.write(chunk, resolve))
      await this.unlessAborted(() => written).finally(cancel)
      return true
    }
    try {
      // Each chunk goes straight to `send`. If this loop held it in a variable, it would stay in
      // memory during the wait for the next chunk.
      for (let hasMore = true; hasMore;) hasMore = await next().then(send)
    } catch {
      this.request.socket.destroy()
    }
  }

  /**
   * Resolves when the stream has closed, and cuts the connection at the deadline. Once a request
   * has been answered, Node.js emits no `close` on it when its connection ends. So this listens for
   * the socket's `close` too.
   */
  #untilClosed(stream: IncomingMessage | ServerResponse, deadlineMs: number): Promise<void> {
    const { socket } = this.request
    return new Promise(resolve => {
      if (socket.destroyed) return resolve()
      const cancel = this.#clock.schedule(deadlineMs, () => socket.destroy())
      const end = (): void => {
        cancel()
        socket.off('close', end)
        resolve()
      }
      socket.once('close', end)
      stream.once('close', end)
    })
  }
}
