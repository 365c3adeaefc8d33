/**
 * Implements `conflictsOf`, which lists the entries that two people have changed at once in ways
 * that did not merge. It is an ordinary index, which lists an entry under each key that its
 * function `keys` returns. An entry with a conflict gets a single key, the empty array. Any other
 * entry gets no key, and so is not listed.
 */
import type { Collection } from '../../store/api/collections.ts'
import { isSameValue } from '../../store/support/same-value.ts'
import { indexOf } from '../index-of.ts'
import type { Index, IndexableCollection, IndexDefinition } from '../types.ts'
import { contestedFields } from './contested-fields.ts'

/**
 * Returns an index of the entries that have a conflict, in the order of their ids. Those are the
 * entries with `conflicts`, with a `multiValue` field that has several values, or with concurrent
 * values of a codec that differ. Raise the `version` when a field gets `multiValue` or
 * `lastWriteWins`.
 *
 * @example const { entries } = await conflictsOf(log).entries({ limit: 20 })
 */
export function conflictsOf<Value>(
  collection: IndexableCollection<Value> & Pick<Collection<Value>, 'type'>,
  { version }: Pick<IndexDefinition<Value, readonly []>, 'version'> = {}
): Index<Value, readonly []> {
  return indexOf<Value, readonly []>(collection, {
    // The index `conflicts:` of 0.10.0 lacks the conflicts of plain fields, so it is not reused.
    name: 'conflicts:2',
    version,
    keys: (value, { values, conflicts }) => {
      // Equal values have different bytes once they are encrypted, so the decoded values are compared.
      const hasConflict = collection.type
        ? contestedFields(collection.type, value, conflicts).length > 0
        : values.slice(1).some(other => !isSameValue(other, values[0]))
      return hasConflict ? [[]] : []
    }
  })
}
