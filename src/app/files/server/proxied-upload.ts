/**
 * Streams the body of a device's request on to a signed URL of S3, for a device that cannot reach
 * the bucket (`../bucket-fallback.ts`). The bucket's pace holds the device back, so the server keeps
 * only a few chunks in memory. Nothing is retried here, because only the device has the bytes.
 */
import { unexpected } from '../../../adapters/buckets/s3-bucket.ts'
import { unreachable } from '../../../adapters/buckets/s3-transport.ts'
import { shortText } from '../../../store/support/responses.ts'
import { HttpError } from '../../http/failures.ts'

export interface SignedPut {
  readonly url: string
  readonly headers?: Record<string, string> | undefined
  readonly bytes: number
}

/** The request ends when the bucket has taken no byte, and given no answer, for so long. */
const bucketSilenceMs = 60_000

/** Throws unless `chunks` has exactly the signed size, and the bucket has answered with success. */
export async function putToBucket(
  { url, headers, bytes }: SignedPut,
  chunks: AsyncIterable<Uint8Array>,
  overtaken: AbortSignal
): Promise<void> {
  const ended = new AbortController()
  let timer: ReturnType<typeof setTimeout> | undefined
  const awaitBucket = (): void => {
    if (!ended.signal.aborted) timer = setTimeout(() => ended.abort(), bucketSilenceMs)
  }
  const source = exactly(bytes, chunks)
  // `fetch` hides the failure of a body in an error of its own, which would blame the bucket.
  let deviceFailure: Error | undefined
  const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
    // `chunks` has its own timeout for a silent device.
    clearTimeout(timer)
    const { value } = await source.next().catch((error: unknown) => {
      deviceFailure = error as Error
      throw error
    })
    awaitBucket()
    if (value === undefined) controller.close()
    else controller.enqueue(value)
  }
  const streamed = { body: new ReadableStream({ pull }, { highWaterMark: 0 }), duplex: 'half' }
  try {
    awaitBucket()
    const response = await fetch(url, {
      method: 'PUT',
      // Without a length, `fetch` would send the stream in chunked encoding, which S3 refuses.
      headers: { ...headers, 'content-length': `${bytes}` },
      // If `fetch` may follow a redirect, it keeps a copy of the body, to send it again.
      redirect: 'error',
      signal: AbortSignal.any([ended.signal, overtaken]),
      ...streamed
    }).catch((cause: unknown) => {
      if (overtaken.aborted) throw wrongSize(bytes)
      throw deviceFailure ?? unreachable(cause)
    })
    const text = await shortText(response).catch(unreachable)
    // 412 says that the bucket has the file already, from a request whose answer was lost.
    if (!response.ok && response.status !== 412)
      throw unexpected({ method: 'PUT', status: response.status, text })
  } finally {
    ended.abort()
    clearTimeout(timer)
    source.return().catch(() => {})
  }
}

/**
 * Passes on a body of this size, and throws for any other. The last chunk waits for the end of the
 * body, because the bucket stores an upload as soon as it has the signed number of bytes.
 */
async function* exactly(
  bytes: number,
  chunks: AsyncIterable<Uint8Array>
): AsyncGenerator<Uint8Array, void> {
  let count = 0
  let last: Uint8Array | undefined
  for await (const chunk of chunks) {
    count += chunk.length
    if (count > bytes) break
    if (count < bytes) yield chunk
    else last ??= chunk
  }
  if (count !== bytes) throw wrongSize(bytes)
  if (last !== undefined) yield last
}

const wrongSize = (bytes: number): HttpError =>
  new HttpError(400, 'ERR_USAGE', `This request must bring ${bytes} bytes. Send it again.`)
