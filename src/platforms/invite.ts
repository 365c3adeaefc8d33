/**
 * Creates an invite. It needs the system's randomness, so it is apart from the other invite code.
 */
import type { Invite, InviteOptions } from '../store/api/invite.ts'
import { inviteOf } from '../store/engine/invite/invite.ts'
import { createSecret } from './secret.ts'

/**
 * An invite to a new group, with a new secret. Spread it into the options of `createPeer`, and
 * share it by `inviteLink`. The call contacts no relay.
 *
 * @example const invite = createInvite({ relays: 'https://relay.example' })
 */
export function createInvite(options: InviteOptions): Invite {
  return inviteOf(createSecret(), options)
}
