/** Checks what the application's function `rows` has returned for one source. */
import { StoreError } from '../../dynamo/core/errors.ts'
import { kindOf } from '../../store/support/text.ts'
import { ownList } from './list-copies.ts'
import type { DerivedRow } from './types.ts'

export interface SourceName {
  readonly list: string
  readonly id: string
}

export function rowsByGroup<Value>(
  given: readonly DerivedRow<Value>[],
  hasGroups: boolean,
  source: () => SourceName
): ReadonlyMap<string, Value> {
  const isArray: boolean = Array.isArray(given)
  if (!isArray) throw wrongRows(source(), kindOf(given))
  const byGroup = new Map(given.map(({ group = ownList, value }) => [group, value]))
  const isPlaced = (group: unknown): boolean =>
    typeof group === 'string' && (group !== ownList) === hasGroups
  if (byGroup.size < given.length) throw wrongRows(source(), 'two rows for one group')
  if (![...byGroup.keys()].every(isPlaced)) throw wrongRows(source(), 'a row with a wrong group')
  return byGroup
}

export function wrongRows(source: SourceName, what: string): StoreError {
  return new StoreError(
    'ERR_OPTIONS',
    `For the source ${JSON.stringify(source.id)} of ${JSON.stringify(source.list)}, rows has ` +
      `returned ${what}. It must return an array with at most one row for each group. A row has ` +
      'a value, and names its group only if there are intoGroups.',
    { details: { source } }
  )
}
