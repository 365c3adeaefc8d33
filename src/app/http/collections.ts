/**
 * The HTTP routes of collections, which deal in plain JSON. An entry's concurrent values
 * (*siblings*) are merged before they are shown, so a client needs no causal context. She may still
 * send back the context of her read, in a header. What that does depends on the kind of collection:
 * - In a collection with a *codec*, a write with a context replaces only the values that were read.
 * - In a collection of a *data type* (a CRDT), the context holds an *outline* of the state that was
 *   read. The write is applied as a change of that state, so that what others have written since is
 *   kept (`entry-context.ts`).
 * - An *untyped* collection is one whose options the server lacks. It can only be read.
 *
 * Three wrappers of `call` protect the server. `withReadPermit` limits concurrent reads. `decoding`
 * waits until the heap has space for a *weight*, the estimated size of the decoded values
 * (`weights.ts`). `adding` refuses a new entry in a list that has as many as the login allows.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { keptExpiryMs } from '../../dynamo/core/versions/overdue.ts'
import type {
  Collection,
  CollectionOptions,
  DataTypeCollectionOptions
} from '../../store/api/collections.ts'
import type { Conflict } from '../../store/api/conflicts.ts'
import type { PutResult, SiblingInfo } from '../../store/api/requests.ts'
import { OutlinedEntry } from '../../store/peer/collections/outlined-entry.ts'
import { resolveConflicts } from '../../store/peer/collections/resolve.ts'
import { keyBytes, partBytes } from '../../store/support/key-input.ts'
import {
  asEntryPut,
  mustNameExpiry,
  mustNameExpiryOfUndo
} from '../../store/support/named-expiry.ts'
import { kindOf } from '../../store/support/text.ts'
import { jsonOf } from './body.ts'
import { contextOf, type Call } from './call.ts'
import { checkOf, type Check } from './checked-writes.ts'
import { entryRow, plainError, shownEntry } from './entries.ts'
import { entryContextOf, knownEntryIn, requestIdOf, requestNameOf } from './entry-context.ts'
import { eventsReply } from './events.ts'
import { exactly } from './exact-codec.ts'
import { HttpError } from './failures.ts'
import { notFound, notFoundReply, plainWrite } from './keys.ts'
import { mustGrantKey, mustGrantList } from './login.ts'
import { patched } from './merge-patch.ts'
import { pageReply } from './pages.ts'
import { contextReply, headerContextReply, jsonReply, type Reply } from './replies.ts'
import { originsOf, originsOfWrite, withLongerExpiry } from './stale-expiry.ts'
import { untyped } from './untyped.ts'
import { decodableWeightOf, weightOf } from './weights.ts'
import {
  mustBeMergePatch,
  mustBePlainJson,
  mustBeWholeValue,
  mustNotBeJsonPatch
} from './write-headers.ts'

interface Opened {
  readonly collection: Collection<unknown>
  readonly kind: 'data type' | 'codec' | 'untyped'
  /** Only for a data type. */
  readonly outlined?: (id: string) => OutlinedEntry
}

interface OpenedEntry extends Opened {
  readonly id: string
  readonly key: Uint8Array
}

export async function getEntry(call: Call): Promise<Reply> {
  const { collection, kind, outlined, id, key } = entryOf(call)
  mustGrantKey(call.login, key, 'read')
  const { siblings, context, from } = await call.peer.get(key, {
    ...call.target.options,
    signal: call.request.signal
  })
  const { value, annotations, error } = shownEntry(call, collection, id, { key, siblings })
  if (value === undefined && error !== undefined) throw error
  if (value === undefined && kind === 'codec') return notFoundReply(call, context)
  if (value === undefined && outlined !== undefined)
    return notFoundReply(
      call,
      entryContextOf(key, { outline: outlined(id).outline([]), expiresAt: 0, origins: '' })
    )
  if (value === undefined) throw notFound()
  // A PUT of an entry that expires is refused unless it names an expiry (`mustKnowExpiry`), so a
  // read tells the client the present one.
  const expiresAt = keptExpiryMs(siblings) || undefined
  const entry = {
    id,
    value,
    ...annotations,
    expiresAt,
    from,
    unreadable: error && plainError(error)
  }
  // If a sibling could not be read, the answer has no context. With one, the client's next write
  // would replace a value that she has never seen.
  if (kind === 'untyped' || error !== undefined) return jsonReply(entry)
  return outlined === undefined
    ? contextReply(entry, context)
    : headerContextReply(
        entry,
        entryContextOf(key, {
          outline: outlined(id).outline(siblings),
          expiresAt,
          origins: originsOf(siblings)
        })
      )
}

export async function putEntry(call: Call): Promise<Reply> {
  const { collection, kind, outlined, id, key, context } = await writableOf(call, true)
  // Most PUTs read the stored entry, and so need the grant to read too. The exception is a PUT with
  // a context into a collection with a codec, which only replaces values.
  const readsEntry = context === undefined || kind === 'data type'
  if (readsEntry) mustGrantKey(call.login, key, 'read')
  mustBeWholeValue(call.request)
  const body = await call.body()
  const { options } = call.target
  const known = outlined && context !== undefined ? knownEntryIn(key, context) : undefined
  if (kind !== 'data type' || context !== undefined)
    await mustKnowExpiry(call, key, known?.expiresAt)
  const stored = readsEntry ? await storedSiblingsOf(call, key) : []
  const weight = weightOf(body) + decodableWeightOf(stored)
  if (outlined !== undefined && context !== undefined && known !== undefined) {
    const name = requestNameOf(context, body)
    const requestId = options.requestId ?? requestIdOf(name, options.expiresAt)
    const written = await call.decoding(weight, () =>
      call.adding(key, () =>
        withLongerExpiry(known, { ...options, requestId }, (used, onRead) =>
          outlined(id).put(known.outline, jsonOf(body), name, stored, used, onRead)
        )
      )
    )
    const expiresAt = Number.isFinite(options.expiresAt) ? options.expiresAt : undefined
    // A PUT that names an expiry gives it a new origin, which only a read shows. The write is made,
    // so a failure of that read must not fail the request.
    const origins =
      options.expiresAt === undefined
        ? known.origins
        : originsOfWrite(written, await storedSiblingsOf(call, key).catch(() => []))
    const { outline, missedMs } = written
    return contextReply(
      plainWrite(written),
      entryContextOf(key, { outline, expiresAt, origins, missedMs })
    )
  }
  // The other cases: a data type without a context, and a codec with or without one. Without a
  // context, a codec's value replaces whatever is stored now.
  const result = await call.decoding(weight, async () => {
    const value = jsonOf(body)
    return call.adding(key, (): Promise<PutResult> => {
      if (kind === 'data type') return collection.put(id, value, options)
      if (context !== undefined) return collection.put(id, context, value, options)
      return collection.update(id, () => value, { expiresAt: Infinity, ...asEntryPut(options) })
    })
  })
  return writeReply(kind, result)
}

/**
 * Throws if the entry has an expiry, and the PUT names none. A data type's plain `put` needs no
 * such call, because it reads the entry and makes this check itself. If the entry is gone,
 * `expiryWhenRead` counts, which is from the PUT's context.
 */
async function mustKnowExpiry(
  { peer, withReadPermit, target }: Call,
  key: Uint8Array,
  expiryWhenRead: number | undefined
): Promise<void> {
  const { expiresAt, timeoutMs } = target.options
  if (expiresAt !== undefined) return
  // A failed read is ignored here. The write that follows decides whether the request fails.
  const read = await withReadPermit(() => peer.get(key, { timeoutMs }).catch(() => undefined))
  mustNameExpiry(undefined, read?.siblings ?? [], { nowMs: 0 })
  if (!read?.values.length) mustNameExpiryOfUndo(undefined, expiryWhenRead)
}

export async function patchEntry(call: Call): Promise<Reply> {
  const { collection, kind, id, key } = await writableOf(call, false)
  const of = call.settings.collections.get(call.target.text('collection'))?.of
  // An encrypted collection wraps its data type, as `inner`.
  const type = of !== undefined && 'inner' in of ? of.inner : of
  mustGrantKey(call.login, key, 'read')
  mustBeMergePatch(call.request)
  const body = await call.body()
  const result = await call.decoding(
    weightOf(body) + (await storedWeightOf(call, key)),
    async () => {
      const patch = jsonOf(body)
      mustNotBeJsonPatch(call.request, patch)
      return collection.update(
        id,
        value => (value === undefined ? undefined : patched(value, patch, type)),
        call.target.options
      )
    }
  )
  if (result === undefined) throw notFound()
  return writeReply(kind, result)
}

/** Ends the conflicts that the body names, as `resolveConflicts` does. */
export async function patchConflicts(call: Call): Promise<Reply> {
  const { collection, kind, id, key } = await writableOf(call, false)
  mustGrantKey(call.login, key, 'read')
  mustBePlainJson(call.request)
  const body = await call.body()
  const result = await call.decoding(weightOf(body) + (await storedWeightOf(call, key)), () => {
    const { conflicts, value } = resolutionIn(jsonOf(body))
    return resolveConflicts(collection, id, conflicts, { ...call.target.options, value })
  })
  if (result === undefined) throw notFound()
  return writeReply(kind, result)
}

function resolutionIn(body: unknown): { conflicts: readonly Conflict[]; value: unknown } {
  const { conflicts, value, ...others } = Object(body) as Record<string, unknown>
  // Unknown fields are refused. Without a `value` the conflicts are dismissed, so a client who has
  // misspelt that name would lose the very value that she has chosen.
  const hasOthers = kindOf(body) !== 'an object' || Object.keys(others).length > 0
  if (!hasOthers && Array.isArray(conflicts) && conflicts.length > 0) return { conflicts, value }
  throw new StoreError(
    'ERR_OPTIONS',
    'The body must be {"conflicts":[…]}, with conflicts as a read has given them, and may have a "value".'
  )
}

export async function deleteEntry(call: Call): Promise<Reply> {
  const { collection, kind, outlined, id, key, context, check } = await writableOf(call, true)
  mustGrantKey(call.login, key, 'read')
  const { options } = call.target
  if (outlined !== undefined && context !== undefined) {
    const { outline } = knownEntryIn(key, context)
    const read = await call.withReadPermit(() =>
      call.peer.get(key, { timeoutMs: options.timeoutMs })
    )
    if (read.values.length > 0)
      await call.decoding(decodableWeightOf(read.siblings), async () =>
        outlined(id).mustBeUnchanged(outline, read.siblings)
      )
    check?.({ siblings: read.siblings })
    const { existed, durable } = await call.peer.delete(key, read.context, options)
    return jsonReply({ existed, durable })
  }
  const { existed, durable } = await (kind === 'data type'
    ? collection.delete(id, options)
    : collection.delete(id, context, { ...options, force: context === undefined }))
  return jsonReply({ existed, durable })
}

export function getEntries(call: Call): Promise<Reply> {
  const { collection } = openCollection(call)
  const list = partBytes(collection.list)
  mustGrantList(call.login, list)
  return pageReply(call, { list, rowOf: item => entryRow(call, collection, item, false) })
}

export function followEntries(call: Call): Reply {
  const { collection } = openCollection(call)
  return eventsReply(call, {
    list: partBytes(collection.list),
    rowOf: item => entryRow(call, collection, item, true)
  })
}

/**
 * Estimates the heap that an update needs to decode the stored entry. Throws if that is too much.
 */
async function storedWeightOf(call: Call, key: Uint8Array): Promise<number> {
  return decodableWeightOf(await storedSiblingsOf(call, key))
}

function storedSiblingsOf(
  { peer, withReadPermit, target }: Call,
  key: Uint8Array
): Promise<readonly SiblingInfo[]> {
  return withReadPermit(async () => {
    // A failed read is ignored here. The write that follows decides whether the request fails.
    const read = await peer.get(key, { timeoutMs: target.options.timeoutMs }).catch(() => undefined)
    return read?.siblings ?? []
  })
}

function openCollection({ peer, request, settings, target }: Call, check?: Check): Opened {
  const name = target.text('collection')
  const options = settings.collections.get(name)
  // Another program may have stored a number that JavaScript would round. `exactly` refuses to
  // decode such a value, so that no read shows the rounded number, and no PATCH writes it back. A
  // PUT keeps nothing of the stored value, and needs no such guard.
  const isExact = options !== undefined && request.method !== 'PUT'
  const used = isExact ? exactly(options) : (options ?? untyped)
  const open = <Value>(given: CollectionOptions<Value>): Collection<Value> =>
    target.scopes().reduce((outer, scope) => outer.in(scope), peer.collection(name, given))
  const checked = check ? { ...used, check } : used
  const collection = open(checked)
  if (options === undefined) return { collection, kind: 'untyped' }
  if (checked.of === undefined) return { collection, kind: 'codec' }
  const typed = checked as DataTypeCollectionOptions<unknown>
  return { collection, kind: 'data type', outlined: id => new OutlinedEntry(typed, open, id) }
}

function entryOf(call: Call): OpenedEntry {
  const opened = openCollection(call)
  const id = call.target.text('id')
  return { ...opened, id, key: keyBytes([opened.collection.list, id]) }
}

/**
 * Opens an entry for a write. It checks the grant, and that the collection's type is known.
 * `takesContext` is true for PUT and DELETE. A PATCH changes the entry as it is now, and is refused
 * if it has a context.
 */
async function writableOf(
  call: Call,
  takesContext: boolean
): Promise<
  OpenedEntry & { readonly context: string | undefined; readonly check: Check | undefined }
> {
  const entry = entryOf(call)
  const context = contextOf(call)
  mustGrantKey(call.login, entry.key, 'write')
  if (entry.kind === 'untyped') {
    const message =
      'The server does not know the type of this collection, so it can only be read. ' +
      'Name it in the option collections.'
    throw new HttpError(
      405,
      'ERR_USAGE',
      `${message} For dynamesh start, that is --http-collections.`,
      { allow: 'GET, HEAD, OPTIONS' }
    )
  }
  if (context !== undefined && !takesContext)
    throw new StoreError(
      'ERR_OPTIONS',
      'This write takes no Dynamesh-Context: it is made to the entry as it is now.'
    )
  const check = await checkOf(call, entry.key)
  return { ...entry, ...(check && openCollection(call, check)), context, check }
}

function writeReply(kind: Opened['kind'], result: PutResult): Reply {
  return kind === 'codec'
    ? contextReply(plainWrite(result), result.context)
    : jsonReply(plainWrite(result))
}
