/**
 * Detects a change event that this back end's model is too old to decode. A *change event* has an
 * entry's values before and after a write. A back end decodes it to record the change in the
 * entry's history, and to call the app's hook for that collection.
 *
 * In a rolling deploy, a back end with the old model may get a change of a field that only the new
 * model has. If it decoded that change, it would find nothing changed, and the history and the hook
 * would miss it. So the callers leave such an event in its queue, to wait for a back end with the
 * new model.
 */
import { formatDot } from '../../dynamo/core/versions/dot.ts'
import { emptyRecord, type WholeRecord } from '../../dynamo/core/versions/record.ts'
import type { WriteEffect } from '../../store/api/write-effect.ts'
import { changeOf, effectOf } from '../../store/peer/collections/write-effect.ts'
import type { CheckedCollection } from '../model/checked-model.ts'
import { unknownSchemaOf } from '../model/validate.ts'
import type { Siblings } from './change-event.ts'

/**
 * True if the write needs a later model: the entry has a higher schema version than this model, or
 * the write sets a field that this model neither declares nor lists as `dropped`, or a value that
 * this model cannot read. Say that Ada's machine sets an order to `'paid'`, a status that Ben's
 * machine lacks. Hers would not have encoded that value unless its model had it.
 */
export function exceedsModel(collection: CheckedCollection, { before, after }: Siblings): boolean {
  const { options } = collection
  if (options === undefined) return false
  const written = after.find(({ dot }) =>
    before.every(old => formatDot(old.dot) !== formatDot(dot))
  )
  if (written?.value === undefined) return false
  try {
    const change = changeOf({ before: recordOf(before), after: recordOf(after), written })
    const effect = effectOf(options, change)
    // A codec decodes a whole value or none of it, whatever fields it has.
    if (options.of === undefined) return !effect.isReadable()
    if (unknownSchemaOf({ collection, written: change.written, effect }) !== undefined) return true
    // The values of an earlier version need not fit today's type.
    return effect.version() === (options.version ?? 1) && hasMisreadValue(effect)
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
  // earlier writes count too.
  const isMisread = (siblings: Siblings['before']): boolean =>
    siblings.some(written => {
      if (written.value === undefined) return false
      const effect = effectOf(
        options,
        changeOf({ before: recordOf([]), after: recordOf(siblings), written })
      )
      return !effect.isReadable() || hasMisreadValue(effect)
    })
  // The event shows the entry both before and after the change, so both must be readable.
  return isMisread(after) || isMisread(before)
}

/**
 * A *misfit* is a place where the written value does not match the model. Two kinds of misfit do
 * not count here: a field that the model does not know at all, and a fault that is only in the
 * CRDT's metadata, and not in the value itself.
 */
const hasMisreadValue = (effect: WriteEffect): boolean =>
  effect.misfits().some(({ isUnknown, isMetadata }) => !isUnknown && !isMetadata)

/** Wraps an event's siblings as a stored record, which is what the validation functions take. */
function recordOf(siblings: Siblings['before']): WholeRecord {
  return { ...emptyRecord, siblings: siblings.map(sibling => ({ ...sibling, superseded: [] })) }
}
