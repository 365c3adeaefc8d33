/**
 * The call by which an app ends conflicts. It is an `update` that also names the conflicts that its
 * caller has seen, and `crdt/conflicts.ts` ends those. It is a function and not a method, so that it
 * works on whatever has a collection's `update`, and a page that resolves nothing does not load it.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Collection } from '../../api/collections.ts'
import type { Conflict, Resolution } from '../../api/conflicts.ts'
import type { PutResult, UpdateOptions } from '../../api/requests.ts'
import { isSameJson } from '../../crdt/dot-store.ts'
import { resolutionOption } from '../../support/resolution-option.ts'
import { kindOf } from '../../support/text.ts'
import { valueAt, withValueAt } from '../../support/value-path.ts'

export interface ResolveOptions<Field> extends UpdateOptions {
  /**
   * The value that the field gets, such as that of one of the conflicts.
   * @default the value that it shows
   */
  readonly value?: Field
}

/**
 * Ends the conflicts that a read of the entry has reported. With `value`, their field gets that
 * value. Without it they are dismissed, and may be of several fields. A value that has arrived
 * since that read stays as a conflict. The call is an `update`, and works offline like one.
 *
 * It writes nothing and answers `undefined` if the entry or the field's key has been deleted. It
 * fails with `ERR_OPTIONS` if `value` is given for conflicts of several fields, or of none.
 *
 * @example await resolveConflicts(items, 'milk', (await items.get('milk')).conflicts?.title, { value: 'Oat milk' })
 */
export async function resolveConflicts<Value, Field>(
  collection: Pick<Collection<Value>, 'update' | 'type'>,
  id: string,
  conflicts: Conflict<Field> | readonly Conflict<Field>[] | undefined,
  options: ResolveOptions<NoInfer<Field>> = {}
): Promise<PutResult | undefined> {
  const { value, ...request } = { ...options }
  const seen: readonly Conflict[] = conflicts === undefined ? [] : [conflicts].flat()
  const [first] = seen
  if (Reflect.get(Object(collection), 'type') === undefined)
    throw optionsError(
      'needs a collection with a data type. A codec resolves conflicts by its merge'
    )
  if (!seen.every(isConflict))
    throw optionsError('needs conflicts as a read has given them, such as entry.conflicts.title')
  const isOneField = first !== undefined && seen.every(({ path }) => isSameJson(path, first.path))
  if (value !== undefined && !isOneField)
    throw optionsError('can give a value only to the conflicts of exactly one field')
  if (first === undefined) return undefined
  const choice = value === undefined ? undefined : { value }
  const change = (entry: Value | undefined): Value | undefined => {
    if (choice === undefined) return entry
    return entry === undefined || valueAt(entry, first.path) === undefined
      ? undefined
      : withValueAt(entry, first.path, choice.value)
  }
  const resolution: Resolution = { conflicts: seen, choice }
  return collection.update(id, change, { ...request, ...{ [resolutionOption]: resolution } })
}

function isConflict(given: unknown): boolean {
  const { path, shown } = Object(given) as Partial<Conflict>
  const isWritten = (each: unknown): boolean =>
    kindOf(each) === 'an object' && Number.isFinite(Reflect.get(each as object, 'wallTimeMs'))
  return (
    Array.isArray(path) &&
    path.every(name => typeof name === 'string') &&
    isWritten(given) &&
    isWritten(shown)
  )
}

function optionsError(problem: string): StoreError {
  return new StoreError('ERR_OPTIONS', `resolveConflicts ${problem}. Nothing was written.`)
}
