/**
 * Detects a change event that this back end's model is too old to decode. In a rolling deploy, an
 * old machine may meet a change of a field that only the new model has. If it decoded that change,
 * it would find nothing changed, and the history and the hook would miss it.
 */
import { formatDot } from '../../dynamo/core/versions/dot.ts'
import { emptyRecord, type WholeRecord } from '../../dynamo/core/versions/record.ts'
import { changeOf, effectOf } from '../../store/peer/collections/write-effect.ts'
import type { CheckedCollection } from '../model/checked-model.ts'
import { unknownSchemaOf } from '../model/validate.ts'
import type { Siblings } from './change-event.ts'

/** True if the change sets a field or a version that this model neither has nor has dropped. */
export function exceedsModel(collection: CheckedCollection, { before, after }: Siblings): boolean {
  const { options } = collection
  // A codec decodes a whole value, whatever fields it has.
  if (options?.of === undefined) return false
  const written = after.find(({ dot }) =>
    before.every(old => formatDot(old.dot) !== formatDot(dot))
  )
  if (written === undefined) return false
  try {
    const change = changeOf({ before: recordOf(before), after: recordOf(after), written })
    const effect = effectOf(options, change)
    return unknownSchemaOf({ collection, written: change.written, effect }) !== undefined
  } catch {
    // The value is malformed, and waiting for a deploy would not repair it. The error is not passed
    // on, because this also runs while a server coordinates a write, which must not throw.
    return false
  }
}

/** True if the entry has a value that this model cannot read, such as a new status of an order. */
export function hasUnknownValue(
  { options }: CheckedCollection,
  { before, after }: Siblings
): boolean {
  if (options === undefined) return false
  // Each concurrent value is validated as if it were the entry's first write, so that fields from
  // earlier writes count too. A *misfit* is a place where the value does not match the model.
  // Fields that the model does not know at all are left to `exceedsModel`.
  const isMisread = (siblings: Siblings['before']): boolean =>
    siblings.some(written => {
      if (written.value === undefined) return false
      const effect = effectOf(
        options,
        changeOf({ before: recordOf([]), after: recordOf(siblings), written })
      )
      return (
        !effect.isReadable() ||
        effect.misfits().some(({ isUnknown, isMetadata }) => !isUnknown && !isMetadata)
      )
    })
  // The event shows the entry both before and after the change, so both must be readable.
  return isMisread(after) || isMisread(before)
}

/** Wraps an event's siblings as a stored record, which is what the validation functions take. */
function recordOf(siblings: Siblings['before']): WholeRecord {
  return { ...emptyRecord, siblings: siblings.map(sibling => ({ ...sibling, superseded: [] })) }
}
