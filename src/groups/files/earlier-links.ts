/**
 * What a device remembers of an invite link that its group has replaced. Each link has its own
 * *album* of files at a relay, and the current album must *take over* the files of the earlier
 * ones.
 */
import type { Invite } from '../../store/api/invite.ts'

export interface EarlierLink {
  readonly invite: Invite
  /** True until the current album has taken over the files that the group needs. */
  readonly isPending: boolean
  /** True if this device erases that link's mailbox. It then erases the album after the takeover. */
  readonly isErased: boolean
}
