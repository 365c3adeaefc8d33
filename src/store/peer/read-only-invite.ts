/**
 * Makes read-only invites. This is a file of its own because it needs the code of Ed25519, which a
 * page that uses only the other calls for invites should not have to load.
 */
import type { Invite } from '../api/invite.ts'
import { inviteOf } from '../engine/invite/invite.ts'
import { mailboxKeys, readOnlySecretOf } from '../mailbox/format/keys.ts'
import { fullyReplicated } from './derived-invites.ts'

/**
 * An invite whose holder can read the group's data, but cannot change it. It has a `cluster` of its
 * own, and is used like any invite. Its holder reads from the group's mailbox at a relay, so the
 * members need the option `mailbox`.
 *
 * @example console.log(inviteLink('https://list.example', readOnlyInvite(createInvite({ relays: 'https://relay.example' }))))
 */
export function readOnlyInvite(invite: Invite): Invite {
  const checked = fullyReplicated('readOnlyInvite', invite)
  // The read-only invite gets another secret, and with it another `cluster`. `firstCluster` keeps
  // the `cluster` of the group's first invite, so that all invites of one group have a name in
  // common.
  const { secret, cluster, firstCluster = cluster, relays } = checked
  const readOnlySecret = readOnlySecretOf(mailboxKeys(secret, cluster))
  return { ...checked, ...inviteOf(readOnlySecret, { relays }), firstCluster }
}
