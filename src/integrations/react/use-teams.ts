/**
 * React's hooks for the teams of a session's user. To *found* a team is to create it. Until the
 * session has loaded its teams, `useTeams` shows a placeholder: the teams that a server has
 * rendered into the page, or none.
 */
import { useMemo } from 'react'
import { StoreError } from '../../dynamo/core/errors.ts'
import { cell, type Live } from '../../store/support/live.ts'
import { useLive } from './use-live.ts'
import { unknownSpace } from '../../app/quota/page.ts'
import type { SpaceState } from '../../app/model/quota-types.ts'
import { teamsOf, type TeamSession } from '../../app/teams/page.ts'
import { checkedRules, type AppRules, type TeamRules } from '../../app/model/rules.ts'
import { canOutsideTeams, questionOf, teamOf, type TeamDependencies } from '../../app/teams/team.ts'
import type {
  EarlyTeamOf,
  MembersState,
  OwnCollections,
  Team,
  TeamCalls,
  TeamInfo,
  TeamsState
} from '../../app/members/types.ts'

/** Options of `useTeams`. */
export interface UseTeamsOptions<Rules extends AppRules = TeamRules> {
  /**
   * The user, and the result of `teamsOf` in the back end, for a page that a server renders. They are
   * shown until the device knows its own.
   * @default none
   */
  readonly initial?:
    | { readonly user: string; readonly teams: readonly TeamInfo<Rules>[] }
    | undefined
}

const noMembers = { members: [], invitations: [], isKnown: false, error: undefined }
const noSession = async (): Promise<never> => {
  throw new StoreError('ERR_USAGE', 'The session is not open yet. Disable the button until it is.')
}

/**
 * The teams of a session's user, with `found`, `join` and `can`. Without a session there are none,
 * and the calls reject. With a model, each team has its collections.
 *
 * @example const { teams: all, found, join } = useTeams(session, rules)
 */
export function useTeams<Rules extends AppRules>(
  session: TeamSession | undefined,
  rules: Rules
): TeamsState<Rules> & TeamCalls<Rules> & Partial<OwnCollections<Rules>>
/**
 * With `initial`, teams are shown before the session is open. Their collections are `undefined`
 * until then.
 *
 * @example const { teams: first } = useTeams(session, rules, { initial: { user: 'ada', teams: [] } })
 */
export function useTeams<Rules extends AppRules & { readonly collections: object }>(
  session: TeamSession | undefined,
  model: Rules,
  options?: UseTeamsOptions<Rules>
): TeamsState<Rules, EarlyTeamOf<Rules>> & TeamCalls<Rules> & Partial<OwnCollections<Rules>>
/**
 * The same for the rules of `defineTeams`, whose teams have no collections.
 *
 * @example const { isKnown } = useTeams(session, rules, { initial: undefined })
 */
export function useTeams<Rules extends TeamRules>(
  session: TeamSession | undefined,
  rules: Rules,
  options?: UseTeamsOptions<Rules>
): TeamsState<Rules> & TeamCalls<Rules>
export function useTeams<Rules extends AppRules>(
  session: TeamSession | undefined,
  rules: Rules,
  { initial }: UseTeamsOptions<Rules> = {}
): TeamsState & TeamCalls & Partial<OwnCollections> {
  const teams = session && teamsOf(session, rules as TeamRules)
  // Another user may have logged in since the page was rendered.
  const rendered = session === undefined || session.user === initial?.user ? initial : undefined
  const placeholder = useMemo(
    () =>
      beforeKnown(
        rules,
        rendered as UseTeamsOptions['initial'],
        teams as TeamDependencies | undefined
      ),
    [rules, rendered, teams]
  )
  const state = useLive<TeamsState>(teams?.live(), placeholder)
  const { found, join, can } = teams ?? placeholder
  // The rendered teams stay on the screen until the session knows the user's teams, or has at least
  // one of them.
  const hasLiveTeams = state.isKnown || state.teams.length > 0
  const shown = placeholder.isKnown && !hasLiveTeams ? placeholder : state
  const collections = teams && { mine: teams.mine, everyone: teams.everyone }
  return { ...shown, found, join, can, ...collections }
}

/**
 * The members of a team, and its open invitations.
 *
 * @example const { members, invitations } = useMembers(team)
 */
export function useMembers<Rules extends AppRules>(
  team: Team<Rules> | undefined
): MembersState<Rules> {
  return useLive<MembersState<Rules>>(team?.members(), noMembers)
}

/**
 * The bytes that a team takes, and its quota. For the user's private data, give it the result of
 * `teamsOf`. With `undefined`, nothing is known.
 *
 * @example const { bytes, bytesMax, isKnown } = useSpace(team)
 */
export function useSpace(owner: { space(): Live<SpaceState> } | undefined): SpaceState {
  return useLive<SpaceState>(owner?.space(), unknownSpace)
}

/**
 * The state to show until the session knows its teams: those that the server has rendered. The
 * calls of each such team work as soon as the session is open (`opened`). The `found` and `join`
 * here always reject, and `useTeams` uses them only while there is no session.
 */
function beforeKnown(
  rules: AppRules,
  initial: UseTeamsOptions['initial'],
  opened: TeamDependencies | undefined
): TeamsState & TeamCalls {
  const members = cell<MembersState>(noMembers)
  const space = cell(unknownSpace)
  const dependencies: TeamDependencies = opened ?? {
    rules: checkedRules(rules),
    user: initial?.user ?? '',
    ask: noSession,
    members: () => members,
    spaceOf: () => space
  }
  return {
    teams: (initial?.teams ?? []).map(team =>
      teamOf(dependencies, { ...team, isNew: false, isBeyondLimit: false })
    ),
    isKnown: initial !== undefined,
    isFull: false,
    error: undefined,
    found: noSession,
    join: noSession,
    can: (verb, collection, entry, field) =>
      initial !== undefined &&
      canOutsideTeams(dependencies, collection, questionOf(verb, entry, field))
  }
}
