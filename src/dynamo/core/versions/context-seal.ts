/**
 * Encodes a context as a token and authenticates it with an HMAC, which is called *sealing* it. A
 * caller gets such a token from a `get`, and passes it to its next `put`. Without the HMAC, the
 * caller could alter the vector clock inside, and its put could erase values that it has never
 * read.
 *
 * `context-token.ts` describes the format, and opens tokens again. Sealing is a file of its own
 * because a page needs it for its first reads, before the engine has loaded.
 */
import { concatBytes } from '../bytes/bytes.ts'
import { truncated } from './causal-context.ts'
import { Writer } from '../bytes/codec.ts'
import { crc32 } from '../bytes/crc32.ts'
import { hmacSha256With } from '../bytes/hmac.ts'
import { contextTokenActorsMax } from '../limits.ts'
import type { Seen } from './record.ts'
import { writeSeen } from './record-codec.ts'

export const VERSION = 1

export const MAC_BYTES = 16

/** The HMAC key that seals the contexts of one cluster. Made once by `contextSeal`. */
export interface ContextSeal {
  readonly cluster: string
  /** A fingerprint of the cluster and its secret, in 32 bits. Each token carries it. */
  readonly tag: number
  readonly key: Uint8Array
  readonly mac: (bytes: Uint8Array) => Uint8Array
  /** While one secret replaces another, tokens with these seals are accepted too. @default none */
  readonly others?: readonly ContextSeal[]
}

/** A seal from its stored parts. */
export function sealWithKey(cluster: string, tag: number, key: Uint8Array): ContextSeal {
  return { cluster, tag, key, mac: hmacSha256With(key) }
}

/**
 * Seals what a caller has seen of `key`. An oversized context is truncated to its most recent
 * actors.
 */
export function sealContext(
  seal: ContextSeal,
  key: Uint8Array,
  { context, writes }: Seen
): Uint8Array {
  const out = new Writer(128)
  out.raw(VERSION_BYTES)
  out.uint32(seal.tag)
  out.uint32(crc32(key))
  writeSeen(out, {
    context: truncated(context, [], contextTokenActorsMax, contextTokenActorsMax),
    writes
  })
  out.raw(macOf(seal, key, out.view()))
  out.uint32(crc32(out.view()))
  return out.finish()
}

const VERSION_BYTES: Uint8Array = Uint8Array.of(VERSION)

/**
 * The MAC of a token's bytes, `sealed`. It also covers `key`, the store's key that was read (not
 * the HMAC key), so a token is valid only for that key. The key's length comes first, so that no
 * other split of the same bytes into key and token has the same MAC.
 */
export function macOf(seal: ContextSeal, key: Uint8Array, sealed: Uint8Array): Uint8Array {
  const length = Uint8Array.of(key.length >>> 24, key.length >>> 16, key.length >>> 8, key.length)
  return seal.mac(concatBytes(length, key, sealed)).subarray(0, MAC_BYTES)
}
