/**
 * React's hook for a screen on which a user decides conflicts. It turns the entries of
 * `useConflicts` into one question for each field, with the calls that answer it.
 */
import { useMemo, useState } from 'react'
import { contestedFields, type ContestedField } from '../../indexes/search/contested-fields.ts'
import type { SearchOptions } from '../../indexes/search/types.ts'
import type { IndexableCollection } from '../../indexes/types.ts'
import type { DataTypeCollection, Entry, Known } from '../../store/api/collections.ts'
import type { ConcurrentValue } from '../../store/api/data-types.ts'
import { resolveConflicts } from '../../store/peer/collections/resolve.ts'
import { isSameValue } from '../../store/support/same-value.ts'
import { valueAt, withValueAt } from '../../store/support/value-path.ts'
import { useConflicts } from './use-index.ts'

/** What a review needs of a collection with a data type. */
export type ReviewedCollection<Value> = IndexableCollection<Value> &
  Pick<DataTypeCollection<Value>, 'type' | 'update'>

/** One of the values of a field, with its `writer` and its `wallTimeMs` if those are known. */
export interface OfferedValue extends ConcurrentValue<unknown> {
  /** True for the value that the entry shows. */
  readonly isShown: boolean
  /** Gives the field this value, and ends the conflict. It never rejects: see `failure`. */
  readonly choose: () => Promise<void>
}

/** A field that has several values. */
export interface FieldInConflict<Value> {
  /** Tells the fields of a review apart, as React's `key` must. */
  readonly key: string
  /** Its entry, with `id` and `value`. */
  readonly entry: Entry<Value>
  /** Its name in `conflicts`, such as `'title'`. It is empty if the entry is a single value. */
  readonly field: string
  /** The names that lead to the field. */
  readonly path: readonly string[]
  /** The shown value comes first. */
  readonly values: readonly OfferedValue[]
  /** Keeps the shown value, and ends the conflict. It never rejects: see `failure`. */
  readonly dismiss: () => Promise<void>
}

/** The value of `useConflictReview`. */
export interface ConflictReviewState<Value> extends Known {
  /** The fields of the first entries that have conflicts, in the order of their ids. */
  readonly fields: readonly FieldInConflict<Value>[]
  /** How many entries have conflicts, also beyond the `limit`. */
  readonly count: number
  /** Why the last choice was not written. The next choice clears it. */
  readonly failure: Error | undefined
}

/** Options of `useConflictReview`. */
export interface ConflictReviewOptions extends Pick<SearchOptions<unknown>, 'version'> {
  /** How many entries are offered at a time. @default 20 */
  readonly limit?: number | undefined
}

/**
 * The fields of a collection that have several values, each with the calls that decide it. That
 * includes fields of `multiValue`. A choice discards only values that the screen has shown. If a
 * further value arrives meanwhile, the field stays in conflict.
 *
 * @example const { fields, count, failure } = useConflictReview(items)
 */
export function useConflictReview<Value>(
  collection: ReviewedCollection<Value> | undefined,
  { limit = 20, version }: ConflictReviewOptions = {}
): ConflictReviewState<Value> {
  const { entries, count, isKnown, error } = useConflicts(collection, { limit, version })
  const [failed, setFailed] = useState<{ list: string; failure: Error }>()
  const found = useMemo(
    () =>
      entries
        .map(entry => ({
          entry,
          contested: contestedFields(collection?.type, entry.value, entry.conflicts)
        }))
        .filter(({ contested }) => contested.length > 0),
    [entries]
  )
  const fields = found.flatMap(({ entry, contested }) =>
    contested.map((field): FieldInConflict<Value> => {
      const choose = async (chosen: number): Promise<void> => {
        if (collection === undefined) return
        setFailed(undefined)
        await decide(collection, entry.id, field, chosen).catch((cause: unknown) => {
          const failure = cause instanceof Error ? cause : new Error(String(cause), { cause })
          setFailed({ list: collection.list, failure })
        })
      }
      const { path } = field
      return {
        key: JSON.stringify([entry.id, path]),
        entry,
        field: path.join('.'),
        path,
        values: field.values.map((each, at) => ({
          ...each,
          isShown: at === 0,
          choose: () => choose(at)
        })),
        dismiss: () => choose(0)
      }
    })
  )
  return {
    fields,
    // `count` comes from the index of conflicts. An entry shows the user's choice at once, but
    // leaves that index only when the choice is written. Such entries are subtracted.
    count: count - (entries.length - found.length),
    isKnown,
    error,
    failure: failed?.list === collection?.list ? failed?.failure : undefined
  }
}

/** Gives a field the one of its `values` that has the index `chosen`. */
function decide<Value>(
  collection: ReviewedCollection<Value>,
  id: string,
  { path, values, conflicts }: ContestedField,
  chosen: number
): Promise<unknown> {
  const value = values[chosen]?.value
  // An ordinary field shows one value, at index 0, and has the others as `conflicts`. Choosing the
  // shown value only ends those conflicts, and choosing another also writes that value.
  if (conflicts !== undefined)
    return resolveConflicts(collection, id, conflicts, chosen === 0 ? {} : { value })
  // This field is a `multiValue` register, and setting it replaces all its values. If a further
  // value has arrived since the user saw the question, nothing is written, and the question stays.
  return collection.update(id, entry =>
    entry !== undefined && isSameValue(valueAt(entry, [...path, 'conflicts']), values)
      ? withValueAt(entry, path, { value })
      : undefined
  )
}
