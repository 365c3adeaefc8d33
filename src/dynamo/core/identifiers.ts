/** Identifiers are text in memory (cheap map keys, readable traces) and bytes on the wire. */
import { wordAsHex } from './bytes/bytes.ts'
import { crc32 } from './bytes/crc32.ts'

declare const brand: unique symbol
type Branded<Name extends string> = string & { readonly [brand]: Name }

/** A peer: the base58 text of its libp2p peer id, derived from its public key. */
export type PeerId = Branded<'PeerId'>
/**
 * A storage incarnation: 8 random bytes as 16 hexadecimal digits. Losing, cloning or restoring the
 * storage makes a new one.
 */
export type ReplicaId = Branded<'ReplicaId'>
/**
 * The writer that a version vector names: one replica's copy of one key. It is the replica id and a
 * 32-bit *epoch*, 12 bytes as 24 hexadecimal digits. The epoch is a number that the peer draws from
 * a counter when it creates the copy. The peer draws a new one, and so writes as a new actor, if
 * the copy was lost, or if contexts have dropped the old actor from their vectors.
 */
export type Actor = Branded<'Actor'>
/**
 * One write request, however often it is sent: the writer's replica id, 4 bytes that tell its
 * requests apart, and the CRC-32 of the value, 16 bytes as 32 hexadecimal digits. So a caller who
 * retries a request with another value makes another write ({@link requestOf}). A caller may also
 * choose its own name for a request, which `request-names.ts` turns into this form.
 */
export type RequestId = Branded<'RequestId'>

/** Bytes of each identifier on the wire. */
export const identifierBytes = { replica: 8, actor: 12, request: 16 } as const
/** Longest peer id in bytes of its text form. */
export const peerIdBytesMax = 128
/** Largest epoch. */
export const epochMax = 0xffff_ffff

/**
 * Returns the text as an interned peer id. JavaScript engines keep one copy of each property name,
 * so ids that were made here compare fast, by address.
 */
export function asPeerId(text: string): PeerId {
  const names = Object.create(null) as Record<string, true>
  names[text] = true
  return Object.keys(names)[0] as PeerId
}

/** True for the whole peer id of an Ed25519 key. */
export function isKeyId(text: string): boolean {
  return /^12D3KooW[1-9A-HJ-NP-Za-km-z]{44}$/.test(text)
}

/**
 * Returns the id of a request that writes `value`, which is `undefined` for a delete. The id's last
 * 8 digits become the CRC-32 of the value, or 0.
 */
export function requestOf(request: RequestId, value: Uint8Array | undefined): RequestId {
  const digest = value === undefined ? 0 : crc32(value)
  return withHexWord(withoutValue(request), digest) as RequestId
}

/**
 * Appends a 32-bit number as 8 hexadecimal digits. It uses `join` and not `+`, because the
 * JavaScript engine stores the result of `+` in two pieces, which is several times slower to encode
 * and look up.
 */
export function withHexWord(start: string, word: number): string {
  return [start, wordAsHex(word)].join('')
}

/** The part of a request id that does not depend on the value. */
export function withoutValue(request: RequestId): string {
  return request.slice(0, 24)
}

/** The replica id of the peer whose caller made a write. */
export function writerOf(request: RequestId): ReplicaId {
  return request.slice(0, 16) as ReplicaId
}
