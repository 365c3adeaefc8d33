/**
 * The routes of collections, which deal in plain JSON. Siblings are merged, so a client needs no context.
 *
 * A collection with a codec also takes one, to replace only what was read. A data type has no use for it, and refuses it.
 */
import { StoreError } from '../../core/errors.ts'
import type { Collection, Entries } from '../../store/api/collections.ts'
import type { PutResult } from '../../store/api/requests.ts'
import { keyBytes, partBytes } from '../../store/input/key-input.ts'
import { jsonOf } from './body.ts'
import { contextOf, type Call } from './call.ts'
import { eventsReply } from './events.ts'
import { Refusal } from './failures.ts'
import { notFound, notFoundReply, plainWrite } from './keys.ts'
import { mustGrantKey, mustGrantList } from './login.ts'
import { patched } from './merge-patch.ts'
import { pageReply } from './pages.ts'
import { contextReply, jsonReply, type Reply } from './replies.ts'
import { untyped } from './untyped.ts'

interface Opened {
  readonly collection: Collection<unknown>
  readonly kind: 'data type' | 'codec' | 'untyped'
}

interface OpenedEntry extends Opened {
  readonly id: string
  readonly key: Uint8Array
}

export async function getEntry(call: Call): Promise<Reply> {
  const { collection, kind, id, key } = entryOf(call)
  mustGrantKey(call.login, key, 'read')
  const { value, error, context, from } = await collection.get(id, { ...call.target.options, signal: call.request.signal })
  if (value === undefined && kind === 'codec') return notFoundReply(call, context)
  if (value === undefined) throw notFound()
  const entry = { id, value, from, unreadable: error && plainError(error) }
  // A context would let a write replace the sibling that could not be read.
  return kind === 'codec' && error === undefined ? contextReply(entry, context) : jsonReply(entry)
}

export async function putEntry(call: Call): Promise<Reply> {
  const { collection, kind, id, key, context } = writableOf(call, true)
  if (context === undefined) mustGrantKey(call.login, key, 'read')
  const value = jsonOf(await call.body())
  const { options } = call.target
  const put = (): Promise<PutResult> => {
    if (kind === 'data type') return collection.put(id, value, options)
    if (context !== undefined) return collection.put(id, context, value, options)
    return collection.update(id, () => value, { expiresAt: Infinity, ...options })
  }
  return writeReply(kind, await call.adding(key, put))
}

export async function patchEntry(call: Call): Promise<Reply> {
  const { collection, kind, id, key } = writableOf(call, false)
  mustGrantKey(call.login, key, 'read')
  const patch = jsonOf(await call.body())
  const result = await collection.update(id, value => (value === undefined ? undefined : patched(value, patch)), call.target.options)
  if (result === undefined) throw notFound()
  return writeReply(kind, result)
}

export async function deleteEntry(call: Call): Promise<Reply> {
  const { collection, kind, id, key, context } = writableOf(call, true)
  mustGrantKey(call.login, key, 'read')
  const { options } = call.target
  const { existed, durable } = await (kind === 'data type'
    ? collection.delete(id, options)
    : collection.delete(id, context, { ...options, force: context === undefined }))
  return jsonReply({ existed, durable })
}

export function getEntries(call: Call): Promise<Reply> {
  const { collection } = opened(call)
  mustGrantList(call.login, partBytes(collection.list))
  return pageReply(call, async options => {
    const page = await collection.entries(options)
    return { ...page, unreadable: page.unreadable.map(plainFault) }
  })
}

export function followEntries(call: Call): Reply {
  const { collection } = opened(call)
  return eventsReply(call, {
    list: partBytes(collection.list),
    follow: options => collection.changes(options),
    plain: page => ({
      ...page,
      changes: page.changes.map(({ id, value }) => ({ id, value, deleted: value === undefined })),
      unreadable: page.unreadable.map(plainFault)
    })
  })
}

function opened({ peer, settings, target }: Call): Opened {
  const name = target.text('collection')
  const options = settings.collections.get(name)
  const collection = target.groups().reduce((outer, group) => outer.in(group), peer.collection(name, options ?? untyped))
  return { collection, kind: options === undefined ? 'untyped' : options.of === undefined ? 'codec' : 'data type' }
}

function entryOf(call: Call): OpenedEntry {
  const { collection, kind } = opened(call)
  const id = call.target.text('id')
  return { collection, kind, id, key: keyBytes([collection.list, id]) }
}

function writableOf(call: Call, takesContext: boolean): OpenedEntry & { readonly context: string | undefined } {
  const [entry, context] = [entryOf(call), contextOf(call)]
  mustGrantKey(call.login, entry.key, 'write')
  if (entry.kind === 'untyped') {
    const message = 'The server does not know the type of this collection, so it can only be read. Name it in the option collections.'
    throw new Refusal(405, 'ERR_USAGE', `${message} For dynamesh start, that is --http-collections.`, { allow: 'GET, HEAD, OPTIONS' })
  }
  if (context !== undefined && !(takesContext && entry.kind === 'codec'))
    throw new StoreError('ERR_OPTIONS', 'This write takes no Dynamesh-Context: it is made to the entry as it is now.')
  return { ...entry, context }
}

function writeReply(kind: Opened['kind'], result: PutResult): Reply {
  return kind === 'codec' ? contextReply(plainWrite(result), result.context) : jsonReply(plainWrite(result))
}

function plainFault({ id, error }: Entries<unknown>['unreadable'][number]): object {
  return { id, ...plainError(error) }
}

function plainError({ code, message }: StoreError): object {
  return { code, message }
}
