/**
 * The unencrypted frame around a *segment*, which is one batch of edits in a group's mailbox. The
 * relay reads the header, and checks the signature. The mailbox's id is the public key for that
 * check, so the relay needs no accounts. A *listing* is the names of a mailbox's segments
 * (`listing.ts`).
 *
 * The sizes below are in bytes, and numbers are big-endian.
 *
 *     "DMB" | format (1) | flags (1) | number (4) | previous digest (16) | kept digest (16) |
 *     count (2) | replaced numbers (4 each) | ciphertext | signature (64)
 *
 * The signature is Ed25519 over the SHA-256 of all bytes before it.
 */
import { concatBytes, equalBytes, fromHex, partAsHex } from '../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../dynamo/core/bytes/hash.ts'
import { digestBytes } from './listing.ts'

export interface SegmentHeader {
  /** The segment's number in its mailbox, by which a later segment names it in `replaces`. */
  readonly number: number
  /**
   * The digest of the listing as the writer has read it. An append is a compare-and-swap: the relay
   * stores the segment only if its listing still has this digest.
   */
  readonly previousDigest: string
  /**
   * The digest of that listing without the segments in `replaces`. A reader compares it with the
   * names that precede this segment, and so notices if the relay has left one out.
   */
  readonly keptDigest: string
  /** The numbers of the segments that the relay deletes. */
  readonly replaces: readonly number[]
  /**
   * True for an append that frees space, such as a compaction. It must be stored before the
   * segments that it replaces are deleted, so the relay lets it exceed the quota by a small
   * reserve.
   */
  readonly usesReserve: boolean
}

export interface Envelope {
  readonly header: SegmentHeader
  readonly headerBytes: Uint8Array
  readonly ciphertext: Uint8Array
}

/** Each segment begins with "DMB" and the number of its format. */
const magic: Uint8Array = Uint8Array.of(0x44, 0x4d, 0x42, 1)
const offsets = { flags: 4, number: 5, previous: 9, kept: 25, count: 41, replaces: 43 } as const
const reserveFlag = 1
export const signatureBytes = 64

export function encodeHeader(header: SegmentHeader): Uint8Array {
  const bytes = new Uint8Array(offsets.replaces + 4 * header.replaces.length)
  const view = new DataView(bytes.buffer)
  bytes.set(magic)
  view.setUint8(offsets.flags, header.usesReserve ? reserveFlag : 0)
  view.setUint32(offsets.number, header.number)
  bytes.set(fromHex(header.previousDigest) ?? [], offsets.previous)
  bytes.set(fromHex(header.keptDigest) ?? [], offsets.kept)
  view.setUint16(offsets.count, header.replaces.length)
  for (const [index, number] of header.replaces.entries())
    view.setUint32(offsets.replaces + 4 * index, number)
  return bytes
}

export async function signedSegment(
  signer: { sign(message: Uint8Array): Promise<Uint8Array> },
  headerBytes: Uint8Array,
  ciphertext: Uint8Array
): Promise<Uint8Array> {
  const content = concatBytes(headerBytes, ciphertext)
  return concatBytes(content, await signer.sign(sha256(content)))
}

/** Parses a segment without verifying its signature. Returns `undefined` if the format is wrong. */
export function readEnvelope(segment: Uint8Array): Envelope | undefined {
  const contentEnd = segment.length - signatureBytes
  if (contentEnd < offsets.replaces || !equalBytes(segment.subarray(0, magic.length), magic))
    return undefined
  const view = new DataView(segment.buffer, segment.byteOffset)
  const flags = view.getUint8(offsets.flags)
  const count = view.getUint16(offsets.count)
  const headerEnd = offsets.replaces + 4 * count
  if (flags > reserveFlag || headerEnd > contentEnd) return undefined
  return {
    header: {
      number: view.getUint32(offsets.number),
      previousDigest: partAsHex(segment, offsets.previous, offsets.previous + digestBytes),
      keptDigest: partAsHex(segment, offsets.kept, offsets.kept + digestBytes),
      replaces: Array.from({ length: count }, (_, at) => view.getUint32(offsets.replaces + 4 * at)),
      usesReserve: flags === reserveFlag
    },
    headerBytes: segment.subarray(0, headerEnd),
    ciphertext: segment.subarray(headerEnd, contentEnd)
  }
}

/** The message that the last bytes of a segment sign. */
export function signedHashOf(segment: Uint8Array): Uint8Array {
  return sha256(segment.subarray(0, -signatureBytes))
}
