/**
 * How the invites of one group relate: an invite, its read-only form, and its successors.
 *
 * An invite has the group's secret, so somebody who has had it can only be shut out by a new one.
 * `replaceInvite` makes such a *successor*. It has a new secret and a new cluster, and its field
 * `replaces` lists hashes of the earlier invites, newest first. When Ben opens the successor, that
 * list lets his device recognise it as the next link of a group that he has already.
 */
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { hmacSha256 } from '../../dynamo/core/bytes/hmac.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Invite } from '../api/invite.ts'
import { isReadOnlySecret, readOnlyError } from '../engine/input/read-only.ts'
import {
  checkedInvite,
  inviteOf,
  linkHashBytes,
  replacedLinksMax
} from '../engine/invite/invite.ts'
import { readKeyOf } from '../mailbox/format/key-derivation.ts'
import { utf8 } from '../support/text.ts'

/**
 * True for an invite from `readOnlyInvite`. Its peer rejects each write with `ERR_READ_ONLY`.
 *
 * @example console.log(isReadOnly(createInvite({ relays: 'https://relay.example' })))
 */
export function isReadOnly(invite: Invite): boolean {
  return isReadOnlySecret(checkedInvite('isReadOnly', invite).secret)
}

/** `replaceInvite`, with the new secret as an argument. */
export function successorOf(invite: Invite, secret: string): Invite {
  const {
    cluster,
    firstCluster = cluster,
    relays,
    replaces = []
  } = fullyReplicated('replaceInvite', invite)
  if (isReadOnly(invite)) throw readOnlyError()
  return {
    ...inviteOf(secret, { relays }),
    firstCluster,
    replaces: [linkHashOf(invite), ...replaces].slice(0, replacedLinksMax)
  }
}

/**
 * True if `next` claims to replace `old`, or is the full invite of a read-only `old`. A read-only
 * invite never supersedes a full one. Anybody who has had a link to the group can make that claim,
 * so ask the user before you call `moveGroup`.
 *
 * @example const old = createInvite({ relays: 'https://relay.example' }); console.log(supersedes(replaceInvite(old), old))
 */
export function supersedes(next: Invite, old: Invite): boolean {
  const { replaces = [] } = checkedInvite('supersedes', next)
  const oldHash = linkHashOf(checkedInvite('supersedes', old))
  if (linkHashOf(next) === oldHash) return isReadOnly(old) && !isReadOnly(next)
  return replaces.includes(oldHash) && (isReadOnly(old) || !isReadOnly(next))
}

/**
 * Hashes a link for the field `replaces`. A full link and its read-only form share the key that
 * decrypts the group's mailbox, so one hash of that key serves both. A hash of the cluster's name
 * would not do. That name appears in logs and addresses, so a stranger could compute the hash, and
 * make a link that claims to replace the group's.
 */
function linkHashOf({ secret, cluster }: Invite): string {
  const hash = hmacSha256(readKeyOf(secret, cluster), utf8('dynamesh replaced link 1'))
  return toHex(hash.subarray(0, linkHashBytes))
}

/**
 * Checks that each member of the invite's group stores all the data. `call` is the name of the
 * public function that needs this, for the error message.
 */
export function fullyReplicated(call: string, given: Invite): Invite {
  const invite = checkedInvite(call, given)
  if (invite.replicas === 'all') return invite
  throw new StoreError('ERR_OPTIONS', `${call} needs an invite with replicas: 'all'.`)
}
