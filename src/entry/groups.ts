/**
 * `dynamesh/groups`: the groups that a browser remembers, in an app without a server.
 *
 * @packageDocumentation
 */
import { DeviceGroups } from '../groups/browser/device/device-groups.ts'
import type { AddedCalls, Groups, GroupsOptions } from '../groups/api/groups.ts'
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
 * @example const lists = openGroups({ relays: 'https://relay.example', people })
 */
export function openGroups<Options extends GroupsOptions = GroupsOptions>(
  options?: Options
): Groups & AddedCalls<Options> {
  return new DeviceGroups(createPeer, options) as Groups as Groups & AddedCalls<Options>
}
