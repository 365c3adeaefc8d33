/**
 * Turns what a route answers into a `Response`.
 *
 * Anybody who may write can store a page or a script. So every answer has a type that no browser runs, and headers that forbid guessing
 * another. A long answer is made only as fast as the client reads it, and ends if the client stops reading.
 */
import { toBase64Url } from '../../core/bytes.ts'
import { StoreError } from '../../core/errors.ts'
import { utf8 } from '../../store/runtime/text.ts'

/** The parts of a body that has no fixed length. They must end soon after `ended` aborts. */
export type Parts = (ended: AbortSignal) => AsyncIterator<Uint8Array, void> | Iterator<Uint8Array, void>

export interface Reply {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  readonly body: Uint8Array | Parts | undefined
}

export interface Delivery {
  readonly request: Request
  readonly clientTimeoutMs: number
  /** Called when nothing of the answer is held here any more. */
  readonly end: () => void
}

const ALWAYS = {
  'cache-control': 'no-store, no-transform',
  'content-security-policy': "default-src 'none'; frame-ancestors 'none'; sandbox",
  'cross-origin-resource-policy': 'same-origin',
  'x-content-type-options': 'nosniff'
} as const

const partBytes = 64 * 1024
/** Many clients refuse an answer with much longer headers. */
const contextHeaderLengthMax = 8192

export function jsonReply(value: unknown, status = 200, headers: Reply['headers'] = {}): Reply {
  return { status, headers: { ...headers, 'content-type': 'application/json' }, body: utf8(`${JSON.stringify(value)}\n`) }
}

/** The context is in the JSON, and also in a header unless it is very long. */
export function contextReply(value: object, context: Uint8Array, status = 200): Reply {
  const text = toBase64Url(context)
  return jsonReply({ ...value, context: text }, status, text.length > contextHeaderLengthMax ? {} : { 'dynamesh-context': text })
}

export function responseOf({ status, headers, body }: Reply, delivery: Delivery): Response {
  const init = { status, headers: { ...ALWAYS, ...headers, ...(body instanceof Uint8Array && { 'content-length': String(body.length) }) } }
  const sent = delivery.request.method === 'HEAD' ? undefined : body
  if (typeof sent === 'function') return new Response(streamOf(sent, delivery), init)
  if (sent !== undefined && sent.length > partBytes)
    return new Response(
      streamOf(() => slices(sent), delivery),
      init
    )
  delivery.end()
  return new Response(sent?.slice(), init)
}

function* slices(bytes: Uint8Array): Iterator<Uint8Array, void> {
  for (let at = 0; at < bytes.length; at += partBytes) yield bytes.subarray(at, at + partBytes)
}

function streamOf(source: Parts, { request, clientTimeoutMs, end }: Delivery): ReadableStream<Uint8Array> {
  const ended = new AbortController()
  let parts: ReturnType<Parts> | undefined = source(ended.signal)
  let timer: ReturnType<typeof setTimeout> | undefined
  const finish = (): void => {
    clearTimeout(timer)
    parts = undefined
    ended.abort()
    end()
  }
  const awaitReader = (controller: ReadableStreamDefaultController): void => {
    timer = setTimeout(() => {
      finish()
      controller.error(new StoreError('ERR_ABORTED', `The client has read nothing for ${clientTimeoutMs} ms.`))
    }, clientTimeoutMs)
    // An answer that nobody reads must not keep a process alive. Not every platform has such timers.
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
        const part = await parts?.next()
        if (ended.signal.aborted) return
        if (part?.done === false) {
          awaitReader(controller)
          return controller.enqueue(part.value)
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
