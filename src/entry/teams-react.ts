/**
 * `dynamesh/teams/react`: hooks for teams, their members and their space. It needs `react`.
 *
 * @packageDocumentation
 */
'use client'

export { useHistory } from '../integrations/react/use-history.ts'
export { useTeamEdits, type TeamEdits } from '../integrations/react/use-team-edits.ts'
export {
  useMembers,
  useSpace,
  useTeams,
  type UseTeamsOptions
} from '../integrations/react/use-teams.ts'
