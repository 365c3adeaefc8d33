/**
 * `dynamesh/teams`: an app's roles, the teams of a page's user, and entries with a proven author.
 *
 * @packageDocumentation
 */
export { authorOf, ownId, userGroup } from '../bindings/teams/ids.ts'
export { teamsOf, type TeamSession } from '../bindings/teams/page.ts'
export type { TeamRefusal } from '../bindings/teams/refusals.ts'
export { defineTeams } from '../bindings/teams/rules.ts'
export type {
  Access,
  RoleOf,
  RoleRules,
  TeamCollectionOf,
  TeamRules,
  Verb
} from '../bindings/teams/rules.ts'
export type {
  Invitation,
  InviteOptions,
  MembersState,
  NewInvitation,
  Team,
  TeamCalls,
  TeamInfo,
  TeamMember,
  Teams,
  TeamsState
} from '../bindings/teams/types.ts'
