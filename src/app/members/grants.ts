/**
 * Computes a user's *grants* from the app's rules and her memberships. A grant permits reading or
 * writing under a key prefix, and travels in her *ticket*, a signed access token.
 *
 * A user can create a team offline, so her ticket must already cover teams that do not exist yet.
 * The id of a team that she creates begins with a hash of her name and her *generation*, an epoch
 * number (`../model/ids.ts`). So one prefix covers all such teams, and her ticket has the founder's
 * grants for that prefix.
 *
 * The server that validates a write sees only the writer's grants. So some grants have a *label*, a
 * text that tells the server who the writer is. The grant for her own list of teams has the model's
 * revision and her name, as in `3/ada`. The grant for a team's list of members has her role, or
 * both roles as `own/shown` while they differ (see `HeldRoles`).
 */
import { grantsMax } from '../../dynamo/core/limits.ts'
import type { TicketGrant } from '../../store/api/access.ts'
import type { Access } from '../model/access.ts'
import { generationPrefix, listOf, userGroup } from '../model/ids.ts'
import { teamLimits } from '../model/team-limits.ts'
import { sharedAccesses, unlimitedAccesses, type CheckedRules } from '../model/rules.ts'
import { teamListName, userListName } from './stored.ts'

type Accesses = ReadonlyMap<string, Access>

/**
 * Every ticket has a grant for the user's own list of teams, and the two that a session adds for
 * her actions.
 */
const fixedGrants = 3

/**
 * How many teams fit into a ticket, which has at most `grantsMax` grants. `ownGrants` is the number
 * of grants that the app adds itself. The grants for creating teams take the place of one team.
 */
export function teamsMaxOf(rules: CheckedRules, ownGrants = 0): number {
  const grantsPerTeam = 1 + Math.max(0, ...[...rules.roles.values()].map(({ size }) => size))
  const otherGrants =
    fixedGrants + rules.private.size + rules.public.size + Math.max(ownGrants, teamLimits.ownGrants)
  return Math.max(Math.floor((grantsMax - otherGrants) / grantsPerTeam) - 1, 0)
}

/**
 * A user's role in a team is stored twice: `own` in her list of teams, and `shown` in the team's
 * list of members. The two differ while a change of her role is half written, and she may do only
 * what both allow.
 */
export type HeldRoles = readonly [team: string, own: string, shown: string]

/**
 * Returns the grants for the user's own list of teams, for the public and private collections, and
 * for each of her teams. Without a `generation`, she gets none for creating teams. With
 * `isForFiles`, the grants say which files she may read and write, instead of which entries.
 */
export function grantsFor(
  rules: CheckedRules,
  user: string,
  generation: number | undefined,
  teams: readonly HeldRoles[],
  isForFiles = false
): readonly TicketGrant[] {
  const { itemsMax, founderRole, model } = rules
  // The model can limit a role's writes, for example to some fields. In the grants for files, such
  // a role has only the access `'own'`. So if Ben may edit only the notes of a job, he may attach a
  // photo to it, and may not delete Ada's photo.
  const narrowed = (accesses: Accesses, role?: string): Accesses =>
    isForFiles ? unlimitedAccesses(rules, role, accesses) : accesses
  const accessGrants = (accesses: Accesses, prefixOf: (name: string) => string): TicketGrant[] =>
    [...accesses].map(([name, access]) => ({
      prefix: prefixOf(name),
      read: true,
      ...(access !== 'read' && { write: true, itemsMax }),
      ...(access === 'own' && { author: user })
    }))
  const labelledReadGrant = (prefix: string, label: string): TicketGrant => ({
    prefix,
    read: true,
    ...(model && { label })
  })
  const privatePrefixOf = (name: string): string => `${name}:${userGroup(user)}`

  const scopes = teams.map(([team, own, shown]) => ({
    prefixOf: (name: string) => listOf(name, team),
    own,
    shown
  }))
  const mayFound = rules.roles.size > 0 && rules.space?.foundedMax !== 0
  if (generation !== undefined && mayFound) {
    // The ids of the teams that she creates consist of the hash of her name, her generation, a
    // colon and random digits. `generationPrefix` gives the part up to and including the colon, and
    // `listOf` escapes that colon with a backslash. `slice` cuts off the colon, so the grant ends
    // with the backslash, and covers each team of the generation.
    const prefixOf = (name: string): string =>
      listOf(name, generationPrefix(user, generation)).slice(0, -1)
    scopes.unshift({ prefixOf, own: founderRole, shown: founderRole })
  }
  // `../validation/labels.ts` reads the labels. The labelled grants come first and together,
  // because the encoding of a ticket saves space where neighbouring grants have the same label or
  // author.
  return [
    labelledReadGrant(privatePrefixOf(userListName), `${model?.revision}/${user}`),
    ...scopes.map(({ prefixOf, own, shown }) =>
      labelledReadGrant(prefixOf(teamListName), own === shown ? own : `${own}/${shown}`)
    ),
    ...accessGrants(narrowed(rules.public), name => name),
    ...accessGrants(rules.private, privatePrefixOf),
    ...scopes.flatMap(({ prefixOf, own, shown }) => {
      const ofBothRoles = narrowed(narrowed(sharedAccesses(rules, own, shown), own), shown)
      return accessGrants(ofBothRoles, prefixOf)
    })
  ]
}
