/**
 * React's hooks for a peer's data, such as `useEntries` and `usePresence`. Each subscribes to a
 * *live value* (an observable with a snapshot). On a server-rendered page, the *rendered* rows are
 * shown until the peer has read.
 */
import { use, useEffect, useMemo, useState } from 'react'
import type { StoreError } from '../../dynamo/core/errors.ts'
import type {
  Collection,
  CollectionReads,
  LiveEntries,
  LiveEntry
} from '../../store/api/collections.ts'
import { firstValue, renderedForQuery } from '../../store/api/first-value.ts'
import type {
  InitialOption,
  Rendered,
  RenderedEntries,
  RenderedEntry
} from '../../store/api/rendered.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { Presence, Visitors } from '../../store/api/presence.ts'
import type { RefusedWrites, SyncState } from '../../store/api/sync.ts'
import type { WatchRangeOptions } from '../../store/api/requests.ts'
import { unknownEntries, unknownEntry } from '../../store/api/unknown.ts'
import type { Live } from '../../store/support/live.ts'
import type { ActionDefinitions } from '../../app/actions/definition.ts'
import type { Actions, ActionsState } from '../../app/actions/types.ts'
import { useReportedConflicts, useReportedEntries } from './use-has-conflicts.ts'
import { useLive } from './use-live.ts'
import { useEarlyRows } from './use-rendered.ts'
import type { GroupOptions, GroupState } from '../../store/api/group.ts'

export interface ReadOptions {
  /**
   * Shows the nearest Suspense fallback until the first read. Without a peer nothing suspends.
   * @default false
   */
  readonly suspend?: boolean | undefined
}

// An app's own hook may declare its options as `Parameters<typeof useEntries>[1]`, in which the
// type of the rendered rows is `unknown`. These unions list that case separately. Otherwise passing
// such options would make TypeScript infer `Value` as `unknown` too.
type InitialEntries<Value> = InitialOption<RenderedEntries<Value> | RenderedEntries<unknown>>
type InitialEntry<Value> = InitialOption<RenderedEntry<Value> | RenderedEntry<unknown>>

export interface Synced {
  /** `undefined` without a peer. */
  readonly sync: SyncState | undefined
}

/**
 * All entries in order, kept up to date. The collection may be made anew in each render: it is
 * known by its peer and its list. An entry that has not changed stays the same object. With a
 * larger `limit`, what is shown stays while the rest is loaded. With `initial`, it shows rows that a
 * server has rendered, also without a collection.
 *
 * @example const { entries, isKnown, sync } = useEntries(items?.in('groceries'))
 */
export function useEntries<Value>(
  collection: CollectionReads<Value> | undefined,
  {
    suspend,
    limit,
    initial,
    ...range
  }: ReadOptions & InitialEntries<Value> & Omit<WatchRangeOptions, 'signal'> = {}
): LiveEntries<Value> & Synced {
  const open = (
    source: CollectionReads<Value>,
    rendered?: Rendered<Value>
  ): Live<LiveEntries<Value>> =>
    source.live({ ...range, limit, initial: rendered as RenderedEntries<Value> | undefined })
  const state = useRead(collection, { part: range, limit, suspend, initial }, open, unknownEntries)
  // This tells the page's status whether any of these entries has a conflict.
  useReportedEntries(collection?.peer, state.entries)
  return { ...state, sync: useSyncState(collection) }
}

/**
 * One entry, kept up to date. It takes `initial` like `useEntries`.
 *
 * @example const { value, isKnown, sync } = useEntry(items, 'milk')
 */
export function useEntry<Value>(
  collection: CollectionReads<Value> | undefined,
  id: string,
  { suspend, initial }: ReadOptions & InitialEntry<Value> = {}
): LiveEntry<Value> & Synced {
  const state = useRead<Value, LiveEntry<Value>>(
    collection,
    { part: id, suspend, initial },
    (source, rendered) =>
      source.liveEntry(id, { initial: rendered as RenderedEntry<Value> | undefined }),
    unknownEntry
  )
  useReportedConflicts(collection?.peer, state.conflicts !== undefined)
  return { ...state, sync: useSyncState(collection, id) }
}

/**
 * Who is in a room. If you pass `own`, the others see you in the room while the component is
 * mounted. If `own` cannot be sent, the others keep your last state, and the list's `error` says
 * why.
 *
 * @example const visitors = usePresence(peer, 'kitchen', { name: 'Ada', state: { typing } })
 */
export function usePresence<State = undefined>(
  peer: Peer | undefined,
  room: string,
  own?: Parameters<Presence<State>['set']>[0]
): Visitors<State> {
  const presence = useMemo(() => peer?.presence<State>(room), [peer, room])
  const [error, setError] = useState<StoreError>()
  useEffect(() => {
    try {
      presence?.set(own)
      setError(undefined)
    } catch (cause) {
      // React unmounts the whole page when an effect throws.
      const failure = cause as StoreError
      setError(previous => (previous?.message === failure.message ? previous : failure))
    }
  }, [presence, comparable(own)])
  const visitors = useLive<Visitors<State>>(presence, none)
  return useMemo(
    () => (error && !visitors.error ? Object.assign([...visitors], { error }) : visitors),
    [visitors, error]
  )
}

/** A text that changes when the value does. JSON alone writes `NaN` as `null`, and may throw. */
function comparable(value: unknown): string {
  try {
    return JSON.stringify(value, (_name, part: unknown) =>
      typeof part === 'number' && !Number.isFinite(part) ? { notFinite: String(part) } : part
    )
  } catch {
    return 'no JSON'
  }
}

/**
 * Whether the writes of a peer or a collection are on a server: all, or those of the key or entry
 * `id`. With the result of `actionsOf`, it is the peer's state, and waiting actions count too.
 * With a session, all its work counts.
 *
 * @example <output>{useSyncState(peer)}</output>
 */
export function useSyncState(
  of:
    | Peer
    | CollectionReads<unknown>
    | Pick<Actions, 'sync' | 'dismiss'>
    | Pick<Actions, 'sync'>
    | undefined,
  id?: string
): SyncState | undefined {
  const collection = of !== undefined && 'list' in of ? of : undefined
  const sync = useMemo(
    () =>
      of !== undefined && 'list' in of
        ? of.sync(id)
        : of?.sync(id === undefined ? undefined : { key: id }),
    [collection?.peer ?? of, collection?.list, id]
  )
  return useLive<SyncState | undefined>(sync, undefined)
}

/**
 * The writes of this device that were refused for good, oldest first. Each stays until you call its
 * `retry` or `discard`.
 *
 * @example const refused = useRefused(peer)
 */
export function useRefused(peer: Peer | undefined): RefusedWrites {
  return useLive(peer?.refused(), none)
}

const noGroup: GroupState = { isKnown: false, online: [], isShared: false, isReceiving: false }

/**
 * Which other members are online, and whether any of them has stored this device's edits. Also
 * whether the group's data has arrived, and when this device last synced.
 *
 * @example const { online, isShared, firstSync } = useGroup(peer)
 */
export function useGroup(peer: Peer | undefined): GroupState
/**
 * The same, because the option has no effect.
 *
 * @example const { online } = useGroup(peer, {})
 */
export function useGroup(peer: Peer | undefined, options: GroupOptions | undefined): GroupState
export function useGroup(peer: Peer | undefined): GroupState {
  return useLive(peer?.group(), noGroup)
}

/**
 * The actions of this device that wait for their answers, and those that were refused.
 *
 * @example const { waiting, refused } = useActions(actionsOf(peer, 'ada'))
 */
export function useActions<Definitions extends ActionDefinitions>(
  actions: Actions<Definitions> | undefined
): ActionsState<Definitions> {
  return useLive<ActionsState<Definitions>>(actions?.live(), noActions)
}

/**
 * Why the peer has stopped, as after a sign-out in another tab. `undefined` until then.
 *
 * @example const reason = useStopped(peer)
 */
export function useStopped(peer: Peer | undefined): StoreError | undefined {
  return useLive(peer?.stopped(), undefined)
}

const none: readonly never[] = []
const noActions = { waiting: none, refused: none, error: undefined }

type Read = Pick<LiveEntry<unknown>, 'isKnown' | 'error'>

/** A live value, and the collection that made it. */
interface Opened<Value, State> {
  readonly collection: CollectionReads<Value>
  readonly live: Live<State>
  /** Resolves after the first read, for a component that suspends. */
  readonly done?: Promise<void>
}

interface ReadRequest extends ReadOptions, InitialOption<Rendered> {
  readonly part: string | WatchRangeOptions
  readonly limit?: number | undefined
}

/** What a component has last shown of one range or entry, and from what. */
interface LastShown<Value, State> {
  readonly rendered: Rendered<Value> | undefined
  collection?: CollectionReads<Value> | undefined
  state?: State
}

/**
 * Subscribes to `part` of a collection, which is an entry's id or a range. It returns the first of
 * these that exists: what the peer has read, what the component has last shown of that part, the
 * rows that a server has rendered, and `unknown`.
 */
function useRead<Value, State extends Read>(
  collection: CollectionReads<Value> | undefined,
  { part, limit, initial, suspend = false }: ReadRequest,
  open: (collection: CollectionReads<Value>, rendered?: Rendered<Value>) => Live<State>,
  unknown: State
): State {
  const {
    keyIds,
    version
  }: Pick<Collection<Value>, 'keyIds' | 'version'> = { ...(collection as object) }
  const name = JSON.stringify([collection?.list, part, keyIds, version])
  // `lastShown` outlasts a change of the limit, so that the rows stay on the screen while more are
  // loaded. It also keeps the first collection object. The app may make a new one in each render,
  // but each object has its own cache of decoded entries, which a switch would lose. `lastShown`
  // starts anew for another peer, list or part, for other encryption keys or another version of the
  // values, and for other rendered rows while there is no peer.
  const lastShown = useMemo(
    (): LastShown<Value, State> => ({
      rendered: renderedForQuery(initial, collection, part) as Rendered<Value> | undefined
    }),
    [collection?.peer ?? initial, name]
  )
  const { rendered } = lastShown
  const opened = useMemo((): Opened<Value, State> | undefined => {
    const source = lastShown.collection ?? collection
    if (source === undefined) return undefined
    const hasNothingToShow = lastShown.state === undefined && rendered === undefined
    if (suspend && hasNothingToShow) return firstRead(source, `${name}${limit}`, open)
    return { collection: source, live: open(source, rendered) }
  }, [lastShown, limit, suspend])
  if (opened?.done !== undefined) use(opened.done)
  const state = useLive(opened?.live, unknown)
  // Until its first read, a live value shows the server's rendered rows as they came. But the user
  // may edit a row before the peer has loaded, and the rendered rows lack that edit. So they do not
  // count as a read, and `useEarlyRows` gives the same rows with such edits on top.
  const showsOnlyRendered = rendered !== undefined && Object.is(state, firstValue(rendered))
  const read = isRead(state) && !showsOnlyRendered ? state : lastShown.state
  const early = useEarlyRows(renderedForQuery(initial, collection, part), read !== undefined)
  useEffect(() => {
    lastShown.collection = opened?.collection
    if (read !== undefined) lastShown.state = read
  })
  return read ?? (early as State | undefined) ?? state
}

/** True once the first read has ended, with a value or with an error. */
function isRead({ isKnown, error }: Read): boolean {
  return isKnown || error !== undefined
}

/**
 * React forgets the state of a component that suspends before it mounts. So the subscription that
 * makes its first read is kept here, by peer and by the name of what it reads, where the next
 * render finds it.
 */
const firstReads = new WeakMap<object, Map<string, unknown>>()
/**
 * A subscription in `firstReads` ends after this time, since its component may never mount. A
 * component that is still suspended then starts another.
 */
const firstReadMs = 30_000

function firstRead<Value, State extends Read>(
  collection: CollectionReads<Value>,
  name: string,
  open: (collection: CollectionReads<Value>) => Live<State>
): Opened<Value, State> {
  const reads = firstReads.get(collection.peer) ?? new Map<string, unknown>()
  firstReads.set(collection.peer, reads)
  if (!reads.has(name)) {
    const live = open(collection)
    const { promise: done, resolve } = Promise.withResolvers<void>()
    const stop = live.subscribe(state => (isRead(state) ? resolve() : undefined))
    reads.set(name, { collection, live, done })
    setTimeout(() => {
      reads.delete(name)
      stop()
      resolve()
    }, firstReadMs)
  }
  return reads.get(name) as Opened<Value, State>
}
