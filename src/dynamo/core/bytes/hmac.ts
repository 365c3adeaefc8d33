/** Keyed hashes. They stand apart, so a program that only places keys does not load them. */
import { hmac } from '@noble/hashes/hmac.js'
import { sha256 as nobleSha256 } from '@noble/hashes/sha2.js'
import { inPlace, type HashFunction } from './hash.ts'

/** HMAC-SHA-256 of `bytes` under `key`: 32 bytes. */
export function hmacSha256(key: Uint8Array, bytes: Uint8Array): Uint8Array {
  return hmac(nobleSha256, key, bytes)
}

/** HMAC-SHA-256 under a key that is used often: prepares the key once. */
export function hmacSha256With(key: Uint8Array): HashFunction {
  return inPlace(hmac.create(nobleSha256, key))
}
