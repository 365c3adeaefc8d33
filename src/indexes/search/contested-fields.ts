/**
 * Finds the fields of an entry that have several values, because people have written them at the
 * same time. There are two kinds, which get one shape here:
 *
 * - A plain field shows one value. The others are listed in the entry's `conflicts`, beside the
 *   value.
 * - A `multiValue` field has all its values inside its own value, under `conflicts`.
 */
import type { Conflict, Conflicts } from '../../store/api/conflicts.ts'
import type { ConcurrentValue, DataType, MultiValue } from '../../store/api/data-types.ts'
import { conflictsByField } from '../../store/api/losing-values.ts'

export interface ContestedField {
  readonly path: readonly string[]
  /** The one that the field shows comes first. */
  readonly values: readonly ConcurrentValue<unknown>[]
  /**
   * The losing values of a plain field, in the form that `resolveConflicts` takes. It is absent for
   * a `multiValue` field.
   */
  readonly conflicts?: readonly Conflict[]
}

/** `value` is the entry's value, and `byField` is the entry's `conflicts`. */
export function contestedFields(
  type: DataType<unknown> | undefined,
  value: unknown,
  byField: Conflicts | undefined
): readonly ContestedField[] {
  const plain = conflictsByField(byField).map((conflicts): ContestedField => {
    const { path, shown } = conflicts[0] as Conflict
    const others = conflicts.map(({ path: _path, shown: _shown, ...written }) => written)
    return { path, values: [shown, ...others], conflicts }
  })
  return [...plain, ...multiValuesIn(type, value, [])]
}

/** The walk follows the data type, because an app's own value may have a field `conflicts` too. */
function multiValuesIn(
  type: DataType<unknown> | undefined,
  value: unknown,
  path: readonly string[]
): readonly ContestedField[] {
  if (type === undefined || typeof value !== 'object' || value === null) return []
  if (type.typeOf !== undefined)
    return Object.entries(value).flatMap(([name, field]) =>
      multiValuesIn(type.typeOf?.(name), field, [...path, name])
    )
  // A data type without `typeOf` has no fields. Of those, only a `multiValue` is of interest, and
  // it is recognised by its method `leafFits`. A plain field lacks that method. Its value is the
  // app's own, so a property `conflicts` in it is just the app's data.
  const values = type.leafFits && (value as MultiValue<unknown>).conflicts
  return values === undefined ? [] : [{ path, values }]
}
