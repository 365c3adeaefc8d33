/**
 * Decodes the rows of a team's member list (`app/members/stored.ts`) from raw keys and siblings. Of
 * concurrent values, the highest version wins.
 */
import { teamListName } from '../../../app/members/stored.ts'
import type { AboutRow, MemberRow } from '../../../app/members/stored.ts'
import { readableValues } from '../../../store/peer/operations/readable-values.ts'
import { entryNameOf, valuesOf, type Siblings } from './entry-format.ts'
import { partsOfList } from '../model/list-name.ts'

export type Row = MemberRow & AboutRow

/** `undefined` for a key that is in no team's list of members. */
export function teamRowOf(key: Uint8Array): readonly [team: string, id: string] | undefined {
  const [list = '', id = ''] = entryNameOf(key) ?? []
  const [name, team, scope] = partsOfList(list)
  return name === teamListName && team !== undefined && scope === undefined ? [team, id] : undefined
}

export function newestRowOf(siblings: Siblings): Row | undefined {
  return readableValues(valuesOf(siblings))
    .map(({ value }) => Object(value) as Row)
    .filter(({ version }) => Number.isFinite(version))
    .toSorted((one, other) => other.version - one.version)[0]
}
