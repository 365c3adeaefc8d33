/** Connects a watch to a running peer: how it reads a key or a range there, and how it hears of changes. */
import type { KeyPatch, RangePatch } from './patches.ts'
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

function keyChanges(peer: WatchedPeer, key: Uint8Array, signal: AbortSignal | undefined): AsyncIterable<WatchChange> {
  return watch(peer, { key, isList: false }, signal, {
    read: (shown, asked) => peer.requests.peek(key, shown?.record, asked),
    kept: () => peer.requests.kept(key),
    merged: mergedReading,
    version: versionOfReading,
    change: reading => keyChange(peer.run, key, reading)
  })
}

function rangeChanges(peer: WatchedPeer, range: CheckedRange, signal: AbortSignal | undefined): AsyncIterable<RangeChange> {
  return watch<RangeReading, RangeChange>(peer, { key: listPrefix(range.list), isList: true }, signal, {
    read: (shown, asked) => peer.requests.peekRange(range, shown, asked),
    kept: () => peer.requests.keptRange(range),
    // The read has merged what was shown, item by item.
    merged: (_shown, read) => read,
    version: ({ items, next }) => JSON.stringify([next === undefined, items.map(({ reading }) => versionOfReading(reading))]),
    change: reading => rangeChange(peer.run, reading)
  })
}

interface Stream {
  limit: number
  mark: number
  restart(): void
}

const streams = new Map<string, Stream>()

export function resizeWatch(id: string, limit: number): void {
  if (streams.has(id)) Object.assign(streams.get(id) as Stream, { limit }).restart()
}

export function markWatch(id: string, mark: number): void {
  if (streams.has(id)) Object.assign(streams.get(id) as Stream, { mark }).restart()
}

async function* restarting<Change extends Sourced>(
  peer: WatchedPeer,
  { id, limit, signal }: { id: string; limit: number; signal: AbortSignal | undefined },
  changes: (limit: number, signal: AbortSignal) => AsyncIterable<Change>
): AsyncGenerator<Change & { isKnown: boolean; isEditable: boolean; mark: number }> {
  let restarted = new AbortController()
  const stream: Stream = { limit, mark: 0, restart: () => restarted.abort() }
  streams.set(id, stream)
  try {
    for (; ; restarted = new AbortController()) {
      const { mark } = stream
      for await (const change of changes(stream.limit, AbortSignal.any([signal ?? restarted.signal, restarted.signal])))
        yield Object.assign(change, { isKnown: true, isEditable: change.from === 'owners' || peer.run.connectivity.isOnItsOwn, mark })
      if (!restarted.signal.aborted || signal?.aborted === true) return
    }
  } finally {
    streams.delete(id)
  }
}

export function watchKey(peer: WatchedPeer, key: Uint8Array, id: string, signal: AbortSignal | undefined): AsyncIterable<KeyPatch> {
  return restarting(peer, { id, limit: 1, signal }, (_limit, over) => keyChanges(peer, key, over))
}

export async function* watchList(
  peer: WatchedPeer,
  range: CheckedRange,
  id: string,
  signal: AbortSignal | undefined
): AsyncGenerator<RangePatch> {
  const changes = restarting(peer, { id, limit: range.limit, signal }, (limit, over) =>
    rangeChanges(peer, { ...range, limit: Math.min(limit, 10_000) }, over)
  )
  for await (const { entries, ...view } of changes) yield { isFirst: true, changed: entries, removed: [], view }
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
