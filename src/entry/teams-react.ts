/**
 * `dynamesh/teams/react`: hooks for teams, their members and their space. It needs `react`.
 *
 * @packageDocumentation
 */
'use client'

export {
  useMembers,
  useSpace,
  useTeams,
  type UseTeamsOptions
} from '../bindings/teams/use-teams.ts'
