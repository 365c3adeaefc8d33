/**
 * Single-shot HPKE (RFC 9180) in base mode, with DHKEM(X25519, HKDF-SHA-256), HKDF-SHA-256 and
 * AES-128-GCM. The packaged implementations draw their own randomness, so a simulated run that used
 * them could not be replayed from its seed. So this file has the RFC's key schedule, over the
 * primitives of noble.
 */
import { gcm } from '@noble/ciphers/aes.js'
import { x25519 } from '@noble/curves/ed25519.js'
import { expand, extract } from '@noble/hashes/hkdf.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { concatBytes } from '../../../dynamo/core/bytes/bytes.ts'
import { utf8 } from '../../../store/support/text.ts'

export const hpkeKeyBytes = 32

export interface HpkeContext {
  readonly info: Uint8Array
  readonly associated: Uint8Array
}

/**
 * Returns the encapsulated key, and then the ciphertext. `ephemeralKey` must be random, and be used
 * once. Throws for a public key of low order.
 */
export function hpkeSeal(
  publicKey: Uint8Array,
  plain: Uint8Array,
  context: HpkeContext,
  ephemeralKey: Uint8Array
): Uint8Array {
  const encapsulated = x25519.getPublicKey(ephemeralKey)
  const agreed = x25519.getSharedSecret(ephemeralKey, publicKey)
  const cipher = keySchedule(sharedSecret(agreed, encapsulated, publicKey), context)
  return concatBytes(encapsulated, cipher.encrypt(plain))
}

/** Throws if the bytes were not sealed for this key and this context. */
export function hpkeOpen(
  privateKey: Uint8Array,
  sealed: Uint8Array,
  context: HpkeContext
): Uint8Array {
  const encapsulated = sealed.subarray(0, hpkeKeyBytes)
  const agreed = x25519.getSharedSecret(privateKey, encapsulated)
  const shared = sharedSecret(agreed, encapsulated, x25519.getPublicKey(privateKey))
  return keySchedule(shared, context).decrypt(sealed.subarray(hpkeKeyBytes))
}

const empty = new Uint8Array(0)
/**
 * The RFC's `suite_id`s. Each is a name, followed by the ids of the algorithms in two bytes each.
 */
const suites = { kem: 'KEM\x00\x20', hpke: 'HPKE\x00\x20\x00\x01\x00\x01' } as const
type Suite = keyof typeof suites

/** Implements `ExtractAndExpand` of section 4.1 of the RFC. */
function sharedSecret(agreed: Uint8Array, sender: Uint8Array, recipient: Uint8Array): Uint8Array {
  const key = labeledExtract('kem', empty, 'eae_prk', agreed)
  return labeledExpand('kem', key, 'shared_secret', concatBytes(sender, recipient), 32)
}

/**
 * Implements `KeySchedule` of section 5.1. There is only one message, so it uses the base nonce.
 */
function keySchedule(
  shared: Uint8Array,
  { info, associated }: HpkeContext
): ReturnType<typeof gcm> {
  const baseMode = Uint8Array.of(0)
  const context = concatBytes(
    baseMode,
    labeledExtract('hpke', empty, 'psk_id_hash', empty),
    labeledExtract('hpke', empty, 'info_hash', info)
  )
  const secret = labeledExtract('hpke', shared, 'secret', empty)
  const key = labeledExpand('hpke', secret, 'key', context, 16)
  return gcm(key, labeledExpand('hpke', secret, 'base_nonce', context, 12), associated)
}

function labeledExtract(
  suite: Suite,
  salt: Uint8Array,
  label: string,
  input: Uint8Array
): Uint8Array {
  return extract(sha256, concatBytes(utf8(`HPKE-v1${suites[suite]}${label}`), input), salt)
}

function labeledExpand(
  suite: Suite,
  key: Uint8Array,
  label: string,
  info: Uint8Array,
  length: number
): Uint8Array {
  const prefix = concatBytes(Uint8Array.of(0, length), utf8(`HPKE-v1${suites[suite]}${label}`))
  return expand(sha256, key, concatBytes(prefix, info), length)
}
