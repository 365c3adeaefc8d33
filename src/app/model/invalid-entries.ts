/**
 * Warns the operator when a user edits an entry that already breaks its schema. Unless the
 * collection has `strictSchema`, the server accepts an edit that leaves an old fault as it is. But
 * a schema may check a rule across several fields, such as "the start is before the end", only when
 * each field is valid. So an entry with an old fault may break such a rule unnoticed.
 */
import { partsOf } from '../../dynamo/core/ring/two-part-key.ts'
import { textOf } from '../../store/support/text.ts'
import type { CheckedCollection } from './checked-model.ts'

const warnEveryMs = 3_600_000
const warnedAtMs = new WeakMap<CheckedCollection, number>()

/**
 * Warns at most once an hour for each collection. The warning leaves out the schema's message,
 * which may quote a user's data.
 */
export function warnOfInvalidEntry(collection: CheckedCollection, key: Uint8Array): void {
  if (performance.now() - (warnedAtMs.get(collection) ?? -Infinity) < warnEveryMs) return
  warnedAtMs.set(collection, performance.now())
  const entry = JSON.stringify(partsOf(key)?.map(part => textOf(part)))
  // oxlint-disable-next-line no-console -- Nothing has failed, so this is not for `onError`.
  console.warn(
    `dynamesh: the entry ${entry} is being edited, and breaks its schema already. Rules across its ` +
      `fields may not hold. Fix such entries, or give the collection ${collection.name} ` +
      'strictSchema: true.'
  )
}
