/**
 * `dynamesh/groups/people`: members with names and roles, invitations, and linked devices.
 *
 * @packageDocumentation
 */
import { browserPeople } from '../groups/browser/people/browser-people.ts'
import type { PeopleFeature } from '../groups/api/people.ts'

export type {
  AcceptEditsOptions,
  GroupPeople,
  Invitation,
  InvitationLink,
  InvitationOptions,
  LinkDeviceOptions,
  Lockout,
  LockoutResult,
  People,
  PeopleFeature,
  Person,
  Role,
  RosterChangeOptions,
  UnsentEdit,
  UnsentEdits
} from '../groups/api/people.ts'

/**
 * The option `people` of `openGroups`. It is a module of its own, so that other pages do not load it.
 *
 * @example const lists = openGroups({ name: 'lists', relays: 'https://relay.example', people })
 */
export const people: PeopleFeature = browserPeople
