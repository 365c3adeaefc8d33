/**
 * Tracks the keys that have an offline write: one that the app already relies on, and that no peer
 * has acknowledged yet. The outbox (`outbox.ts`) owns this class, and tells it of each change.
 *
 * To the application, such a write looks like Dynamo's hinted handoff, with this device holding the
 * hint. Say that Ada writes the key "cart" on a train. `keys()` then lists "cart", `status().hints`
 * counts it, and her peer emits `key:changed` and `hint:stored`. When the write has been
 * acknowledged, the peer emits `hint:delivered`.
 *
 * In the outbox's terms, an offline write is both *waiting*, which means not yet acknowledged, and
 * *accepted*, which means that its failure can no longer be reported by rejecting the app's call.
 * The peer's status calls such writes `Unsent`. A *name* is a key as a string (`toMapKey`).
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import type { StoredRecord } from '../../../dynamo/core/versions/record.ts'
import type { PeerEvents } from '../../api/events.ts'
import type { Unsent } from '../../engine/cluster/status.ts'
import type { Run } from '../../engine/driver/run.ts'
import type { CheckedListing } from '../../engine/input/call-input.ts'
import type { Entries } from './entries.ts'
import type { OutboxEntry } from './entry.ts'

interface OfflineKey {
  /** The key's latest offline write. */
  readonly latest: OutboxEntry
  readonly partition: number
  /**
   * True if this peer's replica seems to have no copy of the key. `status().keys` adds such keys to
   * the replica's own count. It is a guess that needs no read of the disk. A key counts as new if
   * the writer has seen no earlier version of it. It also counts as new if the replica is not
   * expected to have it: this peer does not own the key, or has not yet received the key's whole
   * partition.
   */
  readonly isNew: boolean
}

export class OfflineKeys implements Unsent {
  readonly byPartition = new Map<number, { readonly count: number; readonly bytes: number }>()
  newKeys = 0
  readonly #dependencies: Pick<Run, 'protocol' | 'events'>
  readonly #entries: Entries
  readonly #byName = new Map<string, OfflineKey>()
  /**
   * The sorted keys of `#byName`. They are cached, so that each page of a listing need not sort.
   */
  #sortedNames: readonly string[] | undefined

  constructor(dependencies: Pick<Run, 'protocol' | 'events'>, entries: Entries) {
    this.#dependencies = dependencies
    this.#entries = entries
  }

  /**
   * Call when the outbox entries of this key may have changed. It updates the counts, and emits
   * `hint:stored` when the key gets its first offline write, and `hint:delivered` when it has none
   * left.
   */
  update({ key, name }: Pick<OutboxEntry, 'key' | 'name'>): void {
    const { protocol } = this.#dependencies
    const entries = this.#entries.of(name)
    const before = this.#byName.get(name)
    const latest = entries.findLast(entry => entry.isAcceptedAndWaiting)
    if (latest === before?.latest) return
    if (before !== undefined) this.#count(before, -1)
    if (latest === undefined) this.#byName.delete(name)
    else {
      const isNew = before?.isNew ?? (latest.seen.context.vector.size === 0 || !protocol.holds(key))
      const after = { latest, partition: before?.partition ?? protocol.partitionOf(key), isNew }
      this.#byName.set(name, after)
      this.#count(after, 1)
    }
    this.#emit('key:changed', () => [{ key: key.slice() }])
    const wasAndIsOffline = before !== undefined && latest !== undefined
    if (wasAndIsOffline) return
    this.#sortedNames = undefined
    // A refused write has its own event.
    if (latest === undefined && entries.some(({ stage }) => stage === 'refused')) return
    this.#emit(latest === undefined ? 'hint:delivered' : 'hint:stored', () =>
      protocol
        .owners(key)
        .flatMap(target => (target === protocol.peerId ? [] : [{ target, key: key.slice() }]))
    )
  }

  /** Returns the keys with an offline write that have this prefix and follow `after`, in order. */
  keysIn({ prefix, after }: CheckedListing): readonly Uint8Array[] {
    const start = toMapKey(prefix)
    const last = after && toMapKey(after)
    this.#sortedNames ??= [...this.#byName.keys()].sort()
    const names = this.#sortedNames.filter(
      name => name.startsWith(start) && (last === undefined || name > last)
    )
    return names.flatMap(name => this.#byName.get(name)?.latest.key ?? [])
  }

  /** Returns the stored record with the key's waiting writes applied to it. */
  onTop(key: Uint8Array, stored: StoredRecord): StoredRecord {
    const waiting = this.#entries.ofKey(key).filter(({ stage }) => stage === 'waiting')
    return waiting.reduce(
      (record, entry) => (entry.isIn(record) ? record : entry.onTopOf(record)),
      stored
    )
  }

  /**
   * Emits an event in a microtask. A listener may write, so it must not run while the outbox is
   * half-way through a change.
   */
  #emit<Name extends keyof PeerEvents>(
    name: Name,
    details: () => readonly PeerEvents[Name][]
  ): void {
    const { events } = this.#dependencies
    if (events.hears(name))
      for (const detail of details()) void Promise.resolve().then(() => events.emit(name, detail))
  }

  #count({ latest, partition, isNew }: OfflineKey, sign: 1 | -1): void {
    const { count = 0, bytes = 0 } = this.byPartition.get(partition) ?? {}
    if (count + sign === 0) this.byPartition.delete(partition)
    else
      this.byPartition.set(partition, { count: count + sign, bytes: bytes + sign * latest.bytes })
    if (isNew) this.newKeys += sign
  }
}
