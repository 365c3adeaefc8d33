/**
 * A *transfer* is one HTTP request with its answer, as the relay's routes see it. The routes run
 * both on Node.js and in a Cloudflare Worker, and each of the two has a subclass that moves the
 * bytes. A *refusal* is an error whose message is sent to the caller (`answers.ts`).
 */
import type { StoreError } from '../../dynamo/core/errors.ts'
import { httpRefusal, type Answer } from './answers.ts'

/** The headers of a request, by their names in lower case. */
export interface RequestHeaders {
  readonly origin?: string | undefined
  readonly [name: string]: string | string[] | undefined
}

/** The sender of a request. For a WebSocket, the headers are those of the upgrade request. */
export interface Caller {
  readonly address: string
  readonly headers: RequestHeaders
}

/** A transfer that makes no progress for this long is aborted. */
export const silenceMsMax = 60_000
/**
 * The minimum speed is 8 kbit/s. Otherwise a byte now and then would hold a connection for ever.
 */
const bytesPerMsMin = 1

export abstract class Transfer implements Caller {
  readonly method: string
  readonly url: string
  readonly address: string
  readonly headers: RequestHeaders
  /** The bytes of the request's body that have arrived so far. */
  receivedBytes = 0
  readonly #controller = new AbortController()

  constructor(method: string, url: string, { address, headers }: Caller) {
    this.method = method
    this.url = url
    this.address = address
    this.headers = headers
  }

  get signal(): AbortSignal {
    return this.#controller.signal
  }

  /** Makes everything that the transfer waits for reject with this refusal. */
  abort(refusal: unknown): void {
    this.#controller.abort(refusal)
  }

  /** Rejects when the transfer aborts, whatever becomes of `work`. */
  async unlessAborted<Result>(work: () => Promise<Result>): Promise<Result> {
    this.signal.throwIfAborted()
    const aborted = Promise.withResolvers<never>()
    const abort = (): void => aborted.reject(this.signal.reason)
    this.signal.addEventListener('abort', abort)
    try {
      return await Promise.race([work(), aborted.promise])
    } finally {
      this.signal.removeEventListener('abort', abort)
    }
  }

  /**
   * Holds the request open while `wait` waits for news. Meanwhile it sends the client a byte at
   * intervals, by which the client can tell a waiting relay from a dead connection. The signal of
   * `wait` aborts when the long poll's time is up (`longPollMs`), or when the transfer aborts.
   */
  abstract longPoll(wait: (signal: AbortSignal) => Promise<void>): Promise<void>

  /** Reads the body. `accept` gets the size of each chunk and the sum so far, and throws to refuse. */
  abstract receive(accept: (chunkBytes: number, sumBytes: number) => void): Promise<Uint8Array>

  /** Resolves when the answer has left this process, or the connection has ended. */
  abstract answer(answer: Answer): Promise<void>

  /**
   * Reads and discards the rest of a refused body for a short time, so that the client gets the
   * answer instead of a reset. `accept` throws to end that sooner.
   */
  abstract linger(accept: (chunkBytes: number) => void): Promise<void>
}

/** How long a client may take to send or to read this many bytes. */
export const allowedMs = (bytes: number): number => silenceMsMax + bytes / bytesPerMsMin

export const slowRefusal = (): StoreError =>
  httpRefusal('slow', 'The request has made too little progress. Check the connection.')
