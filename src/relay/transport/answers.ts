/**
 * An HTTP answer in a form that both Node.js and a Cloudflare Worker can send, and the refusals
 * that all routes share. A *refusal* is an error whose message is meant for the client that has
 * made the request. Its `reason` is a key of `refusalStatuses`, which gives the HTTP status, and is
 * also the label under which the relay's metrics count it.
 */
import { encodeUtf8 } from '../../dynamo/core/bytes/codec.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { markHeader, routesVersion } from '../../relay-formats/mailbox-http.ts'

/** A body that is read chunk by chunk, so that it is never in memory as a whole. */
export interface BodyStream {
  readonly bytes: number
  /** Resolves to the next chunk, or to `undefined` at the end. A rejection cuts the answer off. */
  readonly next: () => Promise<Uint8Array | undefined>
}

export interface Answer {
  readonly status: number
  readonly body?: Uint8Array
  readonly stream?: BodyStream
  readonly type?: string
  readonly headers?: Readonly<Record<string, string>>
}

export const refusalStatuses = {
  malformed: 400,
  proof: 403,
  origin: 403,
  admission: 403,
  slow: 408,
  addressConnectionsMax: 429,
  addressHourlyBytesMax: 429,
  hourlyBytesMax: 429,
  busy: 503,
  storage: 503,
  superseded: 503
} as const

export type HttpRefusal = keyof typeof refusalStatuses

/**
 * Makes a refusal. `message` is sent to the client, and `cause` is only for the relay's operator.
 */
export function httpRefusal(reason: HttpRefusal, message: string, cause?: unknown): StoreError {
  return new StoreError('ERR_MAILBOX', message, { cause, details: { reason } })
}

export function jsonAnswer(status: number, fields: object): Answer {
  return { status, body: encodeUtf8(JSON.stringify(fields)), type: 'application/json' }
}

/**
 * The headers of a long poll's answer. Without them, proxies would hold back its bytes to buffer or
 * compress them. The content type is that of an event stream, which proxies pass on at once.
 */
export const longPollHeaders = {
  'x-accel-buffering': 'no',
  'content-type': 'text/event-stream',
  'content-encoding': 'none'
} as const

export function headersOf({ body, stream, type, headers }: Answer): Record<string, string> {
  const bytes = body?.length ?? stream?.bytes
  return {
    [markHeader]: String(routesVersion),
    // Every origin may read the answer, so that a refused page can show the reason.
    'access-control-allow-origin': '*',
    'access-control-expose-headers': `${markHeader}, date`,
    'cache-control': 'no-store',
    // Anybody can store any bytes, which must never run as a page or a script of this origin.
    'x-content-type-options': 'nosniff',
    ...(bytes !== undefined && {
      'content-type': type ?? 'application/octet-stream',
      'content-length': String(bytes)
    }),
    ...headers
  }
}
