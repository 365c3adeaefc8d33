/**
 * A `fetch` for a server that is not trusted. `http-mailbox.ts` and `http-album.ts` use it for
 * their requests to a relay.
 *
 * The relay must not be able to fill a member's memory, or to keep her waiting for ever. So the
 * answer has a size limit, and the request has two deadlines. One catches silence, and is renewed
 * by each bit of progress. The other is for the whole request, and catches a server that sends a
 * byte now and then. Both leave time for a very slow link.
 */
import type { Clock } from '../../dynamo/ports/clock.ts'
import { hedged } from './hedge.ts'
import { watchUpload, type AskProgress } from './upload-watch.ts'

export interface BoundedRequest {
  readonly url: string
  readonly answerBytesMax: number
  /** With a body the request is a POST, and without one it is a GET. */
  readonly body?: Uint8Array
  /** Asks the server how much of the body has arrived, to detect a stall (`upload-watch.ts`). */
  readonly askProgress?: AskProgress
  /**
   * True to send the same request again, beside the first, if the answer is late. The first answer
   * wins (`hedge.ts`). Set it only for a request that is cheap, and safe to repeat.
   */
  readonly isHedged?: boolean
  /** The longest pause in the body of the answer. */
  readonly pauseMsMax?: number
  /** Gets the answer with its body so far, after each chunk. */
  readonly progressed?: (answer: Answer) => void
  readonly signal: AbortSignal | undefined
}

export interface Answer {
  readonly status: number
  readonly headers: Headers
  /** The body, or `undefined` if it is longer than `answerBytesMax`. */
  readonly body: Uint8Array | undefined
}

const silenceMsMax = 30_000
/**
 * The slowest transfer that is waited for: an eighth of 64 kbit/s, since other requests and the
 * peers share the link.
 */
const bytesPerMsMin = 1
/**
 * The largest body that is sent with `keepalive`. Browsers allow 64 KiB for all such requests of a
 * page together.
 */
const keepaliveBytesMax = 32 * 1024

/**
 * Resolves to the answer, or to `'stalled'` if a deadline has passed. Any other failure rejects, as
 * in `fetch`.
 */
export async function boundedFetch(
  request: BoundedRequest,
  clock: Clock
): Promise<Answer | 'stalled'> {
  const controller = new AbortController()
  const abort = (): void => controller.abort()
  request.signal?.throwIfAborted()
  request.signal?.addEventListener('abort', abort)
  const bodyBytes = request.body?.length ?? 0
  let cancelDeadline = (): void => {}
  const resetDeadline = (ms: number): void => {
    cancelDeadline()
    cancelDeadline = clock.schedule(ms, abort)
  }
  // `fetch` does not report an upload's progress. So the first deadline leaves time to send the
  // whole body over the slowest link. Each time that the server reports how many bytes it has
  // (`moved`), the deadline is set anew, to a minute plus the time for the bytes that are left.
  resetDeadline(silenceMsMax + bodyBytes / bytesPerMsMin)
  const moved = (bytes: number): void =>
    resetDeadline(2 * silenceMsMax + (bodyBytes - bytes) / bytesPerMsMin)
  const ask = request.askProgress
  const endWatch = ask && watchUpload({ clock, ask, moved, stalled: abort })
  // An answer that trickles in makes progress, and must end all the same.
  const totalBytes = bodyBytes + request.answerBytesMax
  const cancelTotalLimit = clock.schedule(2 * silenceMsMax + totalBytes / bytesPerMsMin, abort)
  try {
    const sent =
      request.isHedged === true
        ? hedged(signal => send(request, signal), controller.signal, clock)
        : send(request, controller.signal)
    const response = await sent.finally(endWatch)
    const { status, headers } = response
    const body = await readBody(response, request.answerBytesMax, bodySoFar => {
      resetDeadline(request.pauseMsMax ?? silenceMsMax)
      request.progressed?.({ status, headers, body: bodySoFar })
    })
    return { status, headers, body }
  } catch (error) {
    if (controller.signal.aborted && request.signal?.aborted !== true) return 'stalled'
    throw error
  } finally {
    cancelDeadline()
    cancelTotalLimit()
    request.signal?.removeEventListener('abort', abort)
  }
}

function send({ url, body }: BoundedRequest, signal: AbortSignal): Promise<Response> {
  // A redirect would let a relay aim a member's requests at the member's own network.
  const get = { signal, cache: 'no-store', redirect: 'manual' } as const
  if (body === undefined) return fetch(url, get)
  const post = { ...get, method: 'POST', body: body as Uint8Array<ArrayBuffer> }
  if (body.length > keepaliveBytesMax) return fetch(url, post)
  // With `keepalive`, the request goes on when the page is closed. If the page has used up its 64
  // KiB, such a request fails as on a broken network, so a failure is retried without the option.
  return fetch(url, { ...post, keepalive: true }).catch(() => fetch(url, post))
}

async function readBody(
  response: Response,
  bytesMax: number,
  progressed: (bodySoFar: Uint8Array) => void
): Promise<Uint8Array | undefined> {
  if (response.body === null) return new Uint8Array()
  const reader = (response.body as ReadableStream<Uint8Array>).getReader()
  const body = new Uint8Array(bytesMax)
  let length = 0
  for (;;) {
    progressed(body.subarray(0, length))
    const { done, value } = await reader.read()
    if (done) return body.subarray(0, length)
    if (length + value.length > bytesMax) break
    body.set(value, length)
    length += value.length
  }
  await reader.cancel()
  return undefined
}
