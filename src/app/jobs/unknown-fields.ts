/**
 * In a rolling deploy, an old machine may meet a change of a field that only the new model has. If
 * it decoded that change, it would find nothing changed, and the history and the hook would miss
 * it.
 */
import { effectOf, infoOf } from '../../store/peer/collections/write-effect.ts'
import type { CheckedCollection } from '../model/checked-model.ts'
import { unknownSchemaOf } from '../model/validate.ts'
import type { Siblings } from './change-event.ts'

/** True if the change sets a field or a version that this model neither has nor has dropped. */
export function exceedsModel(collection: CheckedCollection, siblings: Siblings): boolean {
  const { options } = collection
  // A codec decodes a whole value, whatever fields it has.
  if (options?.of === undefined) return false
  const before = siblings.before.map(infoOf)
  const after = siblings.after.map(infoOf)
  const written = after.find(({ dot }) => before.every(old => old.dot !== dot))
  if (written === undefined) return false
  try {
    const effect = effectOf(options, { before, after, written })
    return unknownSchemaOf({ collection, written, effect }) !== undefined
  } catch {
    // A deploy does not repair a malformed value, and a coordinator's step must not throw.
    return false
  }
}
