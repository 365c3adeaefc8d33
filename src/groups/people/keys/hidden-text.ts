/**
 * Encrypts single fields of a *roster*, the owners' signed list of a group's people
 * (`../formats/roster.ts`).
 *
 * Say that Ada removes Cy from the group, which gives the group a new invite link. Cy can still
 * read the group's rosters, since that is how she learns of her removal. But she must not learn the
 * names of those who are invited later. So a name is *hidden*: encrypted under a key that derives
 * from the current link, which Cy lacks.
 *
 * A roster also lists the invitations that the owners have issued. Each has a secret, which is
 * hidden under a second key that only the owners have. Both kinds of hidden text have this format:
 *
 *     base64url( nonce (12) | AES-256-GCM( the text in UTF-8 ) )
 */
import { gcm } from '@noble/ciphers/aes.js'
import { concatBytes, fromBase64Url, toBase64Url, toHex } from '../../../dynamo/core/bytes/bytes.ts'
import type { Invite } from '../../../store/api/invite.ts'
import { nonceBytes } from '../../../store/mailbox/format/body.ts'
import { deriveKey, readKeyOf } from '../../../store/mailbox/format/key-derivation.ts'
import { textOf, utf8 } from '../../../store/support/text.ts'
import type { KeyPair, Randomness } from './person-key.ts'

/**
 * The most characters of a hidden text. A name of 100 UTF-16 code units has up to 300 bytes in
 * UTF-8. With the nonce and the GCM tag, that is 438 characters of base64url.
 */
export const hiddenLengthMax = 512

/** Returns the key of the names. A link and its read-only form give the same key. */
export function namesKeyOf({ secret, cluster }: Invite): Uint8Array {
  return deriveKey(toHex(readKeyOf(secret, cluster)), 'dynamesh roster names 1', 'read')
}

/**
 * Returns the key of the invitations' secrets. `ownersKey` is the signing key that all owners
 * share.
 */
export function secretsKeyOf(ownersKey: KeyPair): Uint8Array {
  return deriveKey(ownersKey.seed, 'dynamesh roster secrets 1', 'read')
}

export function hide(key: Uint8Array, text: string, random: Randomness): string {
  const nonce = random.randomBytes(nonceBytes)
  // A name that was cut within an emoji ends in a lone surrogate, which `textOf` would refuse.
  const plain = utf8(text.replace(/\p{Surrogate}/gu, '\uFFFD'))
  return toBase64Url(concatBytes(nonce, gcm(key, nonce).encrypt(plain)))
}

/** Returns `undefined` if there is no text, or if it was hidden under another key. */
export function reveal(key: Uint8Array, hidden: string | undefined): string | undefined {
  const bytes = hidden === undefined ? undefined : fromBase64Url(hidden)
  if (bytes === undefined) return undefined
  try {
    return textOf(gcm(key, bytes.subarray(0, nonceBytes)).decrypt(bytes.subarray(nonceBytes)))
  } catch {
    return undefined
  }
}
