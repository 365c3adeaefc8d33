/**
 * Turns a verified history record into a *line*, which is the public form that a page shows.
 *
 * A signature proves who wrote a record, and not that its values fit the collection's data type.
 * Ben can sign a record whose `title` is an object, and Ada's page, which expects a text, would
 * crash on it. So the values are checked here. If they do not fit, the line still says who changed
 * what, and has `lacksValues` in their place.
 */
import type { DataType } from '../../store/api/data-types.ts'
import type { SignedLine } from '../api/history.ts'
import { emptyNode } from '../../store/crdt/dot-store.ts'
import { asStored } from '../../store/peer/collections/formats.ts'
import { differenceOf, fieldsOf, type Difference } from '../../store/support/difference.ts'
import { utf8 } from '../../store/support/text.ts'
import type { RecordBody } from './record.ts'
import type { RecordedList } from './recorded-list.ts'

export function lineOf(list: RecordedList, id: string, body: RecordBody): SignedLine {
  const { entry, type, user, at, fields } = body
  const facts = { id, entry, type, user, at, fields, before: undefined, after: undefined }
  const values = body.lacksValues === undefined ? valuesOf(list, body) : undefined
  return (
    values === undefined ? { ...facts, lacksValues: true } : { ...facts, ...values }
  ) as SignedLine
}

/** True for a `record()` type, which always has all its fields. A map's keys come and go. */
export const hasFixedFields = (type: DataType<unknown>): boolean => type.fallbackOf !== undefined

/** Returns the values before and after the change, or `undefined` if a page must not get them. */
function valuesOf(
  list: RecordedList,
  { type, fields, before, after, state = '', version }: RecordBody
): Partial<Difference> | undefined {
  if (type === 'deleted') {
    const value = list.valueOfState(utf8(state))
    // A restore writes the whole state, so the line names its fields, whatever the record claims.
    return value === undefined
      ? undefined
      : { before: value, fields: differenceOf({ before: value }).fields }
  }
  // An empty `fields` stands for a value without fields. With two objects it is a lie: the line
  // would announce no change, and its restore would overwrite every field.
  if (type === 'edited' && fields.length === 0 && fieldsOf(before) && fieldsOf(after))
    return undefined
  // The record is of an older version of the app. An edit's record has only the changed fields, but
  // the option `upgrade` needs a whole value, and may have changed what a field means.
  if (version < list.version && list.options.upgrade !== undefined) return undefined
  try {
    const fit = (value: unknown): unknown => fitted(list.type, fields, value)
    return { after: fit(after), ...(type === 'edited' && { before: fit(before) }) }
  } catch {
    return undefined
  }
}

/**
 * Returns the changed `fields` of a value as the data type would store them. It leaves out fields
 * that the type does not have, and throws for a value that does not fit.
 */
function fitted(type: DataType<unknown>, fields: readonly string[], value: unknown): unknown {
  if (fields.length === 0) return asStored(type, value)
  const given = fieldsOf(value)
  if (given === undefined) throw new TypeError('the value has no fields')
  const named = new Set(fields)
  const isStoredWhole = type.typeOf === undefined
  if (isStoredWhole) {
    // A register can only be checked as a whole, so its default supplies the unchanged fields.
    asStored(type, Object.fromEntries([...(fieldsOf(type.read(emptyNode)) ?? []), ...given]))
    return Object.fromEntries([...given].filter(([field]) => named.has(field)))
  }
  return Object.fromEntries(
    fields.flatMap(field => {
      const fieldType = type.typeOf?.(field)
      // A map's key can be absent on one side of a change.
      const isAbsent = fieldType === undefined || (!hasFixedFields(type) && !given.has(field))
      return isAbsent ? [] : [[field, asStored(fieldType, given.get(field))]]
    })
  )
}
