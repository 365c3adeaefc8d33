/** Converts between a Worker's `Request` and `Response` and the types in `relay/transport/`. */
import { networkOf } from '../../../adapters/net/ip-addresses.ts'
import { headersOf, type Answer } from '../../transport/answers.ts'
import type { Caller } from '../../transport/transfer.ts'
import type { WorkerSocket } from './types.ts'

declare const WebSocketPair: new () => { readonly 0: WorkerSocket; readonly 1: WorkerSocket }

/** Cloudflare sets `CF-Connecting-IP` itself, so a client cannot choose its address. */
export function callerOf({ headers }: Request): Caller {
  return {
    address: networkOf(headers.get('cf-connecting-ip') ?? ''),
    headers: Object.fromEntries(headers)
  }
}

export const topicOf = ({ url }: Request): string => new URL(url).searchParams.get('topic') ?? ''

export const isUpgrade = ({ headers }: Request): boolean =>
  headers.get('upgrade')?.toLowerCase() === 'websocket'

/** Answers a request for a WebSocket, and passes the server's end of it to `serve`. */
export function upgrade(serve: (socket: WorkerSocket) => void): Response {
  const pair = new WebSocketPair()
  serve(pair[1])
  const init = { status: 101, webSocket: pair[0] }
  return new Response(null, init)
}

/** Builds the response for an answer. If `stream` is given, it replaces the answer's body. */
export function responseOf(answer: Answer, stream?: ReadableStream): Response {
  const body = stream ?? (answer.body as Uint8Array<ArrayBuffer> | undefined)
  // Members check their clocks against the `Date` header. Cloudflare's runtime, workerd, does not
  // add that header by itself.
  const headers = { ...headersOf(answer), date: new Date().toUTCString() }
  return new Response(body, { status: answer.status, headers })
}
