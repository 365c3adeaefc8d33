/**
 * `dynamesh/groups/dialogs`: unstyled screens for a group's links and members. It needs `react`.
 *
 * @packageDocumentation
 */
'use client'

export { DialogsProvider, type DialogsOptions } from '../integrations/react/dialogs/provider.tsx'
export { englishWords, type DialogWords } from '../integrations/react/dialogs/words.ts'
export { InviteDialog } from '../integrations/react/dialogs/invite.tsx'
export { MembersDialog } from '../integrations/react/dialogs/members.tsx'
export { ShareDialog } from '../integrations/react/dialogs/share.tsx'
export { ProfileDialog } from '../integrations/react/dialogs/profile.tsx'
export { LeaveDialog } from '../integrations/react/dialogs/leave.tsx'
export { LinkOpener } from '../integrations/react/dialogs/open-link.tsx'
export { LockoutBanners } from '../integrations/react/dialogs/lockout.tsx'
export { ReviewEditsDialog, UnsentEditsBanner } from '../integrations/react/dialogs/unsent.tsx'
export { ConflictsBanner } from '../integrations/react/dialogs/conflicts.tsx'
export { SyncStatus } from '../integrations/react/dialogs/sync-status.tsx'
export {
  ActionButton,
  Dialog,
  focusDialog,
  TextForm
} from '../integrations/react/dialogs/controls.tsx'
