/**
 * Implements `conflictsOf`, which lists the entries that two people have changed at once in ways
 * that did not merge. It is an ordinary index: an entry with a conflict has the one empty key, and
 * any other entry has no key.
 */
import type { Collection } from '../../store/api/collections.ts'
import type { DataType, MultiValue } from '../../store/api/data-types.ts'
import { isSameValue } from '../../store/support/same-value.ts'
import { indexOf } from '../index-of.ts'
import type { Index, IndexableCollection, IndexDefinition } from '../types.ts'

/**
 * Returns an index of the entries that have a conflict, in the order of their ids. Those are the
 * entries with a `multiValue` field that has several values, or with concurrent values of a codec
 * that differ. Raise the `version` when a field becomes a `multiValue`.
 *
 * @example const { entries } = await conflictsOf(log).entries({ limit: 20 })
 */
export function conflictsOf<Value>(
  collection: IndexableCollection<Value> & Pick<Collection<Value>, 'type'>,
  { version }: Pick<IndexDefinition<Value, readonly []>, 'version'> = {}
): Index<Value, readonly []> {
  return indexOf<Value, readonly []>(collection, {
    name: 'conflicts:',
    version,
    keys: (value, { values }) => {
      // Equal values have different bytes once they are encrypted, so the decoded values are compared.
      const hasConflict = collection.type
        ? hasConflictingField(collection.type, value)
        : values.slice(1).some(other => !isSameValue(other, values[0]))
      return hasConflict ? [[]] : []
    }
  })
}

/**
 * True if a `multiValue` anywhere in the value has several values. The walk follows the data type,
 * because an app's own value may have a field named `conflicts` too.
 */
function hasConflictingField(type: DataType<unknown> | undefined, value: unknown): boolean {
  if (type === undefined || !isObject(value)) return false
  const hasFields = type.typeOf !== undefined
  if (hasFields)
    return Object.entries(value).some(([name, field]) =>
      hasConflictingField(type.typeOf?.(name), field)
    )
  // A `multiValue` has `leafFits`, and a plain register, whose value is the app's own, has not.
  const mayBeMultiValue = type.leafFits !== undefined
  return mayBeMultiValue && (value as MultiValue<unknown>).conflicts !== undefined
}

const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null
