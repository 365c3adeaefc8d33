/**
 * `dynamesh/teams/react`: hooks for teams and their members. It needs `react`.
 *
 * @packageDocumentation
 */
'use client'

export { useMembers, useTeams, type UseTeamsOptions } from '../bindings/teams/use-teams.ts'
