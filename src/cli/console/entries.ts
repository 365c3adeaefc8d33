/**
 * The routes for one entry in the *console*, the web page of `dynamesh browse`: open, add, edit and
 * delete. Only values that the app's model can read are ever written.
 */
import { toBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { keptExpiryMs } from '../../dynamo/core/versions/overdue.ts'
import type { GetResult } from '../../store/api/requests.ts'
import { keyBytes } from '../../store/support/key-input.ts'
import type { EntryFormat } from '../data/entries/entry-format.ts'
import { ownersAwayError } from '../data/entries/selection.ts'
import { notDurable } from '../shell/report/not-durable.ts'
import type { Changes, Opened, Written } from './questions.ts'
import { rebased } from './rebase.ts'
import { mustHaveNoSecrets } from './secrets.ts'
import { shapeOf } from './shape.ts'
import { formatOf, named, type Store } from './store.ts'
import { shown } from './values.ts'

export async function openEntry(store: Store, key: Uint8Array): Promise<Opened> {
  const { id, list = id } = named(key)
  mustHaveNoSecrets(list)
  const { siblings, context, values: stored } = await currentOf(store, key)
  if (stored.length === 0) throw goneError()
  const format = formatOf(store, key)
  const { values, isTyped, remark, conflicts } = shown(format, siblings)
  return {
    ...named(key),
    typed: isTyped ? { shape: shapeOf(format?.type), value: values[0] } : undefined,
    texts: values.map(value =>
      typeof value === 'string' ? value : JSON.stringify(value, null, 2)
    ),
    remark,
    conflicts: conflicts.map(({ path, value, writer, wallTimeMs }) => ({
      field: path.join('.'),
      text: JSON.stringify(value),
      writer,
      atMs: wallTimeMs
    })),
    isInModel: format !== undefined,
    context: toBase64Url(context),
    writes: siblings.flatMap(({ value, wallTimeMs, expiresAt }) =>
      value === undefined ? [] : { atMs: wallTimeMs, bytes: value.length, expiresAtMs: expiresAt }
    )
  }
}

export async function addEntry(
  store: Store,
  { list, id, value }: Changes['add'][0]
): Promise<Written> {
  if (id === '') throw new StoreError('ERR_USAGE', 'An entry needs an id.')
  const key = keyBytes([list, id])
  const format = typedFormatOf(store, key)
  const read = await currentOf(store, key)
  if (read.values.length > 0)
    throw new StoreError('ERR_USAGE', 'The list has an entry of this id. Choose another id.')
  return write(store, key, read, format.edit(read.siblings, format.completed(value, undefined)))
}

export async function editEntry(
  store: Store,
  key: Uint8Array,
  { before, after: submitted }: Omit<Changes['edit'][0], 'key'>
): Promise<Written> {
  const format = typedFormatOf(store, key)
  const read = await currentOf(store, key)
  if (read.values.length === 0) throw goneError()
  const { values, isTyped, remark } = shown(format, read.siblings)
  if (!isTyped) throw new StoreError('ERR_CONFLICT', `${remark ?? ''} Nothing was written.`)
  const after = format.completed(submitted, before)
  // `rebased` applies the operator's change, from `before` to `after`, to the entry as it is now,
  // which a user may have edited meanwhile. It can merge only values that fit the collection's data
  // type, so `before` and `after` are checked against that type. They need not pass the app's
  // schema, because the operator may be mending an entry that breaks it. `format.edit` checks only
  // the merged value against the schema.
  for (const value of [before, after]) format.mustFitType(value)
  const value = rebased(shapeOf(format.type), { before, after, current: values[0] })
  return write(store, key, read, format.edit(read.siblings, value))
}

/**
 * Deletes the version that the operator has seen, whose causal context is `context`. If a user has
 * edited the entry since then, it stays.
 */
export async function deleteEntry(
  store: Store,
  key: Uint8Array,
  context: Uint8Array
): Promise<Written> {
  const format = typedFormatOf(store, key)
  const { durable } = await store.access.delete(key, context, {})
  const remaining = await store.access.get(key, {}).catch(() => undefined)
  if (remaining !== undefined && shown(format, remaining.siblings).values.length > 0)
    return { remark: 'Somebody has edited the entry since you opened it, so it stays.' }
  return { remark: durable ? undefined : `Deleted, but ${notDurable}.` }
}

async function write(
  { access }: Store,
  key: Uint8Array,
  { context, siblings, values }: GetResult,
  bytes: Uint8Array | undefined
): Promise<Written> {
  if (bytes === undefined) return { remark: 'The entry has this value already.' }
  // An entry that exists keeps its expiry. `keptExpiryMs` gives 0 if it has none.
  const expiresAt = values.length > 0 ? keptExpiryMs(siblings) || undefined : undefined
  const { durable } = await access.put(key, context, bytes, { expiresAt })
  return { remark: durable ? undefined : `Saved, but ${notDurable}.` }
}

async function currentOf({ access }: Store, key: Uint8Array): Promise<GetResult> {
  const read = await access.get(key, {})
  if (read.from !== 'owners') throw ownersAwayError()
  return read
}

function typedFormatOf(store: Store, key: Uint8Array): EntryFormat {
  const format = formatOf(store, key)
  if (format !== undefined) return format
  throw new StoreError(
    'ERR_USAGE',
    'Only the collections of the model can be edited. Name it with --model FILE.'
  )
}

const goneError = (): StoreError =>
  new StoreError('ERR_NOT_FOUND', 'This entry is not there. Somebody may have deleted it just now.')
