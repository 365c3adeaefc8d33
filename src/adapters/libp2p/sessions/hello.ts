/**
 * Encodes and strictly decodes the bodies of three control frames of a connection (`../frame.ts`):
 * the hello, the refusal, and the *credit* by which a receiver acknowledges bytes. The bodies are
 * protobuf fields.
 *
 * A hello carries the store's *greeting*, by which the other end decides whether to admit the
 * sender. It also identifies the sender's run, by its start time and 8 random bytes, the `session`.
 * Two runs with one peer id mean either a restart, where the newer run wins, or a copied identity,
 * which must be reported.
 */
import { Reader, type Writer } from '../../../dynamo/core/bytes/codec.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { helloBytesMax, refusalBytesMax } from '../../../dynamo/core/limits.ts'

/** Bytes of a session id, which identifies one run of a peer. */
export const sessionBytes = 8

/** The first frame in both directions. */
export interface Hello {
  /** When this run started by its own wall clock, in milliseconds since 1970. */
  readonly startedMs: number
  /** Name of the run: 16 hexadecimal digits. */
  readonly session: string
  /** The store's greeting, opaque here. */
  readonly greeting: Uint8Array
}

/** Why a peer is not let in. */
export interface Reason {
  readonly code: string
  readonly message: string
}

export function writeHello(out: Writer, hello: Hello): void {
  out.uint(1, hello.startedMs)
  out.hex(2, hello.session)
  out.bytes(3, hello.greeting)
}

export function readHello(body: Uint8Array): Hello {
  const reader = new Reader(body)
  let startedMs = 0
  let session = ''
  let greeting: Uint8Array | undefined
  for (let field = reader.field(); field !== 0; field = reader.field()) {
    if (field === 1) startedMs = reader.uint()
    else if (field === 2) session = reader.hex(sessionBytes)
    else if (field === 3) greeting = reader.bytes(helloBytesMax).slice()
    else reader.unknown(field)
  }
  if (session === '')
    throw new StoreError('ERR_WIRE_MALFORMED', 'A hello does not name its session.')
  // The writer leaves an empty field out, so that each hello has only one valid encoding.
  if (greeting?.length === 0)
    throw new StoreError('ERR_WIRE_MALFORMED', 'A hello writes out an empty greeting.')
  return { startedMs, session, greeting: greeting ?? new Uint8Array(0) }
}

export function writeRefusal(out: Writer, refusal: Reason): void {
  // `true` writes the field even if its text is empty, because the reader requires both fields.
  out.string(1, clip(refusal.code), true)
  out.string(2, clip(refusal.message), true)
}

export function readRefusal(body: Uint8Array): Reason {
  const reader = new Reader(body)
  let code: string | undefined
  let message: string | undefined
  for (let field = reader.field(); field !== 0; field = reader.field()) {
    if (field === 1) code = reader.string(refusalBytesMax)
    else if (field === 2) message = reader.string(refusalBytesMax)
    else reader.unknown(field)
  }
  if (
    code === undefined ||
    message === undefined ||
    code !== clip(code) ||
    message !== clip(message)
  )
    throw new StoreError(
      'ERR_WIRE_MALFORMED',
      'The code or the message of a refusal is missing or too long.'
    )
  return { code, message }
}

export function writeCredit(out: Writer, bytes: number): void {
  out.uint(1, bytes)
}

export function readCredit(body: Uint8Array): number {
  const reader = new Reader(body)
  const field = reader.field()
  if (field !== 1)
    throw new StoreError('ERR_WIRE_MALFORMED', 'A credit frame does not say how much.')
  const bytes = reader.uint()
  reader.finish()
  return bytes
}

/** Text that certainly fits: a UTF-16 code unit takes at most 3 bytes. */
function clip(text: string): string {
  // The cut may split a surrogate pair, whose half is no valid UTF-8.
  return text.slice(0, Math.floor(refusalBytesMax / 3)).replace(/\p{Surrogate}/gu, '\ufffd')
}
