/**
 * Verifies signatures with OpenSSL, which is about fifteen times as fast as JavaScript. The speed
 * matters when a peer starts, because it then verifies a signed record of every member.
 *
 * All peers must agree on which signatures are valid, or their views would differ for ever. So a
 * signature that OpenSSL rejects is checked again by the JavaScript verifier that browsers use.
 * Keys on which the two could disagree (small order, or a non-canonical encoding) go only to that
 * verifier.
 */
import { createPublicKey, verify, type KeyObject } from 'node:crypto'
import { ed25519, ED25519_TORSION_SUBGROUP } from '@noble/curves/ed25519.js'
import { bytesToNumberLE, hexToBytes } from '@noble/curves/utils.js'
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import { membersMax } from '../../dynamo/core/limits.ts'
import type { Verifier } from '../../dynamo/ports/identity.ts'
import { isSignedBy, publicKeyOf } from './ed25519-identity.ts'

/** What precedes the 32 bytes of a public key in their DER form (SPKI): RFC 8410. */
const publicPrefix = Buffer.from('302a300506032b6570032100', 'hex')

interface PreparedKey {
  readonly raw: Uint8Array
  /** The key for OpenSSL. It is `undefined` if only the JavaScript verifier may use this key. */
  readonly native: KeyObject | undefined
}

/** FIFO cache of keys by peer id. */
const preparedKeys = new Map<PeerId, PreparedKey>()

/** Checks Ed25519 signatures of peers by their id alone; answers as `ed25519Verifier` does. */
export const nodejsVerifier: Verifier = {
  verify: (peerId, bytes, signature) => {
    const key = preparedKeyOf(peerId)
    if (key === undefined) return false
    const isNative = key.native !== undefined && verify(null, bytes, key.native, signature)
    return isNative || isSignedBy(key.raw, bytes, signature)
  }
}

function preparedKeyOf(peerId: PeerId): PreparedKey | undefined {
  const known = preparedKeys.get(peerId)
  if (known !== undefined) return known
  const raw = publicKeyOf(peerId)
  if (raw === undefined) return undefined
  const key = { raw, native: isSound(raw) ? nativeKey(raw) : undefined }
  const oldest = preparedKeys.size >= membersMax ? preparedKeys.keys().next().value : undefined
  if (oldest !== undefined) preparedKeys.delete(oldest)
  preparedKeys.set(peerId, key)
  return key
}

/** A key is its point's y in little-endian order, with the sign of x in the top bit. */
const yOf = (raw: Uint8Array): bigint => BigInt.asUintN(255, bytesToNumberLE(raw))
const ysOfSmallOrder = ED25519_TORSION_SUBGROUP.map(point => yOf(hexToBytes(point)))

/**
 * True for a canonical key that is not of small order. A key encodes a point (x, y) of the curve.
 * This checks y alone, because computing x would cost more than verifying a signature. So a y that
 * belongs to no point passes here, but OpenSSL rejects such a key.
 */
function isSound(raw: Uint8Array): boolean {
  const y = yOf(raw)
  return y < ed25519.Point.Fp.ORDER && !ysOfSmallOrder.includes(y)
}

function nativeKey(raw: Uint8Array): KeyObject {
  return createPublicKey({ key: Buffer.concat([publicPrefix, raw]), type: 'spki', format: 'der' })
}
