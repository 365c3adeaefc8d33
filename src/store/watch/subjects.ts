/** Connects a watch to a running peer: how it reads a key or a range there, and how it hears of changes. */
import { toMapKey } from '../../core/bytes.ts'
import type { RangePatch } from './patches.ts'
import { listPrefix } from '../../core/ring/two-part-key.ts'
import { watchName, type Watched } from '../../protocol/requests/watch-server.ts'
import type { RangeChange, WatchChange } from '../api/requests.ts'
import type { Watchers } from '../engine/reporter.ts'
import type { Run } from '../engine/run.ts'
import type { CheckedRange } from '../input/options.ts'
import type { RangeReading } from '../requests/ranges.ts'
import type { Requests } from '../requests/requests.ts'
import { keyChange, rangeChange } from '../requests/sealed-results.ts'
import { mergedReading, versionOfReading, watchChanges, type Sourced, type WatchSubject } from './watch.ts'

/** A watch outlives the loss of a storage, so it asks for the current `run` and `requests` each time. */
interface WatchedPeer {
  readonly run: Run
  readonly requests: Requests
  readonly watchers: Watchers
  readonly isStopped: boolean
}

export function watchKey(peer: WatchedPeer, key: Uint8Array, signal: AbortSignal | undefined): AsyncIterable<WatchChange> {
  return watch(peer, { key, isList: false }, signal, {
    read: (shown, asked) => peer.requests.peek(key, shown?.record, asked),
    kept: () => peer.requests.kept(key),
    merged: mergedReading,
    version: versionOfReading,
    change: reading => keyChange(peer.run, key, reading)
  })
}

export function watchRange(peer: WatchedPeer, range: CheckedRange, signal: AbortSignal | undefined): AsyncIterable<RangeChange> {
  return watch<RangeReading, RangeChange>(peer, { key: listPrefix(range.list), isList: true }, signal, {
    read: (shown, asked) => peer.requests.peekRange(range, shown, asked),
    kept: () => peer.requests.keptRange(range),
    // The read has merged what was shown, item by item.
    merged: (_shown, read) => read,
    version: ({ items, next }) => JSON.stringify([next === undefined, items.map(({ reading }) => versionOfReading(reading))]),
    change: reading => rangeChange(peer.run, reading)
  })
}

const windows = new Map<string, (limit: number) => void>()

export function resizeWatch(id: string, limit: number): void {
  windows.get(id)?.(limit)
}

export async function* watchList(
  peer: WatchedPeer,
  range: CheckedRange,
  id: string,
  signal: AbortSignal | undefined
): AsyncGenerator<RangePatch> {
  let { limit } = range
  let shown: Map<string, { readonly item: Uint8Array; readonly version: string }> | undefined
  try {
    for (let resized = new AbortController(); ; resized = new AbortController()) {
      windows.set(id, to => ((limit = to), resized.abort()))
      const over = AbortSignal.any(signal === undefined ? [resized.signal] : [signal, resized.signal])
      for await (const { entries, ...view } of watchRange(peer, { ...range, limit }, over)) {
        const before = shown
        const now = new Map(entries.map(({ item, siblings }) => [toMapKey(item), { item, version: siblings.map(({ dot }) => dot).join() }]))
        shown = now
        const changed = entries.filter(({ item }) => before?.get(toMapKey(item))?.version !== now.get(toMapKey(item))?.version)
        const removed = [...(before ?? [])].flatMap(([name, { item }]) => (now.has(name) ? [] : [item]))
        yield { isFirst: before === undefined, changed, removed, view }
      }
      if (!resized.signal.aborted) return
    }
  } finally {
    windows.delete(id)
  }
}

function watch<State extends Sourced, Change>(
  peer: WatchedPeer,
  watched: Watched,
  signal: AbortSignal | undefined,
  subject: WatchSubject<State, Change>
): AsyncIterable<Change> {
  return watchChanges({
    ...subject,
    signal,
    clock: peer.run.clock,
    isCutOff: () => !peer.run.connectivity.isOnline,
    tombstoneGraceMs: peer.run.protocol.tombstoneGraceMs,
    absences: () => peer.run.protocol.absences,
    subscribe: changed => subscribe(peer, watched, changed),
    follow: () => peer.run.protocol.follow(watched),
    isFollowed: () => peer.run.protocol.isFollowed(watched),
    isStopped: () => peer.isStopped
  })
}

function subscribe(peer: WatchedPeer, watched: Watched, changed: () => void): () => void {
  const { watchers } = peer
  const name = watchName(watched)
  const set = watchers.get(name) ?? new Set()
  watchers.set(name, set)
  set.add(changed)
  return () => {
    if (!set.delete(changed) || set.size > 0) return
    watchers.delete(name)
    peer.run.protocol.unfollow(watched)
  }
}
