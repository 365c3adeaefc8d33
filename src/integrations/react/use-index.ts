/**
 * React's hooks for indexes, word search and the list of conflicts (`indexes/`).
 *
 * All their arguments may be made anew in each render: an index is known by its collection and
 * function, and a query by its content. Each hook takes the same two steps. It keeps a *source*,
 * which is an index or a search (`useSteady`), and then follows one live query of it (`useResult`).
 */
import { useEffect, useMemo, useState } from 'react'
import { SteadyIndex } from '../../indexes/identity/steady-index.ts'
import { indexOf, originOf } from '../../indexes/index-of.ts'
import { conflictsOf } from '../../indexes/search/conflicts-of.ts'
import { searchIndexOf } from '../../indexes/search/search-index.ts'
import { searchOf } from '../../indexes/search/search-of.ts'
import type { SearchOptions, SearchQuery, SearchTexts } from '../../indexes/search/types.ts'
import type {
  IndexableCollection,
  CountQuery,
  Index,
  IndexDefinition,
  IndexKey,
  IndexProgress,
  IndexQuery,
  LiveIndexCount,
  LiveIndexEntries
} from '../../indexes/types.ts'
import type { Collection, Known } from '../../store/api/collections.ts'
import type { Live } from '../../store/support/live.ts'
import { useReportedConflicts, useReportedEntries } from './use-has-conflicts.ts'
import { useLive } from './use-live.ts'

/** The result of a query, as a component shows it. */
export interface ShownEntries<Value, Key extends IndexKey = IndexKey> extends LiveIndexEntries<
  Value,
  Key
> {
  /** True while the entries are still those of the query before, so that a list does not blink. */
  readonly isStale: boolean
  /** How far the index has got, while the result is not whole. */
  readonly progress: IndexProgress | undefined
}

const unknown = { isKnown: false, isWhole: false, error: undefined }
const unknownEntries = { ...unknown, entries: [], hasMore: false, unreadable: [] }
const unknownCount = { ...unknown, count: 0 }

/**
 * The entries of an index that match a query, kept up to date.
 *
 * Like the other hooks of indexes, it takes `undefined` until the peer has opened, and its
 * arguments can be written inline. When the query changes, the last result stays until the next one
 * is there, and has `isStale`.
 *
 * An inline function may use props and state. When it gives other keys than before, the result
 * follows. To notice that, renders have it compared over the list, in the background. For a long
 * list, spare that by `useCallback`, or define the function outside the component.
 *
 * The first 200 entries show an edit as soon as you call the write, so a text field in such a row
 * keeps up with the user's typing. Later entries show an edit only when the write resolves, so let
 * a text field there take its value from `useEntry`. A new entry, a new order and a new count also
 * show when the write resolves.
 *
 * @example const { entries } = useIndex(log, { keys: ({ at }) => [[at]] }, { reverse: true, limit: 40 })
 */
export function useIndex<Value, const Key extends IndexKey>(
  collection: IndexableCollection<Value> | undefined,
  definition: IndexDefinition<Value, Key>,
  query?: IndexQuery<NoInfer<Key>>
): ShownEntries<Value, Key> {
  const index = useIndexOf(collection, definition)
  const shown = useShownEntries(index, query, source => source.live(query))
  useReportedEntries(collection?.peer, shown.entries)
  return shown
}

/**
 * How many entries of an index match a query, kept up to date.
 *
 * @example const { count } = useIndexCount(log, { keys: ({ kind }) => [[kind]] }, { prefix: ['dose'] })
 */
export function useIndexCount<Value, const Key extends IndexKey>(
  collection: IndexableCollection<Value> | undefined,
  definition: IndexDefinition<Value, Key>,
  query?: CountQuery<NoInfer<Key>>
): LiveIndexCount {
  const index = useIndexOf(collection, definition)
  return useResult(index, query, source => source.liveCount(query), unknownCount).result
}

/**
 * The entries that a text finds, and their number without the `limit`, kept up to date. It takes
 * the options of `searchOf`.
 *
 * @example const { entries, count } = useSearch(log, entry => entry.note, typed, { limit: 20 })
 */
export function useSearch<Value>(
  collection: IndexableCollection<Value> | undefined,
  textsOf: (value: Value) => SearchTexts,
  text: string,
  { limit, reverse, ...options }: SearchOptions<Value> & SearchQuery = {}
): ShownEntries<Value> & Pick<LiveIndexCount, 'count'> {
  const search = useSteady(
    collection && searchIndexOf(collection, textsOf, options),
    () => collection && searchOf(collection, textsOf, options)
  )
  const shown = useShownEntries(search, [text, limit, reverse], source =>
    source.live(text, { limit, reverse })
  )
  useReportedEntries(collection?.peer, shown.entries)
  return useCounted(shown, search, text, source => source.liveCount(text))
}

/**
 * The entries that have a conflict, and their number without the `limit`, kept up to date.
 *
 * @example const { entries, count } = useConflicts(log, { limit: 20 })
 */
export function useConflicts<Value>(
  collection:
    | Pick<
        Collection<Value>,
        'peer' | 'list' | 'decode' | 'liveEntry' | 'isEncrypted' | 'keyIds' | 'version' | 'type'
      >
    | undefined,
  { version, ...query }: SearchQuery & Pick<SearchOptions<Value>, 'version'> = {}
): ShownEntries<Value, readonly []> & Pick<LiveIndexCount, 'count'> {
  const conflicts = collection && conflictsOf(collection, { version })
  const shown = useShownEntries(conflicts, query, source => source.live(query))
  useReportedConflicts(collection?.peer, shown.entries.length > 0)
  return useCounted(shown, conflicts, undefined, source => source.liveCount())
}

function useIndexOf<Value, Key extends IndexKey>(
  collection: IndexableCollection<Value> | undefined,
  definition: IndexDefinition<Value, Key>
): Index<Value, Key> | undefined {
  const index = collection && indexOf(collection, definition)
  return useSteady(index, () => index)
}

/** Keeps what `make` returns, for as long as its index gives the results of this render's `index`. */
function useSteady<Value, Key extends IndexKey, Source>(
  index: Index<Value, Key> | undefined,
  make: () => Source | undefined
): Source | undefined {
  const latest = index && originOf(index)
  const hold = () => latest && { steady: new SteadyIndex(latest), source: make() }
  const [before, setHeld] = useState(hold)
  const held = latest && before?.steady.servesFor(latest) === true ? before : hold()
  if (held !== before) setHeld(held)
  useLive(held?.steady.hasDiffered, false)
  useEffect(() => latest && held?.steady.compareWith(latest), [held, latest])
  return held?.source
}

/** Follows the entries of a query, and the progress of the index while that is being built. */
function useShownEntries<
  Source extends Pick<Index<never>, 'progress'>,
  Value,
  Key extends IndexKey
>(
  source: Source | undefined,
  query: unknown,
  open: (source: Source) => Live<LiveIndexEntries<Value, Key>>
): ShownEntries<Value, Key> {
  const { result, isStale } = useResult(source, query, open, unknownEntries)
  const building = useMemo(
    () => (result.isWhole ? undefined : source?.progress()),
    [source, result.isWhole]
  )
  const progress = useLive<IndexProgress | undefined>(building, undefined)
  return useMemo(() => ({ ...result, isStale, progress }), [result, isStale, progress])
}

/** Adds the number of all matches to a result that a `limit` may have cut. */
function useCounted<Source, Shown extends ShownEntries<unknown>>(
  shown: Shown,
  source: Source | undefined,
  query: unknown,
  open: (source: Source) => Live<LiveIndexCount>
): Shown & Pick<LiveIndexCount, 'count'> {
  const { result } = useResult(source, query, open, unknownCount)
  // The count is a query of its own, and may lag behind the entries. A page must not say "2 found"
  // above three rows, so the number of shown entries is the count if no more follow. If more
  // follow, the count is at least one higher than that number.
  const { length } = shown.entries
  const count = shown.hasMore ? Math.max(result.count, length + 1) : length
  return useMemo(() => ({ ...shown, count }), [shown, count])
}

/**
 * Follows the live value that `open` returns. It is opened again when the content of `query`
 * changes. Until the new query is answered, the last answer stays, so that the list does not blink
 * at each letter that Ada types into a search field.
 */
function useResult<Source, Result extends Known>(
  source: Source | undefined,
  query: unknown,
  open: (source: Source) => Live<Result>,
  absent: NoInfer<Result>
): { readonly result: Result; readonly isStale: boolean } {
  const live = useMemo(
    () => (source === undefined ? undefined : open(source)),
    [source, JSON.stringify(query, withInfinities)]
  )
  const result = useLive(live, absent)
  const [last, setLast] = useState({ source, result })
  const isAnswered = result.isKnown || result.error !== undefined
  if (isAnswered && last.result !== result) setLast({ source, result })
  const isStale = !isAnswered && last.source === source && last.result.isKnown
  return { result: isStale ? last.result : result, isStale }
}

/**
 * JSON writes `Infinity` and `-Infinity` as `null`. In an index key those are three different
 * values. This replacer keeps them apart, so that a change from one to another opens the query
 * again.
 */
const withInfinities = (_name: string, part: unknown): unknown =>
  typeof part === 'number' && !Number.isFinite(part) ? { number: String(part) } : part
