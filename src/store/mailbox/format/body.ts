/**
 * Encodes and decodes the body of a segment. A *mailbox* is the encrypted log of a group's data at
 * a relay, and a *segment* is one immutable file of it. The newest segment is the *head*. A segment
 * has a header, which the relay can read, and a body, which only members can. The body has
 * *entries*, one for each key, and a *summary* of the whole mailbox. `../README.md` has the
 * overview.
 *
 * The body is protobuf, compressed by raw DEFLATE (RFC 1951), and encrypted by AES-256-GCM with the
 * header as associated data. Browsers have all of these built in, so a page can read a mailbox
 * without this library's code.
 *
 *     ciphertext = nonce (12) | AES-GCM( length of the body (4) | DEFLATE(body) | trailer )
 *     trailer    = nothing, or: history bits | their length (2) | nonce (12)
 *     (the sizes are in bytes)
 */
import { deflateSync, inflateSync } from 'fflate'
import { concatBytes, equalBytes } from '../../../dynamo/core/bytes/bytes.ts'
import { mailboxSegmentBytesMax } from '../../../dynamo/core/limits.ts'
import {
  bool,
  bytes,
  codecOf,
  hex,
  list,
  needed,
  optionalHex,
  part,
  peer,
  rowCodec,
  uint,
  type ValuesOf
} from '../../../dynamo/protocol/wire/fields.ts'
import type { MailboxCipher } from './cipher.ts'
import {
  encodeHeader,
  signedSegment,
  type Envelope,
  type SegmentHeader
} from '../../../relay-formats/envelope.ts'

export const nonceBytes = 12
const lengthBytes = 4
const trailerEndBytes = 2 + nonceBytes
/** Leaves space for the envelope, and for what DEFLATE adds to random bytes. */
export const bodyBytesMax: number = mailboxSegmentBytesMax - 64 * 1024
/**
 * A larger body is not compressed. It is one big value, which is mostly compressed already, and
 * compressing it would block the page.
 */
const compressedBytesMax = 256 * 1024

/**
 * Describes the data that the mailbox holds, so that a new member can tell whether she has got all
 * of the group's data.
 *
 * - `origin` names a data set. Each new replica begins with an origin of its own. When Ben has
 *   downloaded all that Ada has, he adopts hers.
 * - `keys` is the number of keys.
 * - `awaited` is set if the data is incomplete. If Ben writes to the mailbox while he is still
 *   downloading from Ada, it is her origin.
 *
 * These fields repeat the wire format's `SyncSource`, because a page reads a mailbox before it has
 * loaded the table of all messages.
 */
const sourceFields = { origin: hex(1, 8), keys: uint(2), awaited: optionalHex(3, 8) }

const summaryFields = {
  /**
   * Tells a newcomer whether the mailbox has all of the group's data (`serverless/first-sync.ts`).
   */
  source: needed(part(1, 'SyncSource', codecOf('the source of a sync', sourceFields))),
  /**
   * The member who has written the segment, and her wall time. A device deletes an expired value
   * only once a second clock agrees that its time has come, and this can be that clock.
   */
  writer: peer(2),
  wallMs: uint(3),
  /** True if the mailbox was emptied on purpose. Members must then upload nothing to it. */
  isErased: bool(4)
}

/** What a segment says of the whole mailbox. Only the head's summary counts. */
export type Summary = ValuesOf<typeof summaryFields>

export interface Body {
  readonly summary: Summary
  /** Encoded by `entry.ts`. */
  readonly entries: readonly Uint8Array[]
  /** Says which of the older segments have only a history (`history-segments.ts`). */
  readonly historyBits?: Uint8Array | undefined
}

export const summaryCodec = codecOf('the summary of a mailbox', summaryFields)

const bodyCodec = rowCodec('the body of a segment', {
  summary: needed(part(1, 'Summary', summaryCodec)),
  entries: list(bytes(2, bodyBytesMax), bodyBytesMax)
})

/**
 * `nonce` must be random. A counter would repeat after a rollback of the relay or of a device.
 * `afterStep` gets the bytes that a step has worked through, and may pause before the next.
 */
export async function sealSegment(
  cipher: MailboxCipher,
  header: SegmentHeader,
  body: Body,
  nonce: Uint8Array,
  afterStep?: (bytes: number) => Promise<void> | undefined
): Promise<Uint8Array> {
  const encoded = bodyCodec.encode(body)
  const deflated = deflateSync(encoded, { level: encoded.length > compressedBytesMax ? 0 : 3 })
  const plain = concatBytes(new Uint8Array(lengthBytes), deflated, trailerOf(body, nonce))
  new DataView(plain.buffer, plain.byteOffset).setUint32(0, encoded.length)
  const headerBytes = encodeHeader(header)
  await afterStep?.(encoded.length)
  const encrypted = await cipher.encrypt(nonce, headerBytes, plain)
  await afterStep?.(encrypted.length)
  return signedSegment(cipher, headerBytes, concatBytes(nonce, encrypted))
}

/** `undefined` if the body is damaged, or is under another key. */
export async function openBody(
  cipher: Pick<MailboxCipher, 'decrypt'>,
  { headerBytes, ciphertext }: Envelope
): Promise<Body | undefined> {
  try {
    const nonce = ciphertext.subarray(0, nonceBytes)
    const plain = await cipher.decrypt(nonce, headerBytes, ciphertext.subarray(nonceBytes))
    const length = new DataView(plain.buffer, plain.byteOffset, plain.length).getUint32(0)
    if (length > mailboxSegmentBytesMax) return undefined
    const out = new Uint8Array(length)
    const body = bodyCodec.decode(inflateSync(plain.subarray(lengthBytes), { out }))
    return body && { ...body, historyBits: historyBitsIn(plain, nonce) }
  } catch {
    // The cipher and fflate report bad input by a plain error.
    return undefined
  }
}

/**
 * Release 0.10.0 refuses an unknown field, but ignores what follows the DEFLATE stream. The nonce
 * marks a trailer, because no value at the end of that stream can imitate it.
 */
function trailerOf({ historyBits }: Body, nonce: Uint8Array): Uint8Array {
  if (historyBits === undefined) return new Uint8Array()
  return concatBytes(historyBits, Uint8Array.of(historyBits.length >> 8, historyBits.length), nonce)
}

function historyBitsIn(plain: Uint8Array, nonce: Uint8Array): Uint8Array | undefined {
  if (!equalBytes(plain.subarray(-nonceBytes), nonce)) return undefined
  const [high = 0, low = 0] = plain.subarray(-trailerEndBytes)
  return plain.slice(-trailerEndBytes - ((high << 8) + low), -trailerEndBytes)
}
