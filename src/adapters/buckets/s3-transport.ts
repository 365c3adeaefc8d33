/**
 * The HTTP layer of `s3-bucket.ts`. It makes one attempt at a request, and reports each bit of
 * progress to `BucketCalls`, which retries a transient error and times out an attempt that is idle.
 */
import { silenceError, silenceMsMax, transientError } from '../../store/support/bucket-calls.ts'
import type { Attempt } from '../../store/support/bucket-calls.ts'
import { s3CodeOf, shortText } from '../../store/support/responses.ts'

const uploadChunkBytes = 64 * 1024

export function unreachable(cause: unknown): never {
  throw transientError('S3 cannot be reached. Check bucketUrl.', 'broken', cause)
}

/**
 * Makes one attempt at a request. It throws a transient error if the answer calls for a retry. The
 * last attempt returns that answer instead, so that the caller can report it.
 */
export async function fetchOnce(
  url: string,
  init: RequestInit,
  { signal, isLast, progressed }: Attempt
): Promise<Response> {
  // The signal goes to `fetch` itself, because garbage collection can disconnect the signal of a
  // `Request`.
  const response = await fetch(url, {
    ...withProgress(init, progressed),
    signal,
    redirect: 'manual'
  }).catch(unreachable)
  const { status, headers } = response
  if (status < 400 || status > 599) return response
  const text = await shortText(response).catch(unreachable)
  // Amazon answers 409 to a conditional write that has met another write.
  const isThrottled = status === 429 || status === 503 || (status === 409 && init.method === 'PUT')
  const isBroken =
    (status >= 500 && status !== 501) || status === 408 || s3CodeOf(text) === 'RequestTimeout'
  if (isLast || !(isThrottled || isBroken)) return new Response(text, { status, headers })
  throw transientError(`S3 answered with ${status}.`, isThrottled ? 'throttled' : 'broken')
}

/**
 * Turns a large body into a stream that reports progress. `fetch` reports none for an upload, but
 * it reads a stream only as fast as it can send.
 */
function withProgress(init: RequestInit, progressed: () => void): RequestInit {
  const { body } = init
  if (!(body instanceof Uint8Array || body instanceof Blob)) return init
  const bytes = body instanceof Blob ? body.size : body.length
  if (bytes <= uploadChunkBytes) return init
  let offset = 0
  const stream = new ReadableStream<Uint8Array>({
    pull: async controller => {
      progressed()
      if (offset >= bytes) return controller.close()
      const range = [offset, offset + uploadChunkBytes] as const
      offset += uploadChunkBytes
      controller.enqueue(
        body instanceof Blob ? await body.slice(...range).bytes() : body.subarray(...range)
      )
    }
  })
  // Without a length, `fetch` would send the stream in chunked encoding, which S3 refuses.
  const headers = new Headers(init.headers)
  headers.set('content-length', String(bytes))
  const streamed = { ...init, headers, body: stream, duplex: 'half' }
  return streamed
}

/**
 * Amazon sends the status 200 before a long call has ended, and may then send an error as the body.
 * This throws for a transient one, so that the call is retried. The last attempt leaves the answer
 * to the caller.
 */
export function mustHaveNoLateError(text: string, { isLast }: Attempt): void {
  if (!isLast && /^(InternalError|SlowDown|ServiceUnavailable)$/.test(s3CodeOf(text) ?? ''))
    throw transientError('S3 has sent an error with the status 200.', 'broken')
}

/**
 * Reads a whole body, and reports progress for each part. So a slow download may take any time
 * while bytes arrive.
 */
export async function wholeBody({ body }: Response, { progressed }: Attempt): Promise<Uint8Array> {
  const parts: Uint8Array[] = []
  for (const reader = body?.getReader(); ; progressed()) {
    const part = (await reader?.read().catch(unreachable))?.value
    if (part === undefined) return new Uint8Array(Buffer.concat(parts))
    parts.push(part)
  }
}

/**
 * Adds an idle timeout to a body that is read after its call has returned. The time for which the
 * reader pauses does not count.
 */
export function withReadDeadline(body: ReadableStream<Uint8Array>): ReadableStream<Uint8Array> {
  const reader = body.getReader()
  return new ReadableStream({
    pull: async controller => {
      const timer = setTimeout(() => {
        controller.error(silenceError(silenceMsMax))
        reader.cancel().catch(() => undefined)
      }, silenceMsMax)
      const { value } = await reader.read().finally(() => clearTimeout(timer))
      if (value === undefined) controller.close()
      else controller.enqueue(value)
    },
    cancel: reason => reader.cancel(reason)
  })
}
