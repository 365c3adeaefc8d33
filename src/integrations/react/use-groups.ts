/** React's hooks for the groups that a browser remembers. */
import type {
  Group,
  Groups,
  GroupsState,
  GroupsWithPeople,
  InnerGroups
} from '../../groups/api/groups.ts'
import type { Notifications, NotificationsState } from '../../groups/api/notifications.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { GroupPeople } from '../../groups/api/people.ts'
import { useLive } from './use-live.ts'
import { usePeerFrom } from './use-peer.ts'

const unread: GroupsState = { groups: undefined, error: undefined }

/**
 * The groups of this device, with the changes of all tabs; `undefined` until they have been read,
 * and during server-side rendering. The hook starts no peer. A failed first read goes to the error
 * boundary.
 *
 * @example const names = useGroups(groups)?.map(({ name }) => name)
 */
export function useGroups(groups: Groups): readonly Group[] | undefined {
  const { groups: list, error } = useLive(groups.live(), unread)
  if (list === undefined && error !== undefined) throw error
  return list
}

/**
 * The peer of a group; `undefined` until it has started, and if this device has no such group.
 * Components share the peer, as with `usePeer`.
 *
 * When the group's link is replaced, the running peer moves to the new link, and the hook keeps
 * returning it. But a viewer gets a new peer, and so does a removed person who takes an invitation.
 *
 * @example const opened = useGroupPeer(groups, group.id)
 */
export function useGroupPeer(groups: Groups, id: string | undefined): Peer | undefined {
  const group = useGroups(groups)?.find(each => each.id === id)
  const cluster = group && (groups as InnerGroups).peerNameOf(group)
  // These options only identify the peer among the page's components. `groups.open` starts it with
  // options of its own.
  const options = cluster === undefined ? undefined : { cluster, storage: `group ${id}` }
  return usePeerFrom(() => groups.open(id as string), options)
}

/**
 * The members of the group whose peer this is, and who has written what; `undefined` until they have
 * been read. It needs the option `people`.
 *
 * @example const names = usePeople(groups, useGroupPeer(groups, group.id))?.members.map(({ name }) => name)
 */
export function usePeople(
  groups: GroupsWithPeople,
  peer: Peer | undefined
): GroupPeople | undefined {
  return useLive(peer && groups.people.of(peer), undefined)
}

/**
 * The user's name in all her groups: empty until she sets it, and `undefined` until it has been read.
 *
 * @example const needsName = useOwnName(groups) === ''
 */
export function useOwnName(groups: GroupsWithPeople): string | undefined {
  return useLive(groups.people.name(), undefined)
}

/**
 * Whether this device gets a group's push notifications, for example to show an on/off switch;
 * `undefined` until that has been read. It needs the option `notifications`.
 *
 * @example const isBlocked = useNotifications(groups, group.id)?.status === 'denied'
 */
export function useNotifications(
  groups: { readonly notifications: Notifications },
  id: string | undefined
): NotificationsState | undefined {
  return useLive(id === undefined ? undefined : groups.notifications.state(id), undefined)
}
