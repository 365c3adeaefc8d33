/**
 * Derives the state of one group's push notifications, which an app shows as an on/off switch. It
 * combines the browser's permission, the group's stored `record`, and its `entry`, which has the
 * user's wish and says which relays have confirmed the subscription (`entry.ts`).
 */
import type { NotificationsState } from '../../api/notifications.ts'
import { isReadOnly } from '../../../store/peer/derived-invites.ts'
import type { GroupRecord } from '../device/group-records.ts'
import { hasPush } from './browser-subscription.ts'
import type { Entry } from './entry.ts'

const problems = {
  noPush:
    'This browser has no Web Push here. On an iPhone or iPad, add the app to the Home Screen, and open it from there.',
  viewer: 'A read-only link gets no notifications. Ask a member for the full link.',
  removed: 'This device is no longer in the group.',
  denied: "Notifications are blocked for this site. Allow them in the browser's settings."
} as const

export function stateOf(
  record: GroupRecord | undefined,
  entry: Entry | undefined
): NotificationsState {
  if (!hasPush()) return { status: 'unsupported', problem: problems.noPush }
  if (record === undefined) return { status: 'off', problem: undefined }
  if (isReadOnly(record.invite)) return { status: 'unsupported', problem: problems.viewer }
  if (record.membership?.link.isRemoved) return { status: 'unsupported', problem: problems.removed }
  if (Notification.permission === 'denied') return { status: 'denied', problem: problems.denied }
  // An iPhone may report the permission as 'default' although it is still granted. So a stored
  // registration counts as a permission too. If the user has really taken the permission back,
  // `subscriptions.ts` withdraws that registration.
  const isPermitted = Notification.permission === 'granted' || entry?.registration !== undefined
  if (entry?.isWanted !== true || !isPermitted) return { status: 'off', problem: undefined }
  const isConfirmed = (entry.registration?.confirmed.length ?? 0) > 0
  // `reader` has the key that decrypts the notifications, which derives from one invite link. If
  // the group has got a new link since, that key is outdated.
  const isForCurrentLink = entry.reader?.cluster === record.invite.cluster
  return isConfirmed && isForCurrentLink
    ? { status: 'on', problem: undefined }
    : { status: 'waiting', problem: entry.problem }
}
