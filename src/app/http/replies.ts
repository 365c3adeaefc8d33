/**
 * Turns what a route answers into a `Response`.
 *
 * Anybody who may write can store a page or a script. So every answer has a type that no browser
 * runs, and headers that forbid guessing another. A long answer is made only as fast as the client
 * reads it, and ends if the client stops reading.
 */
import { toBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { jsonObject } from './json-bytes.ts'

/**
 * Yields the parts of a streamed body, and then `undefined`. The parts must end soon after `ended`
 * aborts.
 */
export type BodySource = (ended: AbortSignal) => { next(): Promise<Uint8Array | undefined> }

export interface Reply {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  readonly body: Uint8Array | BodySource | undefined
}

export interface Delivery {
  readonly request: Request
  readonly clientTimeoutMs: number
  /**
   * Called once this file no longer holds the body, because it was handed over whole, or its stream
   * has ended or failed.
   */
  readonly end: () => void
}

const SECURITY_HEADERS = {
  'cache-control': 'no-store, no-transform',
  'content-security-policy': "default-src 'none'; frame-ancestors 'none'; sandbox",
  'cross-origin-resource-policy': 'same-origin',
  'x-content-type-options': 'nosniff'
} as const

const partBytes = 64 * 1024
/** Many clients refuse an answer with much longer headers. */
const contextHeaderLengthMax = 8192

/** The fields are those of {@link jsonObject}. */
export function jsonReply(fields: object, status = 200, headers: Reply['headers'] = {}): Reply {
  return {
    status,
    headers: { ...headers, 'content-type': 'application/json' },
    body: jsonObject(fields, '', '\n')
  }
}

/**
 * A JSON reply with a causal context, which is in the JSON, and also in a header unless it is very
 * long.
 */
export function contextReply(value: object, context: Uint8Array, status = 200): Reply {
  const text = toBase64Url(context)
  return jsonReply(
    { ...value, context: text },
    status,
    text.length > contextHeaderLengthMax ? {} : { 'dynamesh-context': text }
  )
}

/**
 * Like {@link contextReply}, but sends the context only once, since it may be long: in the header
 * if it fits there, and otherwise in the JSON.
 */
export function headerContextReply(value: object, context: Uint8Array): Reply {
  const text = toBase64Url(context)
  return text.length > contextHeaderLengthMax
    ? jsonReply({ ...value, context: text })
    : jsonReply(value, 200, { 'dynamesh-context': text })
}

export function responseOf({ status, headers, body }: Reply, delivery: Delivery): Response {
  const init = {
    status,
    headers: {
      ...SECURITY_HEADERS,
      ...headers,
      ...(body instanceof Uint8Array && { 'content-length': String(body.length) })
    }
  }
  const sent = delivery.request.method === 'HEAD' ? undefined : body
  if (typeof sent === 'function') return new Response(streamOf(sent, delivery), init)
  if (sent !== undefined && sent.length > partBytes)
    return new Response(streamOf(onePart(sent), delivery), init)
  delivery.end()
  return new Response(sent?.slice(), init)
}

function onePart(bytes: Uint8Array): BodySource {
  const left = [bytes]
  return () => ({ next: async () => left.pop() })
}

/**
 * Streams the parts of `source`. The client must ask for each next chunk within `clientTimeoutMs`,
 * or the stream fails.
 */
function streamOf(
  source: BodySource,
  { request, clientTimeoutMs, end }: Delivery
): ReadableStream<Uint8Array> {
  const ended = new AbortController()
  let parts: ReturnType<BodySource> | undefined = source(ended.signal)
  /**
   * What is left of a long part. Such a part is sent in chunks, each of which restarts the timer.
   * As one chunk, it could make a slow client time out although that client is reading.
   */
  let rest: Uint8Array | undefined
  let timer: ReturnType<typeof setTimeout> | undefined
  const finish = (): void => {
    clearTimeout(timer)
    parts = rest = undefined
    ended.abort()
    end()
  }
  // An error of the source fails the stream. `finish` must run first, since it removes the listener
  // `leave` below. Otherwise a client that left later would close the failed stream, which throws.
  const fail = (error: unknown): never => {
    finish()
    throw error
  }
  const awaitReader = (controller: ReadableStreamDefaultController): void => {
    timer = setTimeout(() => {
      finish()
      controller.error(
        new StoreError('ERR_ABORTED', `The client has read nothing for ${clientTimeoutMs} ms.`)
      )
    }, clientTimeoutMs)
    // An answer that nobody reads must not keep a process alive. On some platforms a timer is only
    // a number, and has no `unref`.
    if (typeof timer === 'object') timer.unref()
  }
  return new ReadableStream<Uint8Array>(
    {
      start: controller => {
        const leave = (): void => {
          finish()
          controller.close()
        }
        awaitReader(controller)
        if (request.signal.aborted) leave()
        else request.signal.addEventListener('abort', leave, { signal: ended.signal })
      },
      pull: async controller => {
        clearTimeout(timer)
        const part = rest ?? (await parts?.next().catch(fail))
        if (ended.signal.aborted) return
        if (part !== undefined) {
          rest = part.length > partBytes ? part.subarray(partBytes) : undefined
          awaitReader(controller)
          // The chunk is copied, because a view in the queue of a socket would keep the whole part
          // in memory.
          return controller.enqueue(part.slice(0, partBytes))
        }
        finish()
        controller.close()
      },
      cancel: finish
    },
    // Nothing is made before the client asks for it.
    { highWaterMark: 0 }
  )
}
