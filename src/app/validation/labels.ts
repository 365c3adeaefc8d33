/**
 * Reads a writer's name and roles from her *ticket*, the signed access token that lists her
 * *grants* (permissions on key prefixes). A server needs her name and roles to validate her writes,
 * but it sees only her grants. So two kinds of grants carry a text, their *label*
 * (`../members/grants.ts`):
 *
 * - Her grant for the list of the teams that she is in has a label such as `3/ada`. That is the
 *   model's *revision*, a number that the app raises when it changes its model, and her name. This
 *   is always the first grant with a label.
 * - Her grant for a team's list of members has her role in that team.
 *
 * She needs these grants anyway, so labels do not reduce the number of teams that fit in a ticket.
 */
import { concatBytes } from '../../dynamo/core/bytes/bytes.ts'
import { grantsKey, grantsOver, type Grant } from '../../dynamo/core/members/grants.ts'
import { textOf, utf8 } from '../../store/support/text.ts'
import { teamListName } from '../members/stored.ts'

/** What a ticket says of its holder. One that an operator has issued by hand names no user. */
export interface Holder {
  readonly user: string | undefined
  readonly revision: number
  /** The grants that the app's `login` has added. They come before the model's. */
  readonly ownGrants: readonly Grant[]
}

const teamList = utf8(teamListName)
const holders = new WeakMap<readonly Grant[], Holder>()

export function holderOf(grants: readonly Grant[]): Holder {
  const known = holders.get(grants)
  if (known !== undefined) return known
  const first = grants.findIndex(({ label }) => label !== undefined)
  const [, revision = 0, user] = /^(\d+)\/(.*)$/s.exec(labelOf(grants[first]) ?? '') ?? []
  const ownGrants = first < 0 ? grants : grants.slice(0, first)
  const holder = { user, revision: Number(revision), ownGrants }
  holders.set(grants, holder)
  return holder
}

/**
 * True if one of the app's own grants allows writing the key. Those grants are subject to no role.
 */
export const isGrantedByApp = ({ ownGrants }: Holder, key: Uint8Array): boolean =>
  ownGrants.length > 0 && grantsKey(ownGrants, 'write', key)

/**
 * Returns the holder's role in the team that a list belongs to. For the list `tasks:flat`, pass the
 * part after the collection's name, `:flat`, as `scopes`. The team's list of members is then
 * `@team:flat`. Her role is the label of the narrowest labelled grant that covers that list.
 *
 * While her role is being changed, the label has two roles, separated by `/`. Both are returned,
 * and she may do only what both allow.
 */
export function rolesFor(grants: readonly Grant[], scopes: Uint8Array): readonly string[] {
  const path = concatBytes(teamList, scopes)
  return labelOf(grantsOver(grants, path).findLast(({ label }) => label))?.split('/') ?? []
}

const labelOf = (grant: Grant | undefined): string | undefined =>
  grant?.label && textOf(grant.label)
