/**
 * The two hash functions: MD5 places keys on the ring (the paper, section 4.2), SHA-256 does
 * everything that must resist forgery.
 */
import { md5 as nobleMd5 } from '@noble/hashes/legacy.js'
import { sha256 as nobleSha256 } from '@noble/hashes/sha2.js'

export type HashFunction = (bytes: Uint8Array) => Uint8Array

/** MD5: 16 bytes. */
export const md5: HashFunction = inPlace(nobleMd5.create())

/** SHA-256: 32 bytes. */
export const sha256: HashFunction = inPlace(nobleSha256.create())

/**
 * A hash function that continues from the state `prepared`. It reuses one working state: for a key
 * or a dot, allocating would take as long as hashing.
 */
export function inPlace<
  State extends {
    clone(): State
    _cloneInto(to: State): State
    update(bytes: Uint8Array): State
    digest(): Uint8Array
  }
>(prepared: State): HashFunction {
  const work = prepared.clone()
  return bytes => prepared._cloneInto(work).update(bytes).digest()
}
