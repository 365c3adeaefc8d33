/**
 * A peer's key pair, and the check of other peers' signatures: Ed25519 in plain JavaScript, so that
 * it is synchronous in browsers and under Node.js alike.
 *
 * A peer id of this kind *is* the public key in another spelling (libp2p wraps the 32 bytes in a
 * short header and writes them in base58), so a signature can be checked with nothing but the
 * signer's id.
 */
import { peerIdFromPublicKey, peerIdFromString } from '@libp2p/peer-id'
import { publicKeyFromRaw } from '@libp2p/crypto/keys'
import { ed25519 } from '@noble/curves/ed25519.js'
import { StoreError } from '../../dynamo/core/errors.ts'
import { asPeerId, peerIdBytesMax, type PeerId } from '../../dynamo/core/identifiers.ts'
import { membersMax } from '../../dynamo/core/limits.ts'
import type { Identity, Verifier } from '../../dynamo/ports/identity.ts'

const seedBytes = 32
const signatureBytes = 64

// The first use of the curve builds tables of points, and this sets their window to 4 bits. With
// the default of 6 bits the tables are nearly three times as large. Building those blocks a page
// for 50 ms, which does not pay off for a few signatures.
ed25519.Point.BASE.precompute(4)

/** Builds the table that the first check of a signature would otherwise have to build. */
export function prepareVerifier(): void {
  ed25519.Point.BASE.multiplyUnsafe(2n)
}

/**
 * The identity whose key pair is derived from `seed` (32 secret bytes). The same seed is the same
 * peer everywhere.
 */
export function ed25519Identity(seed: Uint8Array): Identity {
  const secret = checkedSeed(seed).slice()
  return {
    peerId: peerIdOf(ed25519.getPublicKey(secret)),
    sign: bytes => ed25519.sign(bytes, secret)
  }
}

/** Throws `ERR_OPTIONS` for a seed of the wrong length. */
export function checkedSeed(seed: Uint8Array): Uint8Array {
  if (seed.length === seedBytes) return seed
  throw new StoreError(
    'ERR_OPTIONS',
    `An identity is made from ${seedBytes} secret bytes, not ${seed.length}.`
  )
}

export function peerIdOf(publicKey: Uint8Array): PeerId {
  return asPeerId(peerIdFromPublicKey(publicKeyFromRaw(publicKey)).toString())
}

/** FIFO cache of public keys by peer id. */
const decodedKeys = new Map<PeerId, Uint8Array>()

/** Checks Ed25519 signatures of peers by their id alone. */
export const ed25519Verifier: Verifier = {
  verify: (peerId, bytes, signature) => {
    const key = publicKeyOf(peerId)
    return key !== undefined && isSignedBy(key, bytes, signature)
  }
}

/**
 * True when `signature` over `bytes` was made by the key, per RFC 8032; keys of small order are
 * rejected. Never throws.
 */
export function isSignedBy(key: Uint8Array, bytes: Uint8Array, signature: Uint8Array): boolean {
  if (signature.length !== signatureBytes) return false
  try {
    return ed25519.verify(signature, bytes, key, { zip215: false })
  } catch {
    return false
  }
}

/** The key that a peer id contains, or `undefined` where it is not a canonical one of this kind. */
export function publicKeyOf(peerId: PeerId): Uint8Array | undefined {
  const known = decodedKeys.get(peerId)
  if (known !== undefined) return known
  const key = decodeKey(peerId)
  if (key === undefined) return undefined
  const oldest = decodedKeys.size >= membersMax ? decodedKeys.keys().next().value : undefined
  if (oldest !== undefined) decodedKeys.delete(oldest)
  decodedKeys.set(peerId, key)
  return key
}

/** The Ed25519 key of a canonically written peer id, or `undefined` for anything else. */
function decodeKey(text: string): Uint8Array | undefined {
  if (text.length > peerIdBytesMax) return undefined
  try {
    const peer = peerIdFromString(text)
    return peer.type === 'Ed25519' && peer.toString() === text ? peer.publicKey.raw : undefined
  } catch {
    return undefined
  }
}
