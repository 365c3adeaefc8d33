/**
 * Reads a writer's name and roles from her *ticket*, the signed access token that lists her
 * *grants* (permissions on key prefixes). A server needs them to validate her writes. They travel
 * as *labels*, which are texts on grants that she has anyway (`../members/grants.ts`). The grant
 * for her own list of teams has the model's revision and her name, as in `3/ada`. The grant for
 * each team's list of members has her role there. So no grant is added, and a ticket fits as many
 * teams as without a model.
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
 * Returns the holder's role in the team that a list belongs to. `scopes` is the list's name after
 * that of its collection, such as `:flat` for `tasks:flat`. The team's list of members is then
 * `@team:flat`, and the label of her grant for that list is her role. While her role is being
 * changed, the label has both roles, separated by `/`, and she may do only what both allow.
 */
export function rolesFor(grants: readonly Grant[], scopes: Uint8Array): readonly string[] {
  const path = concatBytes(teamList, scopes)
  return labelOf(grantsOver(grants, path).findLast(({ label }) => label))?.split('/') ?? []
}

const labelOf = (grant: Grant | undefined): string | undefined =>
  grant?.label && textOf(grant.label)
