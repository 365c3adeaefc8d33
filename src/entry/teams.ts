/**
 * `dynamesh/teams`: an app's model and roles, the teams of a page's user, and entries with a proven author.
 *
 * @packageDocumentation
 */
export { historyOf, type EntryHistory } from '../app/history/read.ts'
export type {
  ChangeOrigin,
  HistoryLine,
  HistoryOptions,
  HistoryState,
  ReadHistoryOptions
} from '../app/model/history-types.ts'
export type { Via } from '../store/extension/write-author.ts'
export { collectionsOf } from '../app/model/collections.ts'
export { defineModel } from '../app/model/define-model.ts'
export type {
  Asking,
  Change,
  CollectionDeclaration,
  CollectionsOf,
  Model,
  ModelCollections,
  ModelDeclaration,
  RoleLimits,
  SharedTexts
} from '../app/model/types.ts'
export type { Space, SpaceBounds, SpaceState } from '../app/model/quota-types.ts'
export type { Access, Verb } from '../app/model/access.ts'
export { authorOf, ownId, userGroup } from '../app/model/ids.ts'
export { teamsOf, type TeamSession } from '../app/teams/page.ts'
export type { TeamRefusal } from '../app/model/refusals.ts'
export { defineTeams } from '../app/model/rules.ts'
export type {
  AppRules,
  RoleOf,
  RoleRules,
  TeamCollectionOf,
  TeamRules
} from '../app/model/rules.ts'
export type {
  EarlyTeamOf,
  TeamInvitation,
  TeamInviteOptions,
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
} from '../app/members/types.ts'
export { guestPass } from '../app/teams/invitations.ts'
