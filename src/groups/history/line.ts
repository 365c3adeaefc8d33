/**
 * Turns a verified record into the line that a page shows. A signature proves who wrote a record, and
 * not that its values fit the collection's type. So a page gets only values that fit.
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
  // A record that names no field of two objects would let a restore write all of them unannounced.
  if (type === 'edited' && fields.length === 0 && fieldsOf(before) && fieldsOf(after))
    return undefined
  // An upgrade needs a whole value, and may have changed the meaning of a field.
  if (version < list.version && list.options.upgrade !== undefined) return undefined
  try {
    const fit = (value: unknown): unknown => fitted(list.type, fields, value)
    return { after: fit(after), ...(type === 'edited' && { before: fit(before) }) }
  } catch {
    return undefined
  }
}

/** Leaves out the fields that the type does not have, and throws for a value that does not fit. */
function fitted(type: DataType<unknown>, fields: readonly string[], value: unknown): unknown {
  if (fields.length === 0) return asStored(type, value)
  const given = fieldsOf(value)
  if (given === undefined) throw new TypeError('the value has no fields')
  const named = new Set(fields)
  const isRecord = type.fallbackOf !== undefined
  if (type.typeOf === undefined) {
    // A register is checked as a whole, so its fallback supplies the fields that have not changed.
    asStored(type, Object.fromEntries([...(fieldsOf(type.read(emptyNode)) ?? []), ...given]))
    return Object.fromEntries([...given].filter(([field]) => named.has(field)))
  }
  return Object.fromEntries(
    fields.flatMap(field => {
      const fieldType = type.typeOf?.(field)
      // A map's key can be absent on one side of a change.
      const isAbsent = fieldType === undefined || (!isRecord && !given.has(field))
      return isAbsent ? [] : [[field, asStored(fieldType, given.get(field))]]
    })
  )
}
