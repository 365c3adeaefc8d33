/**
 * The *locks* of erased entries. An edit normally wins over a delete that it has not seen. So if Ben
 * ticks a customer offline while she is erased, his write would bring her whole entry back. A lock
 * makes the servers refuse each write that builds on an erased version. Whoever has seen the
 * erasure, or has never read the entry, may create a new entry under the same id.
 *
 * A lock has a hash of the entry's key, and the ids of versions, but no personal data. It stays for
 * ever. A write is checked synchronously, so each server follows the list of locks in memory.
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { partsOf } from '../../dynamo/core/ring/two-part-key.ts'
import { covers, type CausalContext } from '../../dynamo/core/versions/causal-context.ts'
import { formatDot, parseDot, type Dot } from '../../dynamo/core/versions/dot.ts'
import { descends } from '../../dynamo/core/versions/order.ts'
import {
  erasedReason,
  type KeyLocks,
  type LockedWrite,
  type Verdict
} from '../../dynamo/core/write-check.ts'
import type { Peer } from '../../store/api/peer.ts'
import { hooksOf, type PeerHooks } from '../../store/extension/hooks.ts'
import { json } from '../../store/peer/collections/json-codec.ts'
import { majorityOf } from '../agree/paxos.ts'
import { lockIdOf, logAround } from '../keys/lock-ids.ts'
import { reservedKeys } from '../keys/reserved-keys.ts'
import { DiskPurge } from './disk-purge.ts'
import { ancestorsIfMoved } from '../../store/crdt/moved-copies.ts'

/** A *dot* names one write, as `ACTOR:COUNTER`. */
interface Lock {
  /** The erased versions. Each dot also stands for the earlier writes of its actor. */
  readonly erased: readonly string[]
  /** The entry's deletes. A writer who has seen one of them knows that the entry is gone. */
  readonly tombstones: readonly string[]
  /** The erased *editions* of its shared text. A new text under the same id has a new edition. */
  readonly editions: readonly string[]
  /**
   * What recognises the entry's data under other keys: its ancestors (`moved-copies.ts`), and the
   * hash and colon with which the ids of its history records begin.
   */
  readonly traces?: readonly string[]
}

const refusal: Verdict = { status: 'rejected', reason: erasedReason }
const notLoaded: Verdict = {
  status: 'deferred',
  reason: 'The server has yet to learn which entries are erased.'
}
/** The item among the locks whose every change tells all servers to purge their disks. */
const purgeId = 'purge'

const locksIn = (peer: Peer) =>
  peer.collection<Lock>(reservedKeys.erasedEntries, {
    codec: json<Lock>(),
    merge: locks => {
      const all = (field: keyof Lock) =>
        [...new Set(locks.flatMap(lock => lock[field] ?? []))].sort()
      return {
        erased: all('erased'),
        tombstones: all('tombstones'),
        editions: all('editions'),
        traces: all('traces')
      }
    }
  })

/**
 * The edition in the name of a log's item (`integrations/yjs/log-items.ts`). The items of early
 * releases have none, which counts as the edition `''`.
 */
export const editionOf = (item: string): string =>
  /^\d+\.([\da-z]{5})[\w-]{8}\./.exec(item)?.[1] ?? ''

/** For each actor of a context its first or its last write without a gap, and all after a gap. */
function dotsOf({ vector, loose }: CausalContext, which: 'first' | 'last'): readonly Dot[] {
  const ends = [...vector].flatMap(([actor, { counter }]) =>
    counter === 0 ? [] : [{ actor, counter: which === 'first' ? 1 : counter }]
  )
  return [...ends, ...loose]
}

function buildsOnErased(lock: Lock, { seen, before }: LockedWrite): boolean {
  if (lock.tombstones.some(dot => covers(seen.context, parseDot(dot)))) return false
  const erased = lock.erased.map(parseDot)
  // An entry may have been deleted long before its erasure, and its tombstone reaped. The lock then
  // names no versions. Ben's are recognised all the same, because the servers know none of them.
  return dotsOf(seen.context, 'first').some(
    dot =>
      before.siblings.length === 0 ||
      !covers(before.context, dot) ||
      erased.some(({ actor, counter }) => actor === dot.actor && counter >= dot.counter)
  )
}

/** False if the writer has seen exactly what the server has, and so has missed no delete. */
const mayBeLate = ({ key, seen, before }: LockedWrite): boolean =>
  logAround(key) !== undefined ||
  !descends(seen.context, before.context) ||
  !descends(before.context, seen.context)

export class EntryLocks implements KeyLocks {
  readonly #peer: Peer
  readonly #purge: DiskPurge
  readonly #locks = new Map<string, Lock>()
  readonly #traces = new Set<string>()
  #isLoaded = false
  readonly #loading = Promise.withResolvers<void>()
  /** Resolves when the stored locks have been read. */
  readonly loaded: Promise<void> = this.#loading.promise

  /** Makes `peer` enforce the locks until it stops. A further call gives the same object. */
  static of(peer: Peer): EntryLocks {
    const hooks: PeerHooks = hooksOf(peer)
    return (hooks.locks ??= new EntryLocks(peer)) as EntryLocks
  }

  private constructor(peer: Peer) {
    this.#peer = peer
    this.#purge = new DiskPurge(peer)
    void this.#follow()
  }

  covers(key: Uint8Array): boolean {
    return this.#locks.size > 0 && this.#locks.has(lockIdOf(key))
  }

  wasErased(key: Uint8Array): boolean {
    const item = toMapKey(partsOf(key)?.[1] ?? key)
    return this.covers(key) || this.#traces.has(item.slice(0, item.indexOf(':') + 1))
  }

  verdictOn(write: LockedWrite): Verdict | undefined {
    const { key, isBacklog } = write
    const lock = this.#locks.size === 0 ? undefined : this.#locks.get(lockIdOf(key))
    const ancestors = this.#ancestorsOfArrival(write)
    if (ancestors.some(each => this.#traces.has(each))) return refusal
    // Devices send their offline edits as soon as a server starts, which may be before it has read
    // the locks.
    if (lock === undefined)
      return isBacklog && !this.#isLoaded && (mayBeLate(write) || ancestors.length > 0)
        ? notLoaded
        : undefined
    const isLate =
      logAround(key) === undefined
        ? buildsOnErased(lock, write)
        : lock.editions.includes(editionOf(toMapKey(partsOf(key)?.[1] ?? key)))
    return isLate ? refusal : undefined
  }

  /** The ancestors of an entry that this write moves to a vacant key, if they may matter. */
  #ancestorsOfArrival({ value, before }: LockedWrite): readonly string[] {
    if (this.#isLoaded && this.#traces.size === 0) return []
    return before.siblings.some(each => each.value !== undefined) ? [] : ancestorsIfMoved(value)
  }

  #enforce(id: string, lock: Lock): void {
    this.#locks.set(id, lock)
    for (const trace of lock.traces ?? []) this.#traces.add(trace)
  }

  /** Locks the versions that `key` has had so far. Call it just after the entry's delete. */
  async lock(
    key: Uint8Array,
    editions: readonly string[],
    traces: readonly string[] = []
  ): Promise<void> {
    const peer = this.#peer
    const { read, write } = majorityOf(peer)
    const { siblings, context } = await peer.get(key, read)
    const versions = hooksOf(peer).engine?.versionsIn(key, context)
    const id = lockIdOf(key)
    const next = (old: Lock | undefined): Lock => ({
      erased: [
        ...new Set([
          ...(old?.erased ?? []),
          ...(versions ? dotsOf(versions, 'last') : []).map(formatDot)
        ])
      ],
      // The deletes of an earlier erasure are left out. Ben may have seen those, and then a new
      // entry, which is now erased too.
      tombstones: siblings.flatMap(({ value, dot }) => (value === undefined ? [dot] : [])),
      editions: [...new Set([...(old?.editions ?? []), ...editions])],
      traces: [...new Set([...(old?.traces ?? []), ...traces])]
    })
    await locksIn(peer).update(
      id,
      old => {
        // This server enforces the lock at once, without waiting for the feed.
        const lock = next(old)
        this.#enforce(id, lock)
        return lock
      },
      { ...read, ...write }
    )
  }

  /** Has every running server remove the bytes of deleted values from its disk. */
  async purgeDisks(): Promise<void> {
    const peer = this.#peer
    const { read, write } = majorityOf(peer)
    const { context } = await locksIn(peer).get(purgeId, read)
    await locksIn(peer).put(purgeId, context, { erased: [], tombstones: [], editions: [] }, write)
    await this.#purge.run()
  }

  async #follow(): Promise<void> {
    const peer = this.#peer
    try {
      const locks = locksIn(peer)
      for await (const { changes, isCurrent } of peer.changes(locks.list)) {
        for (const { itemText: id = '', siblings } of changes) {
          const { value, error } = locks.decode(id, siblings)
          // A lock that cannot be read is not taken for a deleted one.
          if (value === undefined && error !== undefined) continue
          if (value === undefined) this.#locks.delete(id)
          else if (id !== purgeId) this.#enforce(id, value)
          // The first pages repeat an old order, which must not cost each start a compaction. This
          // server's own order needs none either, because `purgeDisks` runs and awaits that one.
          else if (this.#isLoaded && siblings.some(each => each.writerReplica !== peer.replicaId))
            void this.#purge.run()
        }
        if (isCurrent) this.#markLoaded()
      }
    } catch {
      // A feed fails only if the peer has stopped, or if its ticket does not cover the locks. Such a
      // peer coordinates no writes.
    }
    this.#markLoaded()
  }

  #markLoaded(): void {
    this.#isLoaded = true
    this.#loading.resolve()
  }
}
