/**
 * Creates invites. That needs the system's randomness, so it is apart from the other invite code.
 */
import type { Invite, InviteOptions } from '../store/api/invite.ts'
import { inviteOf } from '../store/engine/invite/invite.ts'
import { successorOf } from '../store/peer/derived-invites.ts'
import { madeHere, type MadeHereOptions } from '../store/support/made-here.ts'
import { createSecret } from './secret.ts'

/**
 * An invite to a new group, with a new secret. Spread it into the options of `createPeer`, and
 * share it by `inviteLink`. The call contacts no relay. A new device that gets the invite in any
 * other way, also as JSON, waits for the group's data (see the option `fromLink`).
 *
 * @example const invite = createInvite({ relays: 'https://relay.example' })
 */
export function createInvite(options: InviteOptions): Invite {
  const invite = inviteOf(createSecret(), options)
  const mark: MadeHereOptions = { [madeHere]: invite.cluster }
  return { ...invite, ...mark }
}

/**
 * Returns an invite with a new secret, to replace the given one. The new invite has hashes of the
 * last eight invites of the group, so `supersedes` recognises it as the successor of each. It
 * reveals none of their secrets. The call moves no data: each device does that with `moveGroup`.
 *
 * @throws `ERR_READ_ONLY` for a read-only invite
 * @example const next = replaceInvite(createInvite({ relays: 'https://relay.example' }))
 */
export function replaceInvite(invite: Invite): Invite {
  return successorOf(invite, createSecret())
}
