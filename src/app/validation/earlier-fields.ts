/**
 * Stores the names of all fields that an app's models have ever had. A server needs them when a
 * write has a field that its own model lacks. That field may come from a newer model, which has not
 * reached this server yet. The server then *defers* the write: the device retries until that model
 * is deployed. But the field may also have been dropped. Say that Ben edits `colour` offline, and
 * that evening a deploy drops that field. His write must not wait for a model that will never come.
 *
 * After a rollback to an older model, the fields of the newer model look dropped too, unless that
 * model has a higher `revision`. A write to such a field is stored, and its value takes effect when
 * the newer model is deployed again. Ben could use that to set a field that his role may not set.
 * So each field is stored with the roles that may not set or edit it, and those limits still apply
 * after the field is dropped.
 */
import { isStoreError } from '../../dynamo/core/errors.ts'
import type { DataType } from '../../store/api/data-types.ts'
import type { Peer } from '../../store/api/peer.ts'
import { set } from '../../store/crdt/data-types.ts'
import { blankLeavesOf } from '../../store/peer/collections/write-effect.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { pause } from '../../store/support/pause.ts'
import { reservedKeys } from '../keys/reserved-keys.ts'
import type { CheckedCollection, CheckedModel, EarlierField } from '../model/checked-model.ts'
import { defaultsOf, hasField } from '../model/limits.ts'
import type { Worker } from '../runtime/durable-queue.ts'
import { jitteredBackoffMs } from '../../dynamo/core/backoff.ts'

/** The fields that each collection had, and has no longer. */
export type EarlierFields = Map<string, readonly EarlierField[]>

/**
 * One element of the stored set of fields, which has it as JSON. `revision` is that of the first
 * model that had the field. It is a number that the app raises when it changes its model.
 */
type Remembered = readonly [revision: number, field: EarlierField]

const backoff = { firstMs: 500, longestMs: 30_000 }

/**
 * Fills `earlier`, and stores the fields of this model. Until then a write with a dropped field is
 * deferred. It runs until it has succeeded or the signal aborts, and never rejects.
 */
export async function rememberFields(
  peer: Peer,
  model: CheckedModel,
  earlier: EarlierFields,
  { signal, onError }: Worker
): Promise<void> {
  for (let failures = 1; !signal.aborted; failures++) {
    try {
      return await rememberOnce(peer, model, earlier, signal)
    } catch (error) {
      // A `StoreError` is only retried, and not reported. A back end may simply have started before
      // its servers, and a server whose storage is full is reported by other code.
      if (!isStoreError(error)) onError(error)
    }
    await pause(realEnvironment, jitteredBackoffMs(realEnvironment, failures, backoff), signal)
  }
}

async function rememberOnce(
  peer: Peer,
  { collections, revision }: CheckedModel,
  earlier: EarlierFields,
  signal: AbortSignal
): Promise<void> {
  const memory = peer.collection(reservedKeys.modelFields, { of: set() })
  const { value: stored = [] } = await memory.get('all', { signal })
  const all = stored.map(element => JSON.parse(element) as Remembered)
  // Fields of a higher revision than this model's do not count as dropped, because their deploy may
  // still reach this server.
  const known = all.flatMap(([since, field]) => (since <= revision ? [field] : []))
  const present = [...collections.values()].flatMap(fieldsOf)
  const placeOf = ({ collection, path }: EarlierField): string => JSON.stringify([collection, path])
  const places = new Set(present.map(placeOf))
  const dropped = known.filter(field => !places.has(placeOf(field)))
  for (const name of collections.keys())
    earlier.set(
      name,
      dropped.filter(field => field.collection === name)
    )
  const texts = new Set(known.map(field => JSON.stringify(field)))
  const added = present
    .filter(field => !texts.has(JSON.stringify(field)))
    .map(field => JSON.stringify([revision, field] satisfies Remembered))
  if (added.length > 0) await memory.update('all', (old = []) => [...old, ...added], { signal })
}

/**
 * Lists all fields of a collection's type, also nested ones. For each outermost field it adds the
 * roles that may not set it in a new entry (`noAdd`) or edit it (`noEdit`), and its default value
 * (`blank`), which does not count as setting it.
 */
function fieldsOf({ name, options, encrypted, limits }: CheckedCollection): EarlierField[] {
  const closedTo = (verb: 'add' | 'edit', field: string): readonly string[] =>
    [...limits].flatMap(([role = '', { [verb]: fields }]) =>
      fields !== undefined && hasField(fields, field) ? [] : [role]
    )
  const below = (type: DataType<unknown> | undefined, path: readonly string[]): EarlierField[] => {
    if (type?.typeOf === undefined) return []
    // Two data types have inner types. A `record` has named fields, and is recognised by
    // `fallbackOf`. In a map all keys have the same type, so the empty name stands for any key.
    if (type.fallbackOf === undefined) return below(type.typeOf(''), [...path, ''])
    return Object.keys(defaultsOf(type) as object).flatMap(field => {
      const inner = type.typeOf?.(field) as DataType<unknown>
      const own = { collection: name, path: [...path, inner.storedName ?? field] }
      // The limits of a role name only the outermost fields.
      const closed = path.length === 0 &&
        limits.size > 0 && {
          noAdd: closedTo('add', field),
          noEdit: closedTo('edit', field),
          blank: blankLeavesOf(inner)
        }
      return [{ ...own, ...closed }, ...below(inner, own.path)]
    })
  }
  return encrypted ? [] : below(options?.of as DataType<unknown> | undefined, [])
}
