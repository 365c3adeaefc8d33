/** The grants that follow from an app's rules and a user's memberships. */
import { grantsMax } from '../../core/limits.ts'
import type { TicketGrant } from '../../store/api/access.ts'
import { generationPrefix, listOf, userGroup } from './ids.ts'
import { teamLimits } from './limits.ts'
import { accessesOfRole, type Access, type CheckedRules } from './rules.ts'
import { teamListName, userListName } from './stored.ts'

type Accesses = ReadonlyMap<string, Access>

/** For the user's own list, and the two that a session adds for her actions. */
const fixedGrants = 3

/** How many teams a ticket holds. One team's room goes to the grants for founding. */
export function teamsMaxOf(rules: CheckedRules, ownGrants = 0): number {
  const ofTeam = 1 + Math.max(0, ...[...rules.roles.values()].map(({ size }) => size))
  const others =
    fixedGrants + rules.private.size + rules.public.size + Math.max(ownGrants, teamLimits.ownGrants)
  return Math.max(Math.floor((grantsMax - others) / ofTeam) - 1, 0)
}

export function grantsFor(
  rules: CheckedRules,
  user: string,
  generation: number | undefined,
  teams: readonly (readonly [team: string, accesses: Accesses])[]
): readonly TicketGrant[] {
  const { itemsMax } = rules
  const granting = (accesses: Accesses, prefixOf: (name: string) => string): TicketGrant[] =>
    [...accesses].map(([name, access]) => ({
      prefix: prefixOf(name),
      read: true,
      ...(access !== 'read' && { write: true, itemsMax }),
      ...(access === 'own' && { author: user })
    }))
  const reading = (name: string, accesses: Accesses): Accesses =>
    new Map([[name, 'read'], ...accesses])
  const group = userGroup(user)
  // It ends just before the colon of the ids, so it covers each team of the generation.
  const founded = (name: string): string =>
    listOf(name, generationPrefix(user, generation ?? 0)).slice(0, -1)
  return [
    ...granting(rules.public, name => name),
    ...granting(reading(userListName, rules.private), name => `${name}:${group}`),
    ...(generation === undefined || rules.roles.size === 0
      ? []
      : granting(reading(teamListName, accessesOfRole(rules, rules.founderRole)), founded)),
    ...teams.flatMap(([team, accesses]) =>
      granting(reading(teamListName, accesses), name => listOf(name, team))
    )
  ]
}
