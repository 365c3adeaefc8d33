/**
 * Implements `indexOf`, a secondary index of one list on this device. This file has its public
 * calls. Each checks its options, and runs a query (`queries.ts`) on the `RunningIndex`, which the
 * first call starts (`identity/index-family.ts`).
 *
 * A call that returns a promise waits until the index is whole and settled. *Whole* means that it
 * has been through the entire list, and *settled* that it has all that the device can know now.
 * While the list's owners answer, that includes being *current*, which means that the list's change
 * feed has caught up. Only the call `current` waits for that even while the device is offline. A
 * live value does not wait, and shows what there is. `README.md` has the design.
 */
import { StoreError } from '../dynamo/core/errors.ts'
import { RecentMap } from '../dynamo/core/containers/recent-map.ts'
import type { Collection } from '../store/api/collections.ts'
import { PublicPeer } from '../store/peer/peer.ts'
import { OptionReader } from '../store/support/option-reader.ts'
import { untilAborted } from '../store/support/wait.ts'
import { DeviceIndexes } from './device-indexes.ts'
import { indexer, type Recipe } from './entry-rows.ts'
import { identityOf, type Identity } from './identity/identity.ts'
import { IndexFamily, memberKeyOf } from './identity/index-family.ts'
import { keyOfRow } from './key-order.ts'
import { liveQuery } from './live-queries.ts'
import { withOptimisticEntries } from './optimistic-entries.ts'
import { findEntries, findRows } from './queries.ts'
import { checkDefinition, checkQuery } from './query-input.ts'
import type { RunningIndex } from './running-index.ts'
import type {
  Index,
  IndexableCollection,
  IndexDefinition,
  IndexEntries,
  IndexKey,
  IndexProgress
} from './types.ts'

/** Indexes are limited, because each one in use follows its list's changes until its peer stops. */
const indexesMax = 1024

/** What an index was made of. */
export interface Origin<Value> extends Pick<Recipe<Value>, 'functions'> {
  readonly collection: IndexableCollection<Value>
  readonly family: IndexFamily<Value>
  /** Tells the indexes of one family apart. */
  readonly key: string
}

const devices = new WeakMap<object, DeviceIndexes>()
const familiesOfPeers = new WeakMap<object, Map<string, unknown>>()
/**
 * The indexes that each family has handed out, so that a component can call `indexOf` in each
 * render. Each is held by its first open function, so that it goes with an inline one.
 */
const handedOut = new WeakMap<object, WeakMap<object, RecentMap<string, object>>>()
const origins = new WeakMap<object, unknown>()

export const originOf = <Value, Key extends IndexKey>(index: Index<Value, Key>): Origin<Value> =>
  origins.get(index) as Origin<Value>

/**
 * Returns an index of a collection on this device. It is built at its first use, and is known by
 * its function `keys`, so a changed function never gets the old one's results.
 *
 * An expression that uses only its arguments is known by its source, and a visit reads only the
 * entries that it shows. Any other function, such as one that calls a helper or uses an outer
 * variable, may have changed unseen. Each such function object is run once over the whole list, in
 * slices. Promises wait for that, and live entries show meanwhile. So for a long list, make such an
 * index once, and keep it. A variable that changes under one function object is not noticed, so
 * make a new function for each of its values.
 *
 * @throws StoreError `ERR_OPTIONS`; `ERR_OVERLOADED` for more than 1,024 indexes of one peer
 *
 * @example const byTime = indexOf(log, { keys: ({ kind, at }) => [[kind, at]] })
 */
export function indexOf<Value, const Key extends IndexKey>(
  collection: IndexableCollection<Value>,
  definition: IndexDefinition<Value, Key>
): Index<Value, Key> {
  checkDefinition(definition)
  const { name, version, keys } = definition
  const keyBatches: Recipe<Value>['keyBatches'] = (value, entry) => [keys(value, entry)]
  return indexBy(collection, { name, version, functions: [keys], keyBatches })
}

export function indexBy<Value, Key extends IndexKey = IndexKey>(
  collection: IndexableCollection<Value>,
  recipe: Recipe<Value>
): Index<Value, Key> {
  if (!(collection?.peer instanceof PublicPeer) || typeof collection.decode !== 'function')
    throw new StoreError(
      'ERR_OPTIONS',
      'indexOf needs a collection, as peer.collection returns it.'
    )
  const { name, version, functions, keyBatches } = recipe
  checkDefinition({ name, version, keys: keyBatches })
  const identity = identityOf(collection, recipe)
  const { openFunctions } = identity
  const family = familyOf(collection.peer, collection, identity)
  const key = memberKeyOf(openFunctions)
  const holder = openFunctions[0] ?? family
  const holders = handedOut.get(family) ?? new WeakMap<object, RecentMap<string, object>>()
  const indexes = holders.get(holder) ?? new RecentMap<string, object>(16)
  handedOut.set(family, holders.set(holder, indexes))
  let index = indexes.get(key)
  if (index === undefined) {
    const indexEntry = indexer(collection, recipe, family.observers)
    index = callsOf(collection, signal => family.use(key, indexEntry, signal))
    indexes.set(key, index)
    origins.set(index, { collection, family, key, functions } satisfies Origin<Value>)
  }
  return index as Index<Value, Key>
}

function familyOf<Value>(
  peer: PublicPeer,
  { list, isEncrypted, keyIds }: IndexableCollection<Value>,
  identity: Identity
): IndexFamily<Value> {
  const families = familiesOfPeers.get(peer) ?? new Map<string, unknown>()
  familiesOfPeers.set(peer, families)
  // An index reads by the collection that has made it, so other encryption keys need another.
  const key = JSON.stringify([identity.inVisit, isEncrypted, keyIds])
  if (families.has(key)) return families.get(key) as IndexFamily<Value>
  if (families.size >= indexesMax)
    throw new StoreError(
      'ERR_OVERLOADED',
      `A peer can have ${indexesMax} indexes. Let one index serve several queries, by the first part of its keys.`
    )
  const isOpen = identity.openFunctions.length > 0
  const source = { list, identity: identity.stored, isEncrypted: isEncrypted === true, isOpen }
  const family = new IndexFamily<Value>(() => deviceOf(peer), source)
  families.set(key, family)
  return family
}

function deviceOf(peer: PublicPeer): DeviceIndexes {
  const device =
    devices.get(peer) ?? new DeviceIndexes(peer, PublicPeer.internalsOf(peer).engineLink)
  devices.set(peer, device)
  return device
}

/** The public object. `start` returns the running index, which is in use until the signal aborts. */
function callsOf<Value>(
  collection: Pick<Collection<Value>, 'liveEntry'>,
  start: (signal: AbortSignal) => RunningIndex<Value>
): Index<Value> {
  const listOptions = ['reverse', 'limit']
  const inUse = <Result>(work: (running: RunningIndex<Value>) => Promise<Result>) => {
    const done = new AbortController()
    return work(start(done.signal)).finally(() => done.abort())
  }
  /**
   * Runs a query on a whole and settled index, and again if the index has restarted meanwhile. An
   * offline client with a part of the list cannot finish a check, so that is not waited for.
   */
  const whenWhole = <Result>(
    signal: AbortSignal | undefined,
    query: (running: RunningIndex<Value>) => Promise<Result>
  ): Promise<Result> =>
    inUse(async running => {
      const isReady = (): boolean =>
        running.isSettled && (running.isWhole || running.isBeingChecked)
      for (;;) {
        await until(running, isReady, signal)
        const { generation } = running
        const result = await untilAborted([signal], () => query(running))
        if (result !== undefined && isReady() && running.generation === generation) return result
      }
    })
  const noEntries: IndexEntries<Value> = {
    entries: [],
    isWhole: false,
    hasMore: false,
    unreadable: []
  }
  const noProgress: Omit<IndexProgress, 'isKnown' | 'error'> = {
    isWhole: false,
    isCurrent: false,
    entries: 0,
    storageError: undefined
  }
  return {
    entries: async options => {
      const query = checkQuery('entries', options, [...listOptions, 'signal'])
      const { changesAt: _, ...result } = await whenWhole(query.signal, running =>
        findEntries(running, query)
      )
      return result
    },
    keys: async options => {
      const query = checkQuery('keys', options, [...listOptions, 'signal'])
      const { rows, isWhole, hasMore, unreadable } = await whenWhole(query.signal, running =>
        findRows(running, query, 'each key')
      )
      return {
        keys: rows.map(({ id, row }) => ({ key: keyOfRow(row), id })),
        isWhole,
        hasMore,
        unreadable
      }
    },
    count: async options => {
      const query = checkQuery('count', options, ['signal'])
      const { rows, isWhole } = await whenWhole(query.signal, running =>
        findRows(running, query, 'each entry')
      )
      if (isWhole) return rows.length
      throw new StoreError(
        'ERR_NOT_KNOWN_YET',
        'This device has only a part of the list, so it cannot check the index against its function. Count again when it is online, or call entries(), which gives that part with isWhole: false.'
      )
    },
    live: options => {
      const query = checkQuery('live', options, listOptions)
      const indexed = liveQuery(start, noEntries, (running, read, { entries }) =>
        findEntries(running, query, read, entries)
      )
      return withOptimisticEntries(indexed, collection)
    },
    liveCount: options => {
      const query = checkQuery('liveCount', options, [])
      return liveQuery<Value, { count: number; isWhole: boolean }>(
        start,
        { count: 0, isWhole: false },
        async running => {
          const { rows, isWhole, changesAt } = await findRows(running, query, 'each entry')
          return { count: rows.length, isWhole, changesAt }
        }
      )
    },
    progress: () =>
      liveQuery(start, noProgress, running =>
        running.reading(async () => {
          const { isWhole, isCurrent, entries, storageError } = running
          return { isWhole, isCurrent: isWhole && isCurrent, entries, storageError }
        })
      ),
    current: async options => {
      const reader = new OptionReader('current options', options, ['signal'])
      const signal = reader.signal('signal')
      reader.finish()
      await inUse(async running => {
        // The index follows the list's change feed. Even a feed that has caught up may not have
        // delivered the very latest change yet. A restart makes it catch up anew, after this call.
        if (running.isCurrent) running.restart()
        await until(
          running,
          () => running.isWhole && running.isSettled && running.isCurrent,
          signal
        )
        await running.flush()
      })
    }
  }
}

/**
 * Waits until the condition holds. It throws if the signal aborts, the peer stops, or the list's
 * change feed fails during the wait. An error from before the call does not end the wait.
 */
async function until<Value>(
  running: RunningIndex<Value>,
  holds: () => boolean,
  signal: AbortSignal | undefined
): Promise<void> {
  const earlierError = running.error
  for (;;) {
    running.device.stopped.throwIfAborted()
    if (signal?.aborted === true)
      throw new StoreError('ERR_ABORTED', 'The wait for an index was aborted.', {
        cause: signal.reason
      })
    if (holds()) return
    if (running.error !== undefined && running.error !== earlierError) throw running.error
    const changed = Promise.withResolvers<unknown>()
    running.watchers.add(changed.resolve)
    await untilAborted([signal], () => changed.promise)
    running.watchers.delete(changed.resolve)
  }
}
