/**
 * Checks and copies the arguments of calls, beside the keys in `key-input.ts` and the options of
 * requests in `options.ts`.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import { clientTicketMsMax, timeoutMsMax } from '../../../dynamo/core/limits.ts'
import type { ImportOptions, StopOptions } from '../../api/device.ts'
import { kindOf } from '../../support/text.ts'
import { keyBytes, partBytes, type contextInput } from '../../support/key-input.ts'
import { OptionReader } from '../../support/option-reader.ts'
import { checkRange, type CheckedRange, type CheckedRequestOptions } from './options.ts'
import type { KeyPart } from '../../api/keys.ts'

/** A context as the caller has passed it, not yet decoded or authenticated. */
export type ContextToken = ReturnType<typeof contextInput>

interface Abortable {
  readonly signal: AbortSignal | undefined
}

/**
 * Returns a request's signal, and how long the request may wait before it begins, for example for
 * the lock of its key. That wait has a limit only if the caller has passed `timeoutMs` herself.
 * `named` lists the options that she has passed.
 */
export function waitOf({
  signal,
  named,
  timeoutMs
}: CheckedRequestOptions): Abortable & { readonly timeoutMs: number | undefined } {
  return { signal, timeoutMs: named.includes('timeoutMs') ? timeoutMs : undefined }
}

/** Returns the signal among the options of `call`, which takes no other option. */
export function checkSignal(call: string, options: unknown): AbortSignal | undefined {
  const reader = new OptionReader(`${call} options`, options, ['signal'])
  const signal = reader.signal('signal')
  reader.finish()
  return signal
}

export interface CheckedListing {
  readonly prefix: Uint8Array
  readonly after: Uint8Array | undefined
  readonly limit: number | undefined
}

export function checkListing(options: unknown): CheckedListing {
  const reader = new OptionReader('keys options', options, ['prefix', 'limit', 'after'])
  const limit = reader.integer('limit', undefined, 1, Number.MAX_SAFE_INTEGER)
  const prefix = boundOf(reader.get('prefix')) ?? new Uint8Array(0)
  const after = boundOf(reader.get('after'))
  reader.finish()
  return { prefix, after, limit }
}

/** A bound that is missing or empty limits nothing. */
function boundOf(key: unknown): Uint8Array | undefined {
  return key === undefined || key === '' || (key instanceof Uint8Array && key.length === 0)
    ? undefined
    : keyBytes(key)
}

/** The writes that a sync state is about. Without a key or a list it stands for all writes. */
export interface CheckedScope {
  readonly key?: Uint8Array
  readonly list?: Uint8Array
}

export function checkScope(scope: unknown): CheckedScope {
  const reader = new OptionReader('sync scope', scope, ['key', 'list'])
  reader.finish()
  const key = reader.get('key')
  const list = reader.get('list')
  return {
    ...(key !== undefined && { key: keyBytes(key) }),
    ...(list !== undefined && { list: partBytes(list) })
  }
}

export function checkEviction(
  name: unknown,
  options: unknown
): Abortable & { readonly name: string; readonly isForced: boolean } {
  const reader = new OptionReader('evict options', options, ['force', 'signal'])
  const checked = { isForced: reader.boolean('force', false), signal: reader.signal('signal') }
  reader.finish()
  if (typeof name !== 'string')
    throw new StoreError('ERR_OPTIONS', `evict needs the peer id of a member, got ${kindOf(name)}.`)
  return { name, ...checked }
}

export function checkRevocation(
  name: unknown,
  options: unknown
): Abortable & { readonly name: string; readonly onlyClient: boolean | undefined } {
  const reader = new OptionReader('revoke options', options, ['signal', 'onlyClient'])
  const checked = {
    signal: reader.signal('signal'),
    onlyClient:
      reader.get('onlyClient') === undefined ? undefined : reader.boolean('onlyClient', true)
  }
  reader.finish()
  if (typeof name !== 'string')
    throw new StoreError('ERR_OPTIONS', `revoke needs a peer id, got ${kindOf(name)}.`)
  return { name, ...checked }
}

export function checkCutoff(
  peerId: unknown,
  options: unknown
): Abortable & { readonly lifetimeMs: number } {
  const reader = new OptionReader('expireTickets options', options, ['signal', 'lifetimeMs'])
  const checked = {
    signal: reader.signal('signal'),
    lifetimeMs: reader.integer('lifetimeMs', clientTicketMsMax, 1000, clientTicketMsMax)
  }
  reader.finish()
  if (typeof peerId !== 'string')
    throw new StoreError('ERR_OPTIONS', `expireTickets needs a peer id, got ${kindOf(peerId)}.`)
  return checked
}

export function checkImport(options: unknown): Abortable & Pick<ImportOptions, 'stale'> {
  const reader = new OptionReader('import options', options, ['stale', 'signal'])
  const stale = (['merge', 'restore', 'skip'] as const).find(word => word === reader.get('stale'))
  const signal = reader.signal('signal')
  if (stale !== reader.get('stale'))
    reader.problem('ERR_OPTIONS', "stale must be 'merge', 'restore' or 'skip'")
  reader.finish()
  return { stale, signal }
}

export interface CheckedForgetting {
  /** `undefined` for the `timeoutMs` of the running peer. */
  readonly timeoutMs: number | undefined
  readonly isForced: boolean
  readonly isCheckOnly: boolean
}

export function checkForgetting(options: unknown): CheckedForgetting {
  const reader = new OptionReader('forget options', options, ['timeoutMs', 'force', 'checkOnly'])
  const checked = {
    timeoutMs: reader.integer('timeoutMs', undefined, 0, timeoutMsMax, 'ERR_TIMEOUT_RANGE'),
    isForced: reader.boolean('force', false),
    isCheckOnly: reader.boolean('checkOnly', false)
  }
  reader.finish()
  return checked
}

export function checkStopping(options: unknown): StopOptions {
  const reader = new OptionReader('stop options', options, ['discard', 'timeoutMs', 'signal'])
  const checked = {
    discard: reader.boolean('discard', false),
    timeoutMs: reader.integer('timeoutMs', undefined, 0, timeoutMsMax, 'ERR_TIMEOUT_RANGE'),
    signal: reader.signal('signal')
  }
  reader.finish()
  return checked
}

/** Which feed to read, and from where. */
export interface CheckedChanges {
  readonly list: Uint8Array
  readonly cursor: string | undefined
}

/** Checks the arguments of `changes`. */
export function checkChanges(
  name: KeyPart,
  options: unknown
): { readonly asked: CheckedChanges; readonly signal: AbortSignal | undefined } {
  const reader = new OptionReader('changes options', options, ['cursor', 'signal'])
  const signal = reader.signal('signal')
  // A storage that has no cursor yet often answers with null.
  const cursor = reader.get('cursor') ?? undefined
  if (cursor !== undefined && typeof cursor !== 'string')
    reader.problem(
      'ERR_OPTIONS',
      `cursor must be the cursor of a page or 'now', got ${kindOf(cursor)}`
    )
  reader.finish()
  const { list } = checkRange(name, undefined)
  // This throws if the list's name is so long that not even an item of one byte fits into a key.
  keyBytes([list, Uint8Array.of(0)])
  return { asked: { list, cursor: cursor as string | undefined }, signal }
}

/** The names of one list or several, each given as a collection or by its name. */
export function checkLists(call: string, given: unknown): readonly Uint8Array[] {
  return (Array.isArray(given) ? Array.from(given as unknown[]) : [given]).map(each => {
    const name: unknown = Reflect.get(Object(each), 'list') ?? each
    if (typeof name !== 'string' && !ArrayBuffer.isView(name))
      throw new StoreError(
        'ERR_OPTIONS',
        `${call} needs collections or the names of lists, got ${kindOf(each)}.`
      )
    const list = partBytes(name)
    // This throws if the list's name is so long that not even an item of one byte fits into a key.
    keyBytes([list, Uint8Array.of(0)])
    return list
  })
}

const rangeOptions = ['from', 'to', 'limit', 'reverse']

/**
 * Checks the arguments of a watch of a list. Unlike a range, it arrives in pages, so its limit has
 * no ceiling. Without a `limitDefault`, that of a range counts.
 */
export function checkRangeWatch(
  call: string,
  list: unknown,
  options: unknown,
  limitDefault?: number,
  otherOptions: readonly string[] = []
): { readonly range: CheckedRange; readonly signal: AbortSignal | undefined } {
  const reader = new OptionReader(`${call} options`, options, [
    'signal',
    ...rangeOptions,
    ...otherOptions
  ])
  const signal = reader.signal('signal')
  const limit =
    reader.get('limit') === Infinity
      ? Infinity
      : reader.integer('limit', limitDefault, 1, Number.MAX_SAFE_INTEGER)
  const reverse = reader.boolean('reverse', false)
  reader.finish()
  const range = checkRange(list, {
    from: reader.get('from'),
    to: reader.get('to'),
    reverse
  })
  // This throws if the list's name is so long that not even an item of one byte fits into a key.
  keyBytes([range.list, Uint8Array.of(0)])
  return { range: { ...range, limit: limit ?? range.limit }, signal }
}
