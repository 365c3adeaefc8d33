/**
 * Decodes a team's member list from raw keys and siblings, for the command line. The back ends
 * store that list (`app/members/stored.ts`), and its items are called *rows*. It has a `MemberRow`
 * for each user, whose id is the hash of her name, and one `AboutRow` with the team's name and
 * invitations.
 */
import { teamListName } from '../../../app/members/stored.ts'
import type { AboutRow, MemberRow } from '../../../app/members/stored.ts'
import { readableValues } from '../../../store/peer/operations/readable-values.ts'
import { entryNameOf, valuesOf, type Siblings } from './entry-format.ts'
import { partsOfList } from '../model/list-name.ts'

/** A row of either kind. All fields but `version` are optional, so one type covers both. */
export type Row = MemberRow & AboutRow

/** The team and the row's id in a key, or `undefined` if the key is in no team's member list. */
export function teamRowOf(key: Uint8Array): readonly [team: string, id: string] | undefined {
  const [list = '', id = ''] = entryNameOf(key) ?? []
  const [name, team, scope] = partsOfList(list)
  return name === teamListName && team !== undefined && scope === undefined ? [team, id] : undefined
}

/**
 * Picks the value with the highest `version` among a row's concurrent values, so that a write that
 * arrives late does not undo a later change.
 */
export function newestRowOf(siblings: Siblings): Row | undefined {
  return readableValues(valuesOf(siblings))
    .map(({ value }) => Object(value) as Row)
    .filter(({ version }) => Number.isFinite(version))
    .toSorted((one, other) => other.version - one.version)[0]
}
