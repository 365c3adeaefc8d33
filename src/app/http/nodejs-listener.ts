/**
 * Mounts a handler in `node:http`, Express and the like, which have their own objects for a request
 * and its answer.
 */
/// <reference types="node" preserve="true" />
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Http2ServerRequest, Http2ServerResponse } from 'node:http2'
import { StoreError } from '../../dynamo/core/errors.ts'
import { readBefore } from './body.ts'
import { cameOverHttp1 } from './browser-connections.ts'
import { failureOf } from './failures.ts'
import type { HttpHandler } from './options.ts'
import { jsonReply, responseOf } from './replies.ts'

type NodejsRequest = IncomingMessage | Http2ServerRequest
type NodejsResponse = ServerResponse | Http2ServerResponse

/** Both kinds of response have these methods, but their union cannot be called. */
interface AnswerWriter {
  writeHead(status: number, headers: Record<string, string | string[]>): unknown
  write(part: Uint8Array): boolean
}

/** A connection is closed if its client takes no byte of a waiting answer for so long. */
const stalledMs = 60_000
/** A slash, and then printable ASCII without a space or `#`. */
const printablePath = /^\/[!"$-~]*$/
/** Before the query: a backslash, or a segment `.` or `..`, also in percent-encoding. */
const normalisedByUrl = /^[^?]*(\\|\/(\.|%2e){1,2}(\/|\?|$))/i

/**
 * Returns a listener for `createServer` of `node:http` or `node:http2`, which is also a middleware
 * for Express. The second argument of `login` is then the request of Node.js, with whatever earlier
 * middleware has put on it. Mount it before any body parser.
 *
 * @example const listener = nodejsListener(httpHandler(peer, { login: () => ({ user: 'guest', grants: [{ prefix: 'news', read: true }] }) }))
 */
export function nodejsListener<Incoming extends NodejsRequest>(
  handler: HttpHandler<Incoming> | HttpHandler
): (incoming: Incoming, outgoing: ServerResponse | Http2ServerResponse) => void {
  const serve = async (incoming: Incoming, outgoing: NodejsResponse): Promise<void> => {
    const disconnected = new AbortController()
    outgoing.once('close', () => disconnected.abort())
    // The client may have left while earlier middleware ran.
    if (outgoing.destroyed || incoming.socket.destroyed) return
    const request = requestOf(incoming, disconnected.signal)
    if (request !== undefined && incoming.httpVersionMajor === 1)
      cameOverHttp1(request, incoming.socket.remoteAddress ?? '')
    const response =
      request === undefined
        ? malformed()
        : await (handler as HttpHandler<Incoming>)(request, incoming)
    // What is left of a refused body is read and dropped. A client that is still sending would
    // otherwise miss the answer.
    incoming.removeAllListeners('data').resume()
    await send(response, outgoing, disconnected.signal)
  }
  return (incoming, outgoing) => void serve(incoming, outgoing).catch(() => outgoing.destroy())
}

/**
 * Converts a request of Node.js to a web `Request`. Returns `undefined` if it is malformed, or if
 * `URL` would rewrite its path. The path names a key of the store, so a request for `/a/../b` would
 * otherwise silently read or write the key `b`.
 */
function requestOf(incoming: NodejsRequest, signal: AbortSignal): Request | undefined {
  const { method = 'GET', url = '' } = incoming
  if (!printablePath.test(url) || normalisedByUrl.test(url)) return undefined
  try {
    const headers = Object.entries(incoming.headers).flatMap(
      ([name, value = []]): [string, string][] =>
        isPseudoHeader(name) ? [] : [[name, [value].flat().join(', ')]]
    )
    const scheme = 'encrypted' in incoming.socket ? 'https' : 'http'
    const host = incoming.headers.host ?? String(incoming.headers[':authority'] ?? 'localhost')
    const { origin } = new URL(`${scheme}://${host}`)
    const body =
      method === 'GET' || method === 'HEAD' ? {} : { body: bodyOf(incoming), duplex: 'half' }
    return new Request(origin + url, { method, headers, signal, ...body })
  } catch {
    return undefined
  }
}

/** HTTP/2 has headers such as `:path`, which a `Request` does not take. */
const isPseudoHeader = (name: string): boolean => name.startsWith(':')

function malformed(): Response {
  const advice =
    'Percent-encode every name. ' +
    'If it is "." or "..", or has such a part, put it into the query, ' +
    'with a dash in its place.'
  // The `false` says that no write can have begun.
  const { status, error } = failureOf(
    new StoreError('ERR_USAGE', `The method, the host or the URL is not acceptable. ${advice}`),
    false
  )
  return responseOf(jsonReply({ error }, status), {
    request: new Request('http://host'),
    clientTimeoutMs: stalledMs,
    end: () => {}
  })
}

/**
 * Wraps the request's body as a web stream. `Readable.toWeb` would close the connection when the
 * body is refused, before the answer is out.
 */
function bodyOf(incoming: NodejsRequest): ReadableStream<Uint8Array> {
  // `enqueue` and `close` throw once the web stream is closed or cancelled. They are called from
  // event listeners, where nobody could catch that, so `isOver` guards them.
  let isOver = false
  const end = (last: () => void): void => {
    if (!isOver) last()
    isOver = true
  }
  const take = (controller: ReadableStreamDefaultController<Uint8Array>): void => {
    if (incoming.readableDidRead) return controller.error(readBefore())
    if (incoming.readableEnded) return controller.close()
    // This is backpressure: the request pauses after each chunk, and `pull` resumes it.
    incoming.pause().on('data', (part: Uint8Array) => {
      incoming.pause()
      if (!isOver) controller.enqueue(part)
    })
    incoming.once('end', () => end(() => controller.close()))
    incoming.on('error', error => end(() => controller.error(error)))
  }
  return new ReadableStream<Uint8Array>(
    { start: take, pull: () => void incoming.resume(), cancel: () => void (isOver = true) },
    { highWaterMark: 0 }
  )
}

async function send(
  { status, headers, body }: Response,
  outgoing: NodejsResponse,
  disconnected: AbortSignal
): Promise<void> {
  const answer: AnswerWriter = outgoing
  const reader = body?.getReader()
  // The body may hold a file open, and may be waiting for its next part when the client leaves.
  const cancel = (): void => void reader?.cancel().catch(() => {})
  disconnected.addEventListener('abort', cancel)
  try {
    // Cookies cannot be joined into one line, as other headers are.
    answer.writeHead(status, {
      ...Object.fromEntries(headers),
      ...(headers.has('set-cookie') && { 'set-cookie': headers.getSetCookie() })
    })
    while (!disconnected.aborted) {
      const part = (await reader?.read())?.value
      if (disconnected.aborted) return
      if (part === undefined) return void outgoing.end()
      if (!answer.write(part)) await drained(outgoing, disconnected)
    }
  } finally {
    cancel()
  }
}

/**
 * Resolves when the client has taken what was written, or has left. A client that takes nothing for
 * `stalledMs` is disconnected.
 */
function drained(outgoing: NodejsResponse, disconnected: AbortSignal): Promise<void> {
  return new Promise(resolve => {
    // Over HTTP/2 nothing is closed by a timeout alone.
    const drop = (): void => void outgoing.destroy()
    const done = (): void => {
      outgoing.off('drain', done).off('timeout', drop).setTimeout(0)
      disconnected.removeEventListener('abort', done)
      resolve()
    }
    outgoing.once('drain', done).once('timeout', drop).setTimeout(stalledMs)
    disconnected.addEventListener('abort', done)
  })
}
