/**
 * Implements `conflictsOf`, which lists the entries that two people have changed at once in ways
 * that did not merge. It is an ordinary index, which lists an entry under each key that its
 * function `keys` returns. An entry with a conflict gets a single key, the empty array. Any other
 * entry gets no key, and so is not listed.
 */
import type { Collection } from '../../store/api/collections.ts'
import { isSameValue } from '../../store/support/same-value.ts'
import { indexBy } from '../index-of.ts'
import type { Index, IndexableCollection, IndexDefinition } from '../types.ts'
import { contestedFields } from './contested-fields.ts'

/**
 * Returns an index of the entries that have a conflict, in the order of their ids. An entry has a
 * conflict if it has `conflicts`, or if one of its `multiValue` fields has several values. In a
 * collection with a codec, it has one if its concurrent values differ.
 *
 * @example const { entries } = await conflictsOf(log).entries({ limit: 20 })
 */
export function conflictsOf<Value>(
  collection: IndexableCollection<Value> & Pick<Collection<Value>, 'type'>,
  { version }: Pick<IndexDefinition<Value, readonly []>, 'version'> = {}
): Index<Value, readonly []> {
  return indexBy<Value, readonly []>(collection, {
    name: 'conflicts:2',
    version,
    functions: [],
    keyBatches: (value, { values, conflicts }) => {
      // Equal values have different bytes once they are encrypted, so the decoded values are compared.
      const hasConflict = collection.type
        ? contestedFields(collection.type, value, conflicts).length > 0
        : values.slice(1).some(other => !isSameValue(other, values[0]))
      return [hasConflict ? [[]] : []]
    }
  })
}
