/**
 * `dynamesh/groups`: the groups that a browser remembers, in an app without a server.
 *
 * @packageDocumentation
 */
import { DeviceGroups } from '../groups/browser/device/device-groups.ts'
import type { AddedCalls, Groups, GroupsOptions, GroupsWithRoles } from '../groups/api/groups.ts'
import type { PeopleFeature } from '../groups/api/people.ts'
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
  GroupsWithRoles,
  JoinGroupOptions,
  UnsyncedGroup
} from '../groups/api/groups.ts'

/**
 * A fake or a wrapper of the type `typeof openGroups` must fit every overload, and can return only
 * `Groups`. TypeScript erases the type parameters for that comparison, so `Erased` is then the
 * unchecked type, and this type is `Groups`. In a call, `Erased` keeps its default.
 *
 * All overloads have the same type parameters, or else a wrapper's parameter would get no type.
 */
type UnlessErased<Erased, Result> = 0 extends 1 & Erased ? Groups : Result

/**
 * With the option `people`, the groups also have `groups.people`.
 *
 * @example const lists = openGroups({ relays: 'https://relay.example', people })
 */
export function openGroups<Options extends GroupsOptions, Erased = unknown>(
  options: Options & { readonly people: PeopleFeature }
): UnlessErased<Erased, GroupsWithRoles & AddedCalls<Options>>
/**
 * With the options `files` and `notifications`, the groups also have calls under those names.
 *
 * @example const lists = openGroups({ relays: 'https://relay.example', notifications })
 */
export function openGroups<Options extends GroupsOptions, Erased = unknown>(
  options: Options & ({ readonly files: object } | { readonly notifications: object })
): UnlessErased<Erased, Groups & AddedCalls<Options>>
/**
 * The groups of this site in this browser. It reads nothing yet, so call it once, at the top of a
 * module. The invites are stored in IndexedDB, where any script of the site can read them.
 *
 * @example const lists = openGroups({ relays: 'https://relay.example' })
 */
export function openGroups<_Options extends GroupsOptions, _Erased = unknown>(
  options?: GroupsOptions
): Groups
export function openGroups(options?: GroupsOptions): Groups {
  return new DeviceGroups(createPeer, options)
}
