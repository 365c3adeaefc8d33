/**
 * The HTTP routes of keys and lists, which deal in bytes. As in Riak, a read gives a context in a
 * header and a write takes it back, and concurrent values are answered with 300. As in Garage's
 * K2V, a client that accepts JSON always gets the list of siblings.
 *
 * The answer for a list reports the items that it cannot show, such as one that is too large, in a
 * field `unreadable`. `omitsEmpty` leaves that field out if there are none.
 */
import { toBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { PutResult } from '../../store/api/requests.ts'
import { keyBytes, partBytes } from '../../store/support/key-input.ts'
import { contextOf, type Call } from './call.ts'
import { checkOf } from './checked-writes.ts'
import { eventsReply } from './events.ts'
import { itemRow, siblingsJson } from './items.ts'
import { mustGrantKey, mustGrantList } from './login.ts'
import { pageReply } from './pages.ts'
import { contextReply, type Reply } from './replies.ts'

export async function getKey(call: Call): Promise<Reply> {
  const { peer, request, target } = call
  const key = keyOf(call)
  mustGrantKey(call.login, key, 'read')
  const { values, siblings, context, from } = await peer.get(key, {
    ...target.options,
    signal: request.signal
  })
  if (values.length === 0) return notFoundReply(call, context)
  const jsonQuality = qualityOf(request, 'application/json')
  const wantsJson = jsonQuality > 0 && jsonQuality >= qualityOf(request, 'application/octet-stream')
  if (wantsJson || values.length > 1)
    return contextReply({ siblings: siblingsJson(siblings), from }, context, wantsJson ? 200 : 300)
  const headers = {
    'content-type': 'application/octet-stream',
    'content-disposition': 'attachment',
    'dynamesh-context': toBase64Url(context),
    'dynamesh-from': from
  }
  return { status: 200, headers, body: values[0] }
}

export async function putKey(call: Call): Promise<Reply> {
  const key = keyOf(call)
  mustGrantKey(call.login, key, 'write')
  const value = await call.body()
  // An app with a model validates the write, and `check` throws if the model refuses it.
  const check = await checkOf(call, key)
  check?.({ value, expiresAt: call.target.options.expiresAt })
  // `adding` refuses a new item if its list is full. A write gets no abort signal: if its client
  // leaves, it is better finished than left in doubt.
  const result = await call.adding(key, () =>
    call.peer.put(key, contextOf(call), value, call.target.options)
  )
  return contextReply(plainWrite(result), result.context)
}

export async function deleteKey(call: Call): Promise<Reply> {
  const key = keyOf(call)
  // A delete needs the right to read too. Its answer tells whether the key had a value.
  mustGrantKey(call.login, key, 'write', 'read')
  const check = await checkOf(call, key)
  // The app's model validates a delete as a write without a value.
  check?.({})
  const { existed, durable, context } = await call.peer.delete(
    key,
    contextOf(call),
    call.target.options
  )
  return contextReply({ existed, durable }, context)
}

export function getList(call: Call): Promise<Reply> {
  const list = partBytes(call.target.name('list'))
  mustGrantList(call.login, list)
  return pageReply(call, { list, rowOf: item => itemRow(call, item), omitsEmpty: true })
}

export function followList(call: Call): Reply {
  const list = partBytes(call.target.name('list'))
  // `eventsReply` checks the login's grant, at the start and again while the stream lasts. The last
  // argument of `itemRow` marks an item without values as deleted.
  return eventsReply(call, {
    list,
    rowOf: item => itemRow(call, item, item.values.length === 0),
    omitsEmpty: true
  })
}

/**
 * The 404 for a key without a value. It has a context too, so that the client's next write
 * supersedes the key's tombstone, if there is one.
 */
export function notFoundReply({ failure }: Call, context: Uint8Array): Reply {
  const { status, error } = failure(notFound())
  return contextReply({ error }, context, status)
}

export function notFound(): StoreError {
  return new StoreError('ERR_NOT_FOUND', 'There is no value under this name.')
}

export function plainWrite({ durable, siblings, requestId }: PutResult): object {
  return { durable, siblings, requestId }
}

function keyOf({ target }: Call): Uint8Array {
  return keyBytes(target.name('key') ?? [target.name('list'), target.name('item')])
}

/**
 * How much the `Accept` header likes a media type, from 0 to 1. It is 0 unless the type is named.
 */
function qualityOf({ headers }: Call['request'], type: string): number {
  const ranges = (headers.get('accept') ?? '').toLowerCase().split(',')
  const range = ranges.find(each => each.split(';')[0]?.trim() === type)
  return range === undefined ? 0 : Number(/;\s*q=([\d.]+)/.exec(range)?.[1] ?? 1)
}
