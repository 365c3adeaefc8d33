/**
 * A `Transfer`, which is one HTTP request with its answer (`transport/transfer.ts`), on a Worker's
 * `Request` and `Response`. Reading and writing have deadlines.
 */
import type { Clock } from '../../../dynamo/ports/clock.ts'
import { httpRefusal, type Answer } from '../../transport/answers.ts'
import { allowedMs, silenceMsMax, slowRefusal, Transfer } from '../../transport/transfer.ts'
import { callerOf, responseOf } from '../runtime/http.ts'

declare const FixedLengthStream: new (bytes: number) => TransformStream<Uint8Array, Uint8Array>

/**
 * How long a refused body is drained. An answer before the end of the body breaks the connection,
 * and the client may then miss that answer.
 */
const lingerMs = 2000
/**
 * An answer with more bytes is streamed in writes of this size. The relay limits the memory that
 * requests hold, and counts an answer until `answer` resolves. With a stream, that is only when the
 * client has taken the bytes.
 */
const writeBytesMax = 64 * 1024

export class FetchTransfer extends Transfer {
  readonly #clock: Clock
  readonly #body: ReadableStreamDefaultReader<Uint8Array> | undefined
  readonly #response = Promise.withResolvers<Response>()
  readonly #bodyDrained = Promise.withResolvers<void>()

  constructor(request: Request, clock: Clock) {
    super(request.method, request.url, callerOf(request))
    this.#clock = clock
    this.#body = request.body?.getReader()
  }

  /**
   * Resolves only once `linger` has ended, so that no answer goes out while the body is arriving.
   */
  get response(): Promise<Response> {
    return this.#bodyDrained.promise.then(() => this.#response.promise)
  }

  /**
   * Always refuses. This runs in a mailbox's Durable Object. A long poll is held by the Worker in
   * front of that object, which waits for news on a WebSocket to the object (`long-poll.ts`). The
   * Worker forwards the long poll itself only if the object has refused that WebSocket.
   */
  longPoll(): Promise<void> {
    return Promise.reject(httpRefusal('busy', 'The relay cannot wait for news now. Try later.'))
  }

  async receive(accept: (chunkBytes: number, sumBytes: number) => void): Promise<Uint8Array> {
    const startMs = this.#clock.monotonicMs()
    const chunks: Uint8Array[] = []
    for (;;) {
      const chunk = await this.#withTimeout(silenceMsMax, () => this.#nextChunk())
      if (chunk === undefined) return joined(chunks, this.receivedBytes)
      this.receivedBytes += chunk.length
      if (this.#clock.monotonicMs() - startMs > allowedMs(this.receivedBytes)) throw slowRefusal()
      accept(chunk.length, this.receivedBytes)
      chunks.push(chunk)
    }
  }

  async answer(answer: Answer): Promise<void> {
    const { body, stream } = answer
    const bytes = stream?.bytes ?? body?.length ?? 0
    if (stream === undefined && bytes <= writeBytesMax)
      return this.#response.resolve(responseOf(answer))
    const { readable, writable } = new FixedLengthStream(bytes)
    const writer = writable.getWriter()
    this.#response.resolve(responseOf(answer, readable))
    // Each write has a deadline, or a reader who has stalled would keep the object awake for hours.
    // `send` resolves to false at the end of the stream.
    const send = async (chunk: Uint8Array | undefined): Promise<boolean> => {
      if (chunk === undefined) return false
      for (let offset = 0; offset < chunk.length; offset += writeBytesMax)
        await this.#withTimeout(allowedMs(writeBytesMax), () =>
          writer.write(chunk.subarray(offset, offset + writeBytesMax))
        )
      return true
    }
    try {
      if (stream === undefined) await send(body)
      else for (let hasMore = true; hasMore;) hasMore = await stream.next().then(send)
      await this.#withTimeout(allowedMs(writeBytesMax), () => writer.close())
    } catch {
      writer.abort().catch(() => undefined)
    }
  }

  async linger(accept: (chunkBytes: number) => void): Promise<void> {
    const drain = async (): Promise<void> => {
      for (let chunk = await this.#nextChunk(); chunk; chunk = await this.#nextChunk())
        accept(chunk.length)
    }
    await this.#withTimeout(lingerMs, drain).catch(
      () => void this.#body?.cancel().catch(() => undefined)
    )
    this.#bodyDrained.resolve()
  }

  async #nextChunk(): Promise<Uint8Array | undefined> {
    try {
      return (await this.#body?.read())?.value
    } catch {
      throw slowRefusal()
    }
  }

  #withTimeout<Result>(timeoutMs: number, work: () => Promise<Result>): Promise<Result> {
    const working = this.unlessAborted(work)
    const cancelTimeout = this.#clock.schedule(timeoutMs, () => this.abort(slowRefusal()))
    return working.finally(cancelTimeout)
  }
}

/**
 * Joins the chunks in a loop, because a body may have more chunks than a call may have arguments.
 */
function joined(chunks: readonly Uint8Array[], bytes: number): Uint8Array {
  const whole = new Uint8Array(bytes)
  let offset = 0
  for (const chunk of chunks) {
    whole.set(chunk, offset)
    offset += chunk.length
  }
  return whole
}
