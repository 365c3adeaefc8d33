/** Reads and watches a collection: one entry, or all in order. An entry that cannot be read stops no other. */
import { StoreError } from '../../core/errors.ts'
import { keyBytesMax, rangeLimitMax } from '../../core/limits.ts'
import type { CollectionReads, Entries, EntriesOptions, Entry, Item, Known } from '../api/collections.ts'
import type { Context, ContextInput } from '../api/keys.ts'
import type { GetResult, RangeChange, WatchOptions, WatchRangeOptions } from '../api/requests.ts'
import { live, type Live } from '../runtime/live.ts'
import { kindOf, utf8Bytes } from '../runtime/text.ts'
import type { Decoded, Formats } from './formats.ts'
import type { Peer } from '../api/peer.ts'
import type { Clock } from '../../ports/clock.ts'
import { unknownEntries, unknownEntry } from './unknown.ts'

/**
 * The key of an entry. An item of a list cannot be empty, and takes two bytes more than `list:id`, which was once the key of every entry.
 * So the few ids that fit only into that plain key still have it.
 */
export function entryKey(list: string, given: unknown): string | readonly [list: string, id: string] {
  const id = checkedId(given)
  const plainBytes = utf8Bytes(list) + 1 + utf8Bytes(id)
  return id === '' || (plainBytes <= keyBytesMax && plainBytes + 2 > keyBytesMax) ? `${list}:${id}` : [list, id]
}

export function checkedId(id: unknown): string {
  if (typeof id === 'string') return id
  throw new StoreError('ERR_KEY_TYPE', `the id in a collection must be a string, got ${kindOf(id)}.`)
}

/** Stands for a context that covers a value which did not open. It is no valid token, so every write refuses a copy of it too. */
export const withheldContext: Context = Uint8Array.of(0)

export function usableContext(context: ContextInput): ContextInput {
  if (context !== withheldContext) return context
  throw new StoreError(
    'ERR_DECRYPTION',
    "This write would replace a value that did not open: see the read's error. Or put without a context."
  )
}

export function collectionReads<Value>(peer: Peer, clock: Clock, list: string, formats: Formats<Value>): CollectionReads<Value> {
  const itemOf = (id: string, { siblings, context, from }: Pick<GetResult, 'siblings' | 'context' | 'from'>): Item<Value> => {
    const read = formats(id).read(siblings)
    return { ...read, context: read.error?.code === 'ERR_DECRYPTION' ? withheldContext : context, from }
  }
  const watchOne = (id: string, options?: WatchOptions): AsyncIterable<Item<Value>> =>
    mapAsync(peer.watch(entryKey(list, id), options), change => itemOf(id, change))
  const watchAll = (options?: WatchRangeOptions): AsyncIterable<Entries<Value>> =>
    mapAsync(peer.watchRange(list, { ...options, limit: options?.limit ?? rangeLimitMax }), rangeDecoder(formats))
  const entries = async (options?: EntriesOptions): Promise<Entries<Value>> => {
    const pages: Entries<Value>[] = []
    let next: Uint8Array | undefined
    do {
      const cursor = next && { [options?.reverse === true ? 'to' : 'from']: next }
      const page = await peer.range(list, { ...options, limit: options?.limit ?? pageEntries, ...cursor })
      pages.push(rangeDecoder(formats)(page))
      next = page.next
      if (options?.limit !== undefined) break
    } while (next !== undefined)
    const from = pages.some(page => page.from === 'kept') ? 'kept' : 'owners'
    return { entries: pages.flatMap(page => page.entries), unreadable: pages.flatMap(page => page.unreadable), next, from }
  }
  return {
    peer,
    list,
    get: async (id, options) => {
      const item = itemOf(id, await peer.get(entryKey(list, id), options))
      if (item.error !== undefined && item.value === undefined) throw item.error
      return item
    },
    entries,
    keys: async options => (await entries(options)).entries.map(({ id }) => id),
    watch: ((id?: string | WatchRangeOptions, options?: WatchOptions) =>
      typeof id === 'object' || id === undefined ? watchAll(id) : watchOne(id, options)) as CollectionReads<Value>['watch'],
    live: options => following<Entries<Value>>(clock, unknownEntries, signal => watchAll({ ...options, signal })),
    liveEntry: id => following<Pick<Item<Value>, 'value' | 'from'>>(clock, unknownEntry, signal => watchOne(id, { signal })),
    sync: id => peer.sync(id === undefined ? { list } : { key: entryKey(list, id) })
  }
}

/** Entries that `entries()` reads and decodes at a time. */
const pageEntries = 500

/** Decodes the states of one range. An unchanged entry stays the same object, so a view need not render it again. */
function rangeDecoder<Value>(formats: Formats<Value>): (range: RangeChange) => Entries<Value> {
  let known = new Map<string, { readonly id: string; readonly entry: Entry<Value> | undefined; readonly error: Decoded<Value>['error'] }>()
  return ({ entries, next, from }) => {
    const before = known
    known = new Map()
    for (const { itemText: id, siblings } of entries) {
      if (id === undefined) continue
      const version = `${siblings.map(({ dot }) => dot).join()} ${id}`
      let read = before.get(version)
      if (read === undefined) {
        const { value, error } = formats(id).read(siblings)
        read = { id, entry: value === undefined ? undefined : { id, value }, error }
      }
      known.set(version, read)
    }
    const all = [...known.values()]
    return {
      entries: all.flatMap(({ entry }) => entry ?? []),
      unreadable: all.flatMap(({ id, error }) => (error === undefined ? [] : [{ id, error }])),
      next,
      from
    }
  }
}

/** How often a refused live value asks again: the next ticket may have the grant. */
const refusedRetryMs = 1000

function following<State>(clock: Clock, unknown: State & Known, watch: (signal: AbortSignal) => AsyncIterable<State>): Live<State & Known> {
  const follow = async (set: (state: State & Known) => void, signal: AbortSignal, wasRefused?: boolean): Promise<void> => {
    let showsRefusal = wasRefused
    try {
      for await (const state of watch(signal)) {
        showsRefusal = false
        set({ error: undefined, ...state, isKnown: true })
      }
    } catch (error) {
      const isRefused = (error as StoreError).code === 'ERR_FORBIDDEN'
      if (!isRefused || showsRefusal !== true) set({ ...unknown, error: error as StoreError })
      if (isRefused && !signal.aborted) clock.schedule(refusedRetryMs, () => void follow(set, signal, true))
    }
  }
  return live(unknown, (set, signal) => void follow(set, signal))
}

/** Not an async generator: that would let `return` wait for the next item. */
function mapAsync<From, To>(source: AsyncIterable<From>, map: (from: From) => To): AsyncIterableIterator<To> {
  const items = source[Symbol.asyncIterator]()
  const end = async (): Promise<IteratorReturnResult<undefined>> => {
    await items.return?.()
    return { done: true, value: undefined }
  }
  return {
    next: async () => {
      const item = await items.next()
      if (item.done === true) return { done: true, value: undefined }
      try {
        return { done: false, value: map(item.value) }
      } catch (error) {
        await end()
        throw error
      }
    },
    return: end,
    [Symbol.asyncIterator]() {
      return this
    }
  }
}
