/**
 * Turns a verified history *record*, which is the signed account of one change of an entry
 * (`record.ts`), into a *line*, which is the public form that a page shows.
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
import type { Change, Verified } from './record.ts'
import type { RecordedList } from './recorded-list.ts'

/** `change` is the record's body with whole values in place of its splices. */
export function lineOf(list: RecordedList, { id, user }: Verified, change: Change): SignedLine {
  const { entry, type, at, fields, from, to, isAccepted } = change
  const causes = { ...(from && { from }), ...(to && { to }), ...(isAccepted && { isAccepted }) }
  const facts = {
    id,
    entry,
    type,
    user,
    at,
    fields,
    before: undefined,
    after: undefined,
    ...causes
  }
  const values = change.lacksValues === undefined ? valuesOf(list, change) : undefined
  return (
    values === undefined ? { ...facts, lacksValues: true } : { ...facts, ...values }
  ) as SignedLine
}

/**
 * True for the data type `record()`, a struct that always has all its fields. It has nothing to do
 * with a history record. The keys of a map, in contrast, come and go.
 */
export const hasFixedFields = (type: DataType<unknown>): boolean => type.fallbackOf !== undefined

/** Returns the values before and after the change, or `undefined` if a page must not get them. */
function valuesOf(
  list: RecordedList,
  { type, fields, before, after, state = '', version, to }: Change
): Partial<Difference> | undefined {
  if (type === 'deleted') {
    const value = list.valueOfState(utf8(state))
    // The record of a delete has the entry's whole CRDT state, and a restore writes all of it back.
    // So the line names the fields of that state, and not those that the signer has listed.
    return value === undefined
      ? undefined
      : { before: value, fields: differenceOf({ before: value }).fields }
  }
  // An empty `fields` means that the value has no fields, as a text or a number has none. If
  // `before` and `after` are objects all the same, the record is forged: its line would show no
  // changed field, but restoring it would overwrite every field.
  if (type === 'edited' && fields.length === 0 && fieldsOf(before) && fieldsOf(after))
    return undefined
  // If an older version of the app has made the record, the option `upgrade` may have changed what
  // its fields mean. The values cannot be converted, because `upgrade` needs a whole value, and an
  // edit's record has only the changed fields.
  if (version < list.version && list.options.upgrade !== undefined) return undefined
  try {
    const fit = (value: unknown): unknown => fitted(list.type, fields, value)
    if (to !== undefined) return { before: fit(before) }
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
    // The type `register()` stores an object in one piece, and can only check a whole value. So the
    // type's default value supplies the fields that have not changed.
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
