/**
 * What a device remembers of an invite link that its group has replaced.
 *
 * Each link has its own *album*, which is a store of files at a relay. When Ada removes Ben, the
 * group gets a new link, whose album is empty. That album must *take over* the photos of the old
 * one, so her device keeps the old link, whose secret opens them.
 */
import type { Invite } from '../../store/api/invite.ts'

export interface EarlierLink {
  readonly invite: Invite
  /** True until the current album has taken over the files that the group needs. */
  readonly isPending: boolean
  /** True if this device erases that link's mailbox. It then erases the album after the takeover. */
  readonly isErased: boolean
}
