/**
 * `dynamesh/groups`: the groups that a browser remembers, in an app without a server.
 *
 * @packageDocumentation
 */
import { DeviceGroups } from '../groups/browser/device/device-groups.ts'
import type {
  AddedCalls,
  CreateGroupOptions,
  Groups,
  GroupsOptions,
  RestoredGroup
} from '../groups/api/groups.ts'
import { restoreGroupIn } from '../groups/browser/device/restore-group.ts'
// This import must not be dynamic. Vite would put the imported code into a lazy chunk, and that
// chunk would import the page's own chunk. If the page had a top-level await for its peer, each
// chunk would then wait for the other.
import { createPeer } from './browser-split.ts'

export type {
  AddedCalls,
  CreateGroupOptions,
  Group,
  Groups,
  GroupsFeature,
  GroupsOptions,
  GroupsState,
  GroupsWithPeople,
  JoinGroupOptions,
  RestoredGroup,
  UnsyncedGroup
} from '../groups/api/groups.ts'

/**
 * Gives access to the groups that this site has stored in this browser. Call it once. The call
 * itself reads nothing, so it can stand at the top of a module. The invites are stored in
 * IndexedDB, where any script of the site can read them.
 *
 * Each of the options `people`, `files`, `notifications` and `history` adds calls under its own
 * name, such as `groups.people`.
 *
 * @example const lists = openGroups({ name: 'lists', relays: 'https://relay.example', people })
 */
export function openGroups<Options extends GroupsOptions = GroupsOptions>(
  options?: Options
): Groups & AddedCalls<Options> {
  return new DeviceGroups(createPeer, options) as Groups as Groups & AddedCalls<Options>
}

/**
 * Restores a backup of `peer.export()` or `files.export()`, of any age, also offline. If this device
 * can edit the backup's group, under any of its links, the backup is merged into it, and later edits
 * and deletes stay. Otherwise the call founds a new group, with `options` as for `groups.create`.
 * That group gets the entries and the files, but not the old members or the history.
 *
 * @throws StoreError `ERR_BACKUP_CORRUPT` for a file that is damaged or no backup. `ERR_CONFLICT` if
 * the device has the group under several links. `ERR_STORE_CLUSTER` if it lacks the group, and the
 * backup has `encrypted` values, which no other group can read. Nothing is stored in these cases
 * @example const { id, isNew } = await restoreGroup(groups, await (await fetch('/flat.backup')).blob())
 */
export function restoreGroup(
  groups: Groups,
  backup: Blob,
  options?: CreateGroupOptions
): Promise<RestoredGroup> {
  return restoreGroupIn(groups, backup, options)
}
