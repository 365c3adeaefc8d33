/**
 * Writes and reads *device links*. Ada opens such a link on her laptop in order to get the groups
 * of her phone. Her *keyring* is an encrypted document at the relays that lists those groups
 * (`keyring.ts`).
 *
 * The link's form is `#keyring=SEED&relay=URL&check=CHECKSUM`. `SEED` is the keyring's private key.
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../../../dynamo/core/bytes/hash.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { inviteOf } from '../../../store/engine/invite/invite.ts'
import {
  apartFromRoute,
  fieldsOf,
  fragmentOf,
  linkWith,
  type Field
} from '../../../store/engine/invite/link-fields.ts'
import { newSecret } from '../../../store/engine/input/secret.ts'
import { utf8 } from '../../../store/support/text.ts'
import type { KeyringAddress } from '../records/host.ts'
import { isKey, keyBytesOf, keyPairOf } from '../keys/person-key.ts'

export function deviceLinkOf(page: string | URL, { seed, relays }: KeyringAddress): string {
  return linkWith(page, [
    ['keyring', seed],
    ...relays.map((relay): Field => ['relay', relay]),
    ['check', checksumOf(seed, relays)]
  ])
}

/**
 * Returns `undefined` for any other kind of link. Throws `ERR_INVITE` for a damaged device link.
 */
export function readDeviceLink(link: string | URL): KeyringAddress | undefined {
  const fields = fieldsOf(apartFromRoute(fragmentOf(link)))
  const [seed, relays] = [fields.get('keyring'), fields.getAll('relay')]
  if (seed === null) return undefined
  // The checksum is compared as a prefix, because a pasted link may be followed by punctuation.
  if (!isKey(seed) || fields.get('check')?.startsWith(checksumOf(seed, relays)) !== true)
    throw new StoreError(
      'ERR_INVITE',
      'This link for a device is cut short or damaged. Copy the whole link.'
    )
  return { ...keyPairOf(keyBytesOf(seed)), relays: checkedRelays(relays) }
}

/** Validates relays by the rules for the relays of an invite, and drops duplicates. */
export function checkedRelays(relays: string | readonly string[]): readonly string[] {
  // Only the relays of the invite matter, so its secret is all zeros.
  const anySecret = newSecret({ bytes: count => new Uint8Array(count) })
  return [...new Set(inviteOf(anySecret, { relays }).relays)]
}

function checksumOf(seed: string, relays: readonly string[]): string {
  return toHex(
    sha256(utf8(JSON.stringify(['dynamesh device link 1', seed, ...relays]))).subarray(0, 4)
  )
}
