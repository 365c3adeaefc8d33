/**
 * Implements `indexOf`, a secondary index of one list on this device. This file has its public
 * calls. Each checks its options, and runs a query (`queries.ts`) on the `RunningIndex`, which the
 * first call starts.
 *
 * A call that returns a promise waits until the index is whole and settled. *Whole* means that it
 * has been through the entire list, and *settled* that it has all that the device can know now.
 * While the list's owners answer, that includes being *current*, which means that the list's change
 * feed has caught up. Only the call `current` waits for that even while the device is offline. A
 * live value does not wait, and shows what there is. `README.md` has the design.
 */
import { StoreError } from '../dynamo/core/errors.ts'
import type { Collection } from '../store/api/collections.ts'
import { PublicPeer } from '../store/peer/peer.ts'
import { OptionReader } from '../store/support/option-reader.ts'
import { untilAborted } from '../store/support/wait.ts'
import { DeviceIndexes } from './device-indexes.ts'
import { indexer } from './entry-rows.ts'
import { keyOfRow } from './key-order.ts'
import { liveQuery } from './live-queries.ts'
import { withOptimisticEntries } from './optimistic-entries.ts'
import { findEntries, findRows } from './queries.ts'
import { checkDefinition, checkQuery } from './query-input.ts'
import { RunningIndex } from './running-index.ts'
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

const devices = new WeakMap<object, DeviceIndexes>()
/**
 * The indexes that each peer has handed out, so that a component can call `indexOf` in each render.
 */
const indexesOfPeers = new WeakMap<object, Map<string, unknown>>()

/**
 * Returns an index of a collection on this device. It is built at its first use, and an unfinished
 * build goes on in the next visit. It is the same object for the same list, name and version.
 *
 * @throws StoreError `ERR_OPTIONS`; `ERR_OVERLOADED` for more than 1,024 indexes of one peer
 *
 * @example const byTime = indexOf(log, { name: 'time', keys: ({ kind, at }) => [[kind, at]] })
 */
export function indexOf<Value, const Key extends IndexKey>(
  collection: IndexableCollection<Value>,
  definition: IndexDefinition<Value, Key>
): Index<Value, Key> {
  const { peer, list, version: valueVersion = 1, isEncrypted = false, keyIds } = { ...collection }
  if (!(peer instanceof PublicPeer) || typeof collection.decode !== 'function')
    throw new StoreError(
      'ERR_OPTIONS',
      'indexOf needs a collection, as peer.collection returns it.'
    )
  const { name, version } = checkDefinition(definition)
  const identity = JSON.stringify([list, name, version, valueVersion])
  const indexes = indexesOfPeers.get(peer) ?? new Map<string, unknown>()
  indexesOfPeers.set(peer, indexes)
  // An index reads by the collection that has made it, so other encryption keys need another.
  const key = JSON.stringify([identity, isEncrypted, keyIds])
  if (indexes.has(key)) return indexes.get(key) as Index<Value, Key>
  if (indexes.size >= indexesMax)
    throw new StoreError(
      'ERR_OVERLOADED',
      `A peer can have ${indexesMax} indexes. Let one index serve several queries, by the first part of its keys.`
    )
  const source = { list, identity, isEncrypted, index: indexer(collection, definition) }
  let running: RunningIndex<Value> | undefined
  const index = callsOf(collection, () => (running ??= new RunningIndex(deviceOf(peer), source)))
  indexes.set(key, index)
  return index as unknown as Index<Value, Key>
}

function deviceOf(peer: PublicPeer): DeviceIndexes {
  const device =
    devices.get(peer) ?? new DeviceIndexes(peer, PublicPeer.internalsOf(peer).engineLink)
  devices.set(peer, device)
  return device
}

/** The public object. `start` returns the running index, and starts it if need be. */
function callsOf<Value>(
  collection: Pick<Collection<Value>, 'liveEntry'>,
  start: () => RunningIndex<Value>
): Index<Value> {
  const listOptions = ['reverse', 'limit']
  /** Runs a query on a whole and settled index, and again if the index has restarted meanwhile. */
  const whenWhole = async <Result>(
    signal: AbortSignal | undefined,
    query: (running: RunningIndex<Value>) => Promise<Result>
  ): Promise<Result> => {
    const running = start()
    const isReady = (): boolean => running.isWhole && running.isSettled
    for (;;) {
      await until(running, isReady, signal)
      const { generation } = running
      const result = await untilAborted([signal], () => query(running))
      if (result !== undefined && isReady() && running.generation === generation) return result
    }
  }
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
      return (await whenWhole(query.signal, running => findRows(running, query, 'each entry'))).rows
        .length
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
      const running = start()
      // The index follows the list's change feed. Even a feed that has caught up may not have
      // delivered the very latest change yet. A restart makes it catch up anew, after this call.
      if (running.isCurrent) running.restart()
      await until(running, () => running.isWhole && running.isSettled && running.isCurrent, signal)
      await running.flush()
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
