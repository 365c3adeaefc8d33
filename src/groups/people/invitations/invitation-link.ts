/**
 * Writes and reads the link of an *invitation*, which admits one person to a group. Its form is
 * `#invitation=SECRET&relay=URL&check=SUM`. The invitation does not contain the group's own invite
 * link. That link is stored in a document at the relay, and the invitation's secret lets one person
 * fetch it from there (`invitation-register.ts`).
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../../../dynamo/core/bytes/hash.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import {
  apartFromRoute,
  fieldsOf,
  fragmentOf,
  linkWith
} from '../../../store/engine/invite/link-fields.ts'
import { utf8 } from '../../../store/support/text.ts'
import { checkedRelays } from '../keyrings/device-link.ts'
import { isKey } from '../keys/person-key.ts'

export interface InvitationFields {
  readonly secret: string
  readonly relay: string
}

export function invitationLinkOf(page: string | URL, fields: InvitationFields): string {
  return linkWith(page, [
    ['invitation', fields.secret],
    ['relay', fields.relay],
    ['check', checksumOf(fields)]
  ])
}

/** Reads a link for which `isInvitationLink` holds. Throws `ERR_INVITE` if it is damaged. */
export function readInvitationLink(link: string | URL): InvitationFields {
  const fields = fieldsOf(apartFromRoute(fragmentOf(link)))
  const [secret, relay] = [fields.get('invitation'), fields.get('relay') ?? '']
  // The checksum is compared as a prefix, because a pasted link may be followed by punctuation.
  if (!isKey(secret) || fields.get('check')?.startsWith(checksumOf({ secret, relay })) !== true)
    throw new StoreError(
      'ERR_INVITE',
      'This invitation is cut short or damaged. Copy the whole link.'
    )
  return { secret, relay: checkedRelays(relay)[0] ?? relay }
}

function checksumOf({ secret, relay }: InvitationFields): string {
  const text = JSON.stringify(['dynamesh invitation link 1', secret, relay])
  return toHex(sha256(utf8(text)).subarray(0, 4))
}
