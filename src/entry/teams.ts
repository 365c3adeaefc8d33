/**
 * `dynamesh/teams`: an app's model and roles, the teams of a page's user, and entries with a proven author.
 *
 * @packageDocumentation
 */
export { historyOf, type EntryHistory } from '../bindings/history/read.ts'
export type {
  ChangeOrigin,
  HistoryLine,
  HistoryOptions,
  HistoryState,
  ReadHistoryOptions
} from '../bindings/history/types.ts'
export type { Via } from '../support/write-author.ts'
export { collectionsOf } from '../bindings/model/collections.ts'
export { defineModel } from '../bindings/model/define-model.ts'
export type {
  Asking,
  Change,
  CollectionDeclaration,
  Model,
  ModelCollections,
  ModelDeclaration,
  RoleLimits,
  SharedTexts
} from '../bindings/model/types.ts'
export type { Space, SpaceBounds, SpaceState } from '../bindings/space/types.ts'
export type { Access, Verb } from '../bindings/teams/access.ts'
export { authorOf, ownId, userGroup } from '../bindings/teams/ids.ts'
export { teamsOf, type TeamSession } from '../bindings/teams/page.ts'
export type { TeamRefusal } from '../bindings/teams/refusals.ts'
export { defineTeams } from '../bindings/teams/rules.ts'
export type {
  AppRules,
  RoleOf,
  RoleRules,
  TeamCollectionOf,
  TeamRules
} from '../bindings/teams/rules.ts'
export type {
  EarlyTeamOf,
  Invitation,
  InviteOptions,
  MembersState,
  NewInvitation,
  OwnCollections,
  Team,
  TeamCalls,
  TeamInfo,
  TeamMember,
  TeamOf,
  Teams,
  TeamsState
} from '../bindings/teams/types.ts'
export { guestPass } from '../bindings/teams/invitations.ts'
