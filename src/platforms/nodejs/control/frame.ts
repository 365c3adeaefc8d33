/**
 * The *control socket* is the local socket on which the command line talks HTTP to a running peer.
 * A *frame* is the body of a request or an answer that carries a value there. It has a JSON head
 * with the metadata, and then the value's raw bytes.
 *
 * Layout: length of the head (4 bytes, big-endian), the head (UTF-8 JSON object), the bytes. The
 * metadata is not sent in HTTP headers, because a context can be larger than a header may be. The
 * value is not put into the JSON, because base64 would make it a third larger.
 */
import { decodeUtf8 } from '../../../dynamo/core/bytes/codec.ts'
import { concatBytes } from '../../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'

/** Longest head in bytes; a longer one is refused. */
export const headBytesMax: number = 4 * 1024 * 1024

/** A decoded frame; `bytes` is not a copy, but shares the memory of the encoded frame. */
export interface ControlFrame {
  readonly head: Readonly<Record<string, unknown>>
  readonly bytes: Uint8Array
}

export function encodeFrame(head: object, ...bytes: readonly Uint8Array[]): Uint8Array {
  const json = new TextEncoder().encode(JSON.stringify(head))
  const prefix = new Uint8Array(4)
  new DataView(prefix.buffer).setUint32(0, json.length)
  return concatBytes(prefix, json, ...bytes)
}

export function decodeFrame(frame: Uint8Array): ControlFrame {
  const view = new DataView(frame.buffer, frame.byteOffset, frame.byteLength)
  const length = frame.length < 4 ? Number.POSITIVE_INFINITY : view.getUint32(0)
  if (length > Math.min(headBytesMax, frame.length - 4)) throw malformed('is cut short')
  return { head: parseHead(frame.subarray(4, 4 + length)), bytes: frame.subarray(4 + length) }
}

function parseHead(bytes: Uint8Array): Readonly<Record<string, unknown>> {
  try {
    const head: unknown = JSON.parse(decodeUtf8(bytes) ?? '')
    if (typeof head === 'object' && head !== null && !Array.isArray(head))
      return head as Readonly<Record<string, unknown>>
  } catch {
    // Reported below, like any other malformed head.
  }
  throw malformed('has no JSON object as its head')
}

function malformed(how: string): StoreError {
  return new StoreError(
    'ERR_WIRE_MALFORMED',
    `A frame on the control socket ${how}; are both sides of the same version of dynamesh?`
  )
}

/**
 * The backup command may ask a running app to block its event loop, so that it can copy a SQLite
 * file while nothing writes to it. This is the longest such block.
 */
export const holdStillMsMax = 4000
