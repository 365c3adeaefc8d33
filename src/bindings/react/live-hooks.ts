/** React's hooks over the live values of a peer. */
import { use, useEffect, useMemo, useSyncExternalStore } from 'react'
import type { CollectionReads, LiveEntries, LiveEntry } from '../../store/api/collections.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { Presence, Visitor } from '../../store/api/presence.ts'
import type { SyncState } from '../../store/api/sync.ts'
import type { WatchRangeOptions } from '../../store/api/requests.ts'
import { unknownEntries, unknownEntry } from '../../store/collections/unknown.ts'
import type { Live } from '../../store/runtime/live.ts'

export interface ReadOptions {
  /** Shows the nearest Suspense fallback until the first read. Without a peer nothing suspends. @default false */
  readonly suspend?: boolean | undefined
}

export interface Synced {
  /** `undefined` without a peer. */
  readonly sync: SyncState | undefined
}

/**
 * All entries in order, kept up to date. The collection may be made anew in each render: it is known by its peer, name and group.
 *
 * @example const { entries, isKnown, sync } = useEntries(items?.in('groceries'))
 */
export function useEntries<Value>(
  collection: CollectionReads<Value> | undefined,
  { suspend, ...range }: ReadOptions & Omit<WatchRangeOptions, 'signal'> = {}
): LiveEntries<Value> & Synced {
  const state = useRead<Value, LiveEntries<Value>>(collection, range, each => each.live(range), unknownEntries, suspend)
  return { ...state, sync: useSyncState(collection) }
}

/**
 * One entry, kept up to date.
 *
 * @example const { value, isKnown, sync } = useEntry(items, 'milk')
 */
export function useEntry<Value>(
  collection: CollectionReads<Value> | undefined,
  id: string,
  { suspend }: ReadOptions = {}
): LiveEntry<Value> & Synced {
  const state = useRead<Value, LiveEntry<Value>>(collection, id, each => each.liveEntry(id), unknownEntry, suspend)
  return { ...state, sync: useSyncState(collection, id) }
}

/**
 * Who is in a room. With `own`, you are too while the component is mounted.
 *
 * @example const visitors = usePresence(peer, 'kitchen', { name: 'Ada', state: { typing } })
 */
export function usePresence<State = undefined>(
  peer: Peer | undefined,
  room: string,
  own?: Parameters<Presence<State>['set']>[0]
): readonly Visitor<State>[] {
  const presence = useMemo(() => peer?.presence<State>(room), [peer, room])
  useEffect(() => presence?.set(own), [presence, JSON.stringify(own)])
  return useLive(presence, nobody)
}

/**
 * Whether the writes of a peer or a collection are on a server: all, or those of the key or entry `id`.
 *
 * @example <output>{useSyncState(peer)}</output>
 */
export function useSyncState(of: Peer | CollectionReads<unknown> | undefined, id?: string): SyncState | undefined {
  const collection = of !== undefined && 'list' in of ? of : undefined
  const sync = useMemo(
    () => (of !== undefined && 'list' in of ? of.sync(id) : of?.sync(id === undefined ? undefined : { key: id })),
    [collection?.peer ?? of, collection?.list, id]
  )
  return useLive<SyncState | undefined>(sync, undefined)
}

const nobody: readonly never[] = []
const neverChanges = () => (): void => undefined

function useLive<Value>(live: Live<Value> | undefined, absent: Value): Value {
  return useSyncExternalStore(live?.subscribe ?? neverChanges, live?.snapshot ?? (() => absent), () => absent)
}

type Read = Pick<LiveEntry<unknown>, 'isKnown' | 'error'>

interface FirstRead<State> {
  readonly live: Live<State>
  readonly done: Promise<void>
}

/** React forgets the state of a component that suspends before it mounts. So its watch waits here, by peer and name. */
const firstReads = new WeakMap<object, Map<string, FirstRead<Read>>>()
/** After this time a waiting watch ends. A component that is still suspended then starts another. */
const firstReadMs = 30_000

function useRead<Value, State extends Read>(
  collection: CollectionReads<Value> | undefined,
  part: unknown,
  open: (collection: CollectionReads<Value>) => Live<State>,
  unknown: State,
  suspend = false
): State {
  const name = JSON.stringify([collection?.list, part])
  const read = useMemo((): Partial<FirstRead<State>> => {
    if (collection === undefined) return {}
    return suspend ? firstRead(collection.peer, name, () => open(collection)) : { live: open(collection) }
  }, [collection?.peer, name, suspend])
  if (read.done !== undefined) use(read.done)
  return useLive(read.live, unknown)
}

function firstRead<State extends Read>(peer: object, name: string, open: () => Live<State>): FirstRead<State> {
  const reads = firstReads.get(peer) ?? new Map<string, FirstRead<Read>>()
  firstReads.set(peer, reads)
  if (!reads.has(name)) {
    const live = open()
    const { promise: done, resolve } = Promise.withResolvers<void>()
    const stop = live.subscribe(({ isKnown, error }) => (isKnown || error !== undefined ? resolve() : undefined))
    reads.set(name, { live, done })
    setTimeout(() => {
      reads.delete(name)
      stop()
      resolve()
    }, firstReadMs)
  }
  return reads.get(name) as FirstRead<State>
}
