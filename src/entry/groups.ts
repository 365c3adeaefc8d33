/**
 * `dynamesh/groups`: the groups that a browser remembers, in an app without a server.
 *
 * @packageDocumentation
 */
import { DeviceGroups } from '../groups/browser/device/device-groups.ts'
import type { AddedCalls, Groups, GroupsOptions } from '../groups/api/groups.ts'
// This import is static. Vite would make a lazy chunk import the page's own chunk, and a top-level
// await in the page would then deadlock.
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
 * The groups of this site in this browser. It reads nothing yet, so call it once, at the top of a
 * module. The invites are stored in IndexedDB, where any script of the site can read them.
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
