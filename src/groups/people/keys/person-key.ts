/**
 * A person has an Ed25519 key pair in each group, and the public key is her id there. This file
 * makes such pairs, and *seals* a text for an id: it encrypts the text so that only that person can
 * read it.
 *
 * To remove Cy, Ada replaces the group's invite link, and seals the new link for each person who
 * stays. The encryption key is the X25519 form of the id itself. So Cy cannot get Ben's copy by
 * publishing an encryption key of her own in his name.
 *
 * The pair is random for each group. Suppose that it were derived from a secret of Ada's and the
 * group's name in the link. Eve could then invite Ada to a second group of the same name, where Ada
 * would have the same key. A removal that Eve got her to sign there would also count in the first
 * group.
 */
import { ed25519 } from '@noble/curves/ed25519.js'
import { fromBase64Url, fromHex, toBase64Url, toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { assert } from '../../../dynamo/core/errors.ts'
import type { Environment } from '../../../store/support/environment.ts'
import { textOf, utf8 } from '../../../store/support/text.ts'
import { hpkeKeyBytes, hpkeOpen, hpkeSeal, type HpkeContext } from './hpke.ts'

/**
 * `id` is the public key and `seed` is the private key, each in 64 hexadecimal digits. The id is
 * stored, so that a page need not compute it at each visit.
 */
export interface KeyPair {
  readonly id: string
  readonly seed: string
}

export type Randomness = Pick<Environment, 'randomBytes'>

export function keyPairOf(seed: Uint8Array): KeyPair {
  return { id: toHex(ed25519.getPublicKey(seed)), seed: toHex(seed) }
}

export function newKeyPair(random: Randomness): KeyPair {
  return keyPairOf(random.randomBytes(32))
}

export function isKey(value: unknown): value is string {
  return typeof value === 'string' && /^[\da-f]{64}$/.test(value)
}

export function keyBytesOf(key: string): Uint8Array {
  const bytes = fromHex(key)
  assert(bytes?.length === 32, 'a key has 32 bytes')
  return bytes
}

/**
 * Encrypts `text` for the person with this id. `linkId` ties the result to one invite link:
 * `unseal` must be given the same string. Some callers put the text's purpose before the link's id.
 *
 * Returns `undefined` if `id` is no valid public key. It does not throw, because a member who lists
 * an invalid key must not be able to block a removal.
 */
export function sealFor(
  id: string,
  text: string,
  linkId: string,
  random: Randomness
): string | undefined {
  const ephemeralKey = random.randomBytes(hpkeKeyBytes)
  try {
    const publicKey = ed25519.utils.toMontgomery(keyBytesOf(id))
    return toBase64Url(hpkeSeal(publicKey, utf8(text), contextOf(linkId), ephemeralKey))
  } catch {
    return undefined
  }
}

/** Decrypts the result of `sealFor`. Returns `undefined` if it is for another key or link. */
export function unseal({ seed }: KeyPair, sealed: string, linkId: string): string | undefined {
  const bytes = fromBase64Url(sealed)
  const privateKey = ed25519.utils.toMontgomerySecret(keyBytesOf(seed))
  try {
    return bytes && textOf(hpkeOpen(privateKey, bytes, contextOf(linkId)))
  } catch {
    return undefined
  }
}

function contextOf(linkId: string): HpkeContext {
  return { info: utf8('dynamesh sealed link 1'), associated: utf8(linkId) }
}
