/**
 * The read methods of a collection: `get`, `entries`, `watch`, `live` and `changes`. They decode
 * each entry's siblings by its format (`formats.ts`). An entry that cannot be decoded is reported
 * as *unreadable*, and does not hide the others. Watches and observables read from a *mirror*, this
 * tab's copy of a watched range (`../mirror/mirror.ts`). A mirror is given a `Subject`, the key or
 * range to watch, and reports a `Projected`, the decoded rows that it has for that subject.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import { keyBytesMax } from '../../../dynamo/core/limits.ts'
import { remarksOf, hasSameRemarks } from '../../api/remarks.ts'
import type {
  Collection,
  CollectionReads,
  Entries,
  EntriesOptions,
  Entry,
  Item,
  LiveEntries,
  LiveEntry
} from '../../api/collections.ts'
import type { Context, ContextInput } from '../../api/keys.ts'
import type { Peer } from '../../api/peer.ts'
import type {
  GetResult,
  RangeOptions,
  SiblingInfo,
  Source,
  WatchOptions,
  WatchRangeOptions
} from '../../api/requests.ts'
import { checkRangeWatch, checkSignal } from '../../engine/input/call-input.ts'
import { checkRange } from '../../engine/input/options.ts'
import { keyBytes } from '../../support/key-input.ts'
import { noContext } from '../mirror/edits.ts'
import type { Mirrors } from '../mirror/mirrors.ts'
import type { Projected, RowDecoder, Decoded } from '../mirror/projection.ts'
import { keySubject, rangeSubject, type Subject } from '../mirror/subjects.ts'
import { kindOf, textOf, utf8Bytes } from '../../support/text.ts'
import type { ViewItem } from '../mirror/view-item.ts'
import type { Formats } from './formats.ts'
import { liveValue } from './live-reads.ts'
import { isSameData } from '../../support/same-data.ts'
import { allConflicts } from '../../api/losing-values.ts'
import { readLogs } from '../../support/read-log.ts'
import { unknownEntries, unknownEntry } from '../../api/unknown.ts'
import type { CollectionChanges, ListChanges } from '../../api/changes.ts'
import { mapped } from '../../engine/runtime/iterators.ts'
import { firstValue, renderedForQuery } from '../../api/first-value.ts'
import type { Rendered } from '../../api/rendered.ts'
import { isShownAlone } from '../mirror/rendered-subject.ts'

/**
 * The key of an entry, which is `[list, id]` as a rule. Early releases used the plain key
 * `list:id`, which is two bytes shorter and allows an empty id. The few ids that fit only the plain
 * key keep it.
 */
export function entryKey(
  list: string,
  given: unknown
): string | readonly [list: string, id: string] {
  const id = checkedId(given)
  const plainBytes = utf8Bytes(list) + 1 + utf8Bytes(id)
  const fitsOnlyPlainKey = id === '' || (plainBytes <= keyBytesMax && plainBytes + 2 > keyBytesMax)
  return fitsOnlyPlainKey ? `${list}:${id}` : [list, id]
}

/**
 * The key of an entry that is to get a value. No read of the list finds a plain key, so an id that
 * needs one is refused. What an earlier release has stored there can be read, moved and deleted.
 */
export function listedKey(list: string, id: unknown): readonly [list: string, id: string] {
  const key = entryKey(list, id)
  if (typeof key !== 'string') return key
  throw id === ''
    ? new StoreError('ERR_KEY_EMPTY', 'The id of an entry must not be empty.')
    : new StoreError(
        'ERR_KEY_TOO_LARGE',
        `An entry's id and the name of its list may have ${keyBytesMax - 3} bytes together.`
      )
}

export function checkedId(id: unknown): string {
  if (typeof id === 'string') return id
  throw new StoreError(
    'ERR_KEY_TYPE',
    `the id in a collection must be a string, got ${kindOf(id)}.`
  )
}

/**
 * What a read gives in place of its context if a sibling could not be decrypted. A write with the
 * real context would replace that sibling, which the caller has never seen.
 *
 * `usableContext` recognises this very object, and refuses the write with a helpful error. It does
 * not recognise a clone. But the one byte is no valid context token, so a write with a clone fails
 * too.
 */
export const withheldContext: Context = Uint8Array.of(0)

/**
 * For each context that a read has given out, the siblings of that read. A context is opaque in
 * this tab, so a put looks up here which siblings it replaces. Reads of data types are left out.
 */
export const siblingsRead: WeakMap<object, readonly SiblingInfo[]> = new WeakMap()

export function usableContext(context: ContextInput): ContextInput {
  if (context !== withheldContext) return context
  throw new StoreError(
    'ERR_DECRYPTION',
    "This write would replace a value that did not open: see the read's error. " +
      'Or put without a context.'
  )
}

export interface ReadDependencies {
  readonly peer: Peer
  readonly mirrors: Mirrors
  /** Throws while the peer does not run. */
  mustRun(): void
}

/**
 * `isDataType` is true if the entries are of a data type, such as a counter or a set, which merges
 * siblings by its own rules.
 */
export function collectionReads<Value>(
  { peer, mirrors, mustRun }: ReadDependencies,
  list: string,
  formats: Formats<Value>,
  isDataType = false
): CollectionReads<Value> & Pick<Collection<Value>, 'changes' | 'decode'> {
  // A group deletes the files that no entry refers to, and finds the references by logging what the
  // app reads (`../../support/read-log.ts`). A value that has lost a conflict may refer to a file
  // too. So while such a log is open, `logged` adds the losing values of a read to it.
  const logged = <Read extends Pick<Entry<Value>, 'conflicts'>>(read: Read): Read => {
    if (read.conflicts !== undefined)
      for (const { value } of allConflicts(read.conflicts)) readLogs.get(peer)?.losers.push(value)
    return read
  }
  const itemOf = (
    id: string,
    { siblings, context }: Pick<GetResult, 'siblings' | 'context'>
  ): Omit<Item<Value>, 'from'> => {
    const read = formats(id).read(siblings)
    if (!isDataType && context !== noContext) siblingsRead.set(context, siblings)
    return { ...read, context: read.error?.code === 'ERR_DECRYPTION' ? withheldContext : context }
  }
  const entryOf = entryDecoder(formats)
  const watchOne = (id: string, options?: WatchOptions): AsyncIterable<Item<Value>> => {
    mustRun()
    const subject = keySubject(keyBytes(entryKey(list, id)))
    return mirrors.watch(
      subject,
      { limit: 1, decode: row => ({ row }) },
      checkSignal('watch', options),
      ({ rows: [only], from }) => ({
        ...itemOf(id, only as ViewItem),
        from
      })
    )
  }
  const watchAll = (options?: WatchRangeOptions): AsyncIterable<Entries<Value>> => {
    mustRun()
    const { range, signal } = checkRangeWatch('watch', list, options, Infinity)
    return mirrors.watch(
      rangeSubject(range),
      { limit: range.limit, decode: entryOf },
      signal,
      entriesOf
    )
  }
  const entries = async (call: string, options?: EntriesOptions): Promise<Entries<Value>> => {
    const first = checkRange(list, options, call)
    // Each page is asked for with the bounds of the first. Offline, the peer can then tell whether
    // the cached pages are complete as one range, and not just each by itself.
    const firstPage = first.firstPage ?? { from: first.from, to: first.to }
    const read: Decoded<Entry<Value>, Unreadable>[] = []
    let next: Uint8Array | undefined
    let from: Source = 'owners'
    let isWhole = true
    do {
      const cursor: RangeOptions | undefined = next && {
        [options?.reverse === true ? 'to' : 'from']: next
      }
      const limit = options?.limit ?? pageEntries
      const page = await peer.range(list, { ...options, limit, firstPage, ...cursor })
      for (const item of page.entries) read.push(decodedEntry(formats, item))
      next = page.next
      // `'kept'` means that the page comes from this device's cache.
      if (page.from === 'kept') from = 'kept'
      // If the owners answer only after some cached pages, the result mixes an older and a newer
      // state of the list. It is then not reported as whole.
      const followsCachedPage = page.from !== from
      if (!page.isWhole || followsCachedPage) isWhole = false
      if (options?.limit !== undefined || options?.bytesMax !== undefined) break
    } while (next !== undefined)
    return {
      entries: read.flatMap(({ row }) => (row ? logged(row) : [])),
      unreadable: read.flatMap(({ fault }) => fault ?? []),
      next,
      from,
      isWhole
    }
  }
  /**
   * Lets a live value begin with the rows that a server has rendered, if those were rendered for
   * this `query`, which is an entry's id or a range.
   */
  const hydration = <State>(
    initial: Rendered<Value> | null | undefined,
    query: string | WatchRangeOptions
  ): Hydration<State> => {
    const rendered = renderedForQuery(initial, { peer, list }, query)
    if (rendered !== undefined) mirrors.addRendered(rendered)
    /** The rendered rows, until the peer has merged them with its copy or they are outdated. */
    const unmergedRows = (): Rendered<Value> | undefined =>
      rendered && isShownAlone(rendered) ? rendered : undefined
    const firstRows = unmergedRows()
    /**
     * The rows that were last shown, if they came from the peer. `onShown` records a change of the
     * list only when rows from the peer replace other rows from the peer. The step from the
     * rendered rows to the peer's first rows is no change of the list.
     */
    let lastPeerRows: unknown
    return {
      onShown: ({ rows, isKnown }) => {
        if (lastPeerRows !== undefined && rows !== lastPeerRows) mirrors.recordChange(list)
        const areFromPeer = isKnown && !unmergedRows()
        lastPeerRows = areFromPeer ? rows : undefined
      },
      first: firstRows && (firstValue(firstRows) as State),
      withRenderedRows: target =>
        rendered ? mirrors.withRendered(target, rendered, isDataType) : target
    }
  }
  return {
    peer,
    list,
    get: async (id, options) => {
      const result = await peer.get(entryKey(list, id), options)
      const item = { ...itemOf(id, result), from: result.from }
      if (item.error !== undefined && item.value === undefined) throw item.error
      return logged(item)
    },
    // A data type prefers a sibling's `text`, which is stale if the caller has replaced its `value`.
    decode: (id, siblings) =>
      logged(
        formats(id).read(
          isDataType ? siblings.map(each => ({ ...each, text: undefined })) : siblings
        )
      ),
    entries: options => entries('entries', options),
    keys: async options => {
      const read = await entries('keys', options)
      if (read.isWhole) return read.entries.map(({ id }) => id)
      throw new StoreError(
        'ERR_NOT_KNOWN_YET',
        'This device may have only a part of the list. Try again when it is online, or call ' +
          'entries(), which gives that part with isWhole: false.',
        { details: { list } }
      )
    },
    watch: ((id?: string | WatchRangeOptions, options?: WatchOptions) =>
      typeof id === 'object' || id === undefined
        ? watchAll(id)
        : watchOne(id, options)) as CollectionReads<Value>['watch'],
    changes: options => collectionChanges(peer.changes(list, options), formats),
    live: options => {
      const { first, withRenderedRows, onShown } = hydration<LiveEntries<Value>>(
        options?.initial,
        options ?? {}
      )
      return liveValue<LiveEntries<Value>, Entry<Value>, Unreadable>(
        peer.stopped(),
        unknownEntries,
        {
          first,
          follow: (signal, follower) => {
            const { range } = checkRangeWatch('live', list, options, Infinity, ['initial'])
            mirrors.follow(
              withRenderedRows(rangeSubject(range)),
              { limit: range.limit, decode: entryOf },
              signal,
              follower
            )
          },
          stateOf: shown => {
            onShown(shown)
            return { ...entriesOf(shown), error: undefined }
          }
        }
      )
    },
    liveEntry: (id, options) => {
      // `ids.map(collection.liveEntry)` passes an index in place of the options.
      const initial = typeof options === 'number' ? undefined : options?.initial
      const { first, withRenderedRows, onShown } = hydration<LiveEntry<Value>>(initial, id)
      return liveValue<LiveEntry<Value>, Omit<Item<Value>, 'from'>, never>(
        peer.stopped(),
        unknownEntry,
        {
          first,
          follow: (signal, follower) =>
            mirrors.follow(
              withRenderedRows(keySubject(keyBytes(entryKey(list, id)))),
              {
                limit: 1,
                decode: (item, before) => ({ row: withStableValue(before, itemOf(id, item)) })
              },
              signal,
              follower
            ),
          stateOf: shown => {
            onShown(shown)
            return { ...unknownEntry, ...shown.rows[0], from: shown.from }
          }
        }
      )
    },
    sync: id => peer.sync(id === undefined ? { list } : { key: entryKey(list, id) })
  }
}

interface Hydration<State> {
  /** The state to show before the peer has answered. */
  readonly first: State | undefined
  /** Turns the key or range to watch into one that also has the rendered rows. */
  readonly withRenderedRows: (target: Subject) => Subject
  /** Records each change of the list, after which older rendered rows are outdated. */
  readonly onShown: (shown: Projected<unknown, unknown>) => void
}

/** Entries that `entries()` reads and decodes at a time. */
const pageEntries = 500

type Unreadable = Entries<unknown>['unreadable'][number]

/**
 * Decodes each version of an item once for all readers of a collection. An entry whose value is as
 * before stays the same object.
 */
function entryDecoder<Value>(
  formats: Formats<Value>
): RowDecoder<Entry<Value>, Unreadable>['decode'] {
  const decoded = new WeakMap<ViewItem, Decoded<Entry<Value>, Unreadable>>()
  return (item, before) => {
    const known = decoded.get(item)
    if (known !== undefined) return known
    const decodedItem = decodedEntry(formats, item, before)
    decoded.set(item, decodedItem)
    return decodedItem
  }
}

function decodedEntry<Value>(
  formats: Formats<Value>,
  item: ViewItem,
  before?: Entry<Value>
): Decoded<Entry<Value>, Unreadable> {
  const id = textOf(item.item)
  if (id === undefined) return {}
  const read = formats(id).read(item.siblings)
  const { value, error } = read
  let row: Entry<Value> | undefined
  if (value !== undefined) {
    const isUnchanged =
      before !== undefined && hasSameRemarks(before, read) && isSameData(before.value, value)
    row = isUnchanged ? before : { id, value, ...remarksOf(read) }
  }
  return { row, fault: error && { id, error } }
}

function entriesOf<Value>({
  rows,
  faults,
  next,
  from,
  isWhole
}: Projected<Entry<Value>, Unreadable>): Entries<Value> {
  return { entries: rows, unreadable: faults, next, from, isWhole }
}

/**
 * The next state of one entry, with the same value object if that is as before. A pending edit has
 * no context of its own, so the state keeps the context from before the edit.
 */
function withStableValue<State extends Omit<Item<unknown>, 'from'>>(
  before: State | undefined,
  now: State
): State {
  const value = isSameData(before?.value, now.value) ? before?.value : now.value
  return { ...now, value, context: now.context === noContext ? before?.context : now.context }
}

/**
 * Decodes the pages of a collection's feed. An entry that cannot be read stops no other, and is not
 * taken for a deleted one.
 */
function collectionChanges<Value>(
  pages: AsyncIterable<ListChanges>,
  formats: Formats<Value>
): AsyncIterable<CollectionChanges<Value>> {
  return mapped(pages, page => {
    const read = page.changes.flatMap(({ itemText: id, siblings }) =>
      id === undefined ? [] : [{ id, ...formats(id).read(siblings) }]
    )
    return {
      ...page,
      changes: read.flatMap(({ id, value, error, ...rest }) =>
        value === undefined && error !== undefined ? [] : [{ id, value, ...remarksOf(rest) }]
      ),
      unreadable: read.flatMap(({ id, error }) => (error === undefined ? [] : [{ id, error }]))
    }
  })
}
