/**
 * `dynamesh/teams/react`: hooks for teams, their members and their space. It needs `react`.
 *
 * @packageDocumentation
 */
'use client'

export { useHistory } from '../bindings/history/use-history.ts'
export { useTeamEdits, type TeamEdits } from '../bindings/teams/use-team-edits.ts'
export {
  useMembers,
  useSpace,
  useTeams,
  type UseTeamsOptions
} from '../bindings/teams/use-teams.ts'
