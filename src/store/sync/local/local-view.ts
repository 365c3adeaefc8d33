/**
 * The local view of a key or a range: the confirmed state, with the device's own writes on top.
 * `README.md` has the design.
 *
 * The confirmed state is what owners have answered or acknowledged. It is on the disk, as cached
 * copies or in the replica, and for what is watched also in memory. Every answer to a read passes
 * through here, so reads, watches and the outbox all see the same. The pages of a feed go to their
 * watch first, which stores their records with `keep`.
 *
 * A *span* is an interval of a list's keys. It is *complete* if the device has all its items as of
 * one moment. A peer with a full replica stores no cached copies.
 *
 * The view has three helpers. `cache` stores the cached copies, `stored` reads them together with
 * the replica, and `overlay` is the outbox, which has the own writes. A *name* is a key as a
 * string.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { isStoreError } from '../../../dynamo/core/errors.ts'
import { itemKey, partsOf } from '../../../dynamo/core/ring/two-part-key.ts'
import {
  emptyRecord,
  mergeRecords,
  type StoredRecord,
  type WholeRecord
} from '../../../dynamo/core/versions/record.ts'
import {
  decodeRow,
  keyOfRow,
  prefixes,
  rowKey
} from '../../../dynamo/protocol/machine/storage-layout.ts'
import { hasAll } from '../../../dynamo/protocol/requests/quorum-read.ts'
import type { Run } from '../../engine/driver/run.ts'
import type { CheckedRange } from '../../engine/input/options.ts'
import { withHiddenWritesNamed } from './hidden-writes.ts'
import type { CachedCopies } from './cached-copies.ts'
import type { Overlay } from './overlay.ts'
import { ReadPages } from './read-pages.ts'
import { isCovered, readSpan, spanOf, type Span } from './spans.ts'
import { hasValue, StoredView, type LocalRangeOptions, type StoredRange } from './stored-view.ts'

/** A watch as the view sees it. It has the confirmed state of its key or list in memory. */
export interface ViewWatch {
  /** `undefined` if it does not know the key. */
  confirmed(key: Uint8Array): WholeRecord | undefined
  /** True while it would hear of a change of the key, and has missed none. */
  isCurrent(key: Uint8Array): boolean
  /**
   * Called when the owners have answered a read of the key. Returns the confirmed state after that,
   * or `undefined` if the watch does not have the key in memory.
   */
  applyAnswer(key: Uint8Array, record: WholeRecord): WholeRecord | undefined
  /**
   * Called when some owner has stored these writes. That says nothing about the key's other writes.
   */
  mergeWrites(key: Uint8Array, record: WholeRecord): void
  /** Called when the owners have lost the key. A watch of one key finds that out by itself. */
  dropLost?(key: Uint8Array): void
  /** Called when this device's own writes of the key have changed. */
  ownWritesChanged(key: Uint8Array): void
  /** Called when the replica has stored this record, which is empty if it has dropped its copy. */
  replicaStored(key: Uint8Array, record: StoredRecord): void
  /** Called when the replica has dropped this record, which may be a tombstone. */
  markDropped(key: Uint8Array, record: StoredRecord): void
  /** The spans of a list in which it hears of every new item, and has missed none. */
  readonly currentSpans?: readonly Span[]
  /** See {@link LocalView.recordArrival}. */
  recordArrival?(name: string, current: readonly Span[]): void
}

export interface KnownKey {
  /** The record as callers see it, with this device's own writes on top. */
  readonly record: WholeRecord
  readonly confirmed: WholeRecord
  readonly isCurrent: boolean
}

/** The answer of owners to a read. */
export interface Answer {
  readonly record: WholeRecord
  /** A copy in the replica here that some owner has not received yet. */
  readonly hintedCopy: WholeRecord | undefined
  /** True if the replica here has all of the answer. */
  readonly isHere: boolean | undefined
}

interface ReplicaChange {
  readonly key: Uint8Array
  readonly record: StoredRecord
  readonly before: StoredRecord | undefined
}

const noWatches: readonly ViewWatch[] = []

export class LocalView {
  readonly cache: CachedCopies
  readonly stored: StoredView
  readonly overlay: Overlay
  /** Joins the consecutive pages of a range read into one complete span (`read-pages.ts`). */
  readonly pages: ReadPages
  /**
   * Returns the watches that a key concerns. Watches outlive this run and its view, so they set
   * this function themselves.
   */
  watchesOf: (key: Uint8Array) => readonly ViewWatch[] = () => noWatches
  /**
   * These are called whenever more of a watched list may have become current. When the watch of a
   * single key has become current, they are called with that key.
   */
  readonly onCurrent = new Set<(key?: Uint8Array) => void>()
  readonly #dependencies: Pick<Run, 'protocol' | 'storage' | 'options'>
  /**
   * The keys that are being read from the disk. If owners answer for such a key meanwhile, the disk
   * is read again. Otherwise the caller could get an older value than another caller has just got.
   */
  readonly #diskReads = new Map<string, { readers: number; answers: number }>()

  constructor(
    dependencies: Pick<Run, 'protocol' | 'storage' | 'clock' | 'options'>,
    cache: CachedCopies,
    overlay: Overlay
  ) {
    const { storage, clock, protocol } = dependencies
    const damaged = (row: Uint8Array): void => {
      // The first byte of a row's key says whether the row is a cached copy or the replica's.
      if (row[0] === prefixes.kept[0]) cache.forgetDamaged(keyOfRow(row))
      else protocol.damaged(row)
      if (row[0] === prefixes.row[0]) cache.invalidateListOf(keyOfRow(row))
    }
    this.#dependencies = dependencies
    this.cache = cache
    this.pages = new ReadPages(cache, clock)
    this.overlay = overlay
    this.stored = new StoredView({
      rows: storage,
      isFullReplica: () => protocol.isFullReplica,
      unwritten: cache.unwritten,
      firstScan: cache.firstScan,
      clock,
      leadMs: () => protocol.clockLeadMs,
      own: overlay,
      damaged
    })
  }

  /**
   * Loads the index of the cache. A full replica needs no cached copies, so it then deletes any
   * that it finds: those of release 0.8.0 and before, and those from a time when this device had
   * the weight 0 in the ring, and so owned no keys.
   */
  async load(): Promise<void> {
    await this.cache.load()
    if (this.#dependencies.protocol.isFullReplica) this.cache.forgetCopies()
  }

  /** What is known of a key, without the network. `undefined` if that is nothing. */
  async find(key: Uint8Array): Promise<KnownKey | undefined> {
    // This is taken before the disk is read, because the group's data may arrive meanwhile.
    const { isNewcomer } = this.#dependencies.protocol
    // A key in a complete span is absent if it has no row, but only if the disk could be read.
    const orAbsent = (found: WholeRecord | undefined): WholeRecord | undefined =>
      found ?? (this.cache.isInCompleteSpan(key) ? emptyRecord : undefined)
    const stored =
      this.#inMemory(key) === undefined
        ? await this.#fromDisk(key).then(orAbsent, () => undefined)
        : undefined
    // A watch may have learned the key during that read.
    const confirmed =
      this.#inMemory(key) ?? stored ?? (this.overlay.has(key) ? emptyRecord : undefined)
    if (confirmed === undefined) return undefined
    const record = this.stored.shown(key, confirmed)
    if (isNewcomer && record.siblings.length === 0) return undefined
    return { record, confirmed, isCurrent: this.isCurrent(key) }
  }

  /** True while a watch keeps the key up to date, also if it is absent. */
  isCurrent(key: Uint8Array): boolean {
    return this.watchesOf(key).some(watch => watch.isCurrent(key))
  }

  /**
   * True if the view needs no cached copy of the key and none of its writes. That holds at a server
   * which has the only replica of every key, because that replica is never stale. A watched key is
   * an exception, since its watch may lag behind the replica.
   */
  isLeftToReplica(key: Uint8Array): boolean {
    return (
      this.#dependencies.protocol.isLoneServer &&
      !this.overlay.has(key) &&
      this.watchesOf(key).length === 0
    )
  }

  /** What is known of a range, without the network. `undefined` if that is nothing. */
  async range(
    range: CheckedRange,
    more: Omit<LocalRangeOptions, 'spans'>
  ): Promise<StoredRange | undefined> {
    await this.cache.load()
    const found = await this.stored.range(range, { ...more, spans: this.cache.spans(range.list) })
    // The spans are looked at again, because the scan may have met a damaged row or a new item.
    return (
      found && {
        ...found,
        isWhole:
          this.isReplicaWhole(range.list) ||
          (found.isWhole && isCovered(this.cache.spans(range.list), readSpan(range, found.next)))
      }
    )
  }

  /**
   * The keys of a range that this device has shown or written, as strings (`toMapKey`) in ascending
   * order. Owners may no longer have them, or not yet.
   */
  async namesIn(range: CheckedRange): Promise<readonly string[]> {
    await this.cache.load()
    const span = spanOf(range)
    const cached = this.cache.items(range.list)
    const names = this.cache.itemsIn(range.list, span)
    const onlyWritten = new Set(this.overlay.namesIn(span).filter(name => !cached.has(name)))
    return onlyWritten.size === 0 ? names : [...names, ...onlyWritten].sort()
  }

  /**
   * True if the replica here can be trusted to have every item of the list. A device's replica
   * cannot, if the list has other owners. A device is often away, and on its return may get new
   * writes before those that it has missed. It relies on its complete spans instead.
   */
  isReplicaWhole(list: Uint8Array): boolean {
    // All items of a list have the same owners, so a made-up item stands for the list.
    const anyItem = itemKey(list, Uint8Array.of(0))
    if (!this.#dependencies.protocol.hasReceived(anyItem)) return false
    return this.#dependencies.protocol.holds(anyItem) && !this.#mayMissWrites(anyItem)
  }

  /**
   * Takes the owners' answer to a read. Returns the confirmed state, which is newer than the answer
   * if a watch knows more.
   */
  applyAnswer(key: Uint8Array, { record, hintedCopy, isHere }: Answer): WholeRecord {
    const answer = hintedCopy === undefined ? record : mergeRecords(record, hintedCopy)
    this.recordArrival(key, record, isHere === true)
    let inMemory: WholeRecord | undefined
    for (const watch of this.watchesOf(key)) {
      const result = watch.applyAnswer(key, answer)
      inMemory ??= result
    }
    const confirmed = inMemory ?? answer
    this.keep(key, confirmed, isHere === true && hasAll(answer, confirmed))
    // The outbox hears what the owners have answered, without the hinted copy, which some owner
    // lacks.
    this.overlay.confirmed(key, record)
    return confirmed
  }

  /**
   * Call before a record from owners is applied. Say that a device has all messages of a chat up to
   * 99, in a complete span that reaches to the end of the list. It then reads number 199 alone. If
   * the span stayed complete, the device would show 199 right after 99, although others may lie in
   * between. So the complete spans around a new item are cut short. That is not needed within the
   * `current` spans, where a live feed brings every new item. This device's own writes say nothing
   * about other writers, and cut no span.
   */
  recordArrival(
    key: Uint8Array,
    record: StoredRecord,
    isInReplica: boolean,
    current?: readonly Span[]
  ): void {
    if (!hasValue(record) || this.overlay.has(key)) return
    const watches = this.watchesOf(key)
    const spans = current ?? watches.flatMap(({ currentSpans = [] }) => currentSpans)
    for (const watch of watches) watch.recordArrival?.(toMapKey(key), spans)
    if (!isInReplica) this.cache.recordArrival(key, spans)
  }

  /**
   * Stores the confirmed state of a key as a cached copy, unless the replica has it. An absent key
   * gets a cached copy too, an empty one. The replica has no row for such a key, and a missing row
   * could also mean that this device has never read it.
   */
  keep(key: Uint8Array, record: WholeRecord, isInReplica: boolean): void {
    this.#outdateDiskReads(key)
    if (this.#dependencies.protocol.isFullReplica) return
    if (this.isLeftToReplica(key)) return this.cache.forget(key)
    if (isInReplica && record.siblings.length > 0 && this.#dependencies.protocol.holds(key))
      this.cache.forget(key)
    else this.cache.keep(key, record)
  }

  /**
   * Adds a write that owners have acknowledged. Resolves when {@link find} has it. `written` makes
   * its record, which an owner without a watch of the key does not need.
   */
  confirm(key: Uint8Array, written: () => WholeRecord): Promise<void> | undefined {
    const { protocol } = this.#dependencies
    // The replica here gets the write from its coordinator.
    const isInReplica = protocol.isFullReplica || protocol.holds(key)
    const watches = this.watchesOf(key)
    this.#outdateDiskReads(key)
    if (isInReplica && watches.length === 0) return undefined
    // A replaced value can stay in a record, as the second dot of a retried write does. It is then
    // hidden only because a newer sibling lists it as superseded. Say that Ada overwrites that
    // newer sibling, and `written` lacks its list. The replaced value would show again, so the list
    // is carried over from the record in memory.
    const record = withHiddenWritesNamed(written(), this.#inMemory(key))
    for (const watch of watches) watch.mergeWrites(key, record)
    // `true` marks the copy as an own write, which the cache evicts early unless its key was read.
    return isInReplica ? undefined : this.cache.add(key, record, true)
  }

  /**
   * Adds the writes from a read that too few owners have answered. Its caller is about to show
   * them, so they must not be missing after a reload. A full replica gets them by read repair or
   * anti-entropy.
   */
  async applyPartialAnswer(key: Uint8Array, record: WholeRecord): Promise<void> {
    if (record.siblings.length === 0 || hasAll((await this.find(key))?.confirmed, record)) return
    this.recordArrival(key, record, false)
    this.#outdateDiskReads(key)
    for (const watch of this.watchesOf(key)) watch.mergeWrites(key, record)
    if (!this.#dependencies.protocol.isFullReplica) await this.cache.add(key, record)
  }

  /**
   * Removes the cached copy of a delete that the owners have reaped. If the replica here has missed
   * the delete and still has the value, the cached copy stays. Without it, the user would see the
   * deleted item again.
   */
  forgetDelete(key: Uint8Array): void {
    void this.cache.forgetIf(
      key,
      async copy => !hasValue(copy) && !hasValue((await this.stored.replica(key)) ?? emptyRecord)
    )
  }

  /**
   * Call when restored owners have answered without the key. A watch that is current for the key
   * repairs itself (`watch/mismatches.ts`). One whose range has moved on would hold the key for as
   * long as it lives, and so drops it here.
   */
  dropLost(key: Uint8Array): void {
    if (this.isCurrent(key)) return
    for (const watch of this.watchesOf(key)) watch.dropLost?.(key)
    this.keep(key, emptyRecord, false)
  }

  /** Call when the own writes of a key have changed. */
  changed(key: Uint8Array): void {
    for (const watch of this.watchesOf(key)) watch.ownWritesChanged(key)
  }

  /** Call when the replica has stored a change of the key. */
  replicaStored({ key, record, before = emptyRecord }: ReplicaChange): void {
    // The item is new, and this device may have missed other new items around it. So the cache's
    // complete span must be cut short too, which is why `isInReplica` is passed as false.
    if (!hasValue(before) && this.#mayMissWrites(key)) this.recordArrival(key, record, false)
    // The cached copy is deleted only once the replica has all of its writes. A lagging replica may
    // get one write and still lack another that the user has seen, which would vanish from her
    // screen with the cached copy.
    if (this.cache.mayHave(key) && this.#dependencies.protocol.holds(key))
      void this.cache.forgetIf(key, async copy => hasAll(await this.stored.replica(key), copy))
    // The cached copy says that the owners had no such key, but this write has arrived since. Reads
    // take a replica's record for deleted if the owners have reported its key absent well after the
    // time of its write. A write that was made offline may be that old, so the copy must go.
    else if (this.cache.isAbsent(key)) this.cache.forget(key)
    for (const watch of this.watchesOf(key)) watch.replicaStored(key, record)
  }

  /**
   * Call when the replica has dropped a copy. If that was a tombstone, nothing changes that a watch
   * shows.
   */
  replicaDropped({ key, record }: Omit<ReplicaChange, 'before'>): void {
    for (const watch of this.watchesOf(key)) watch.markDropped(key, record)
    if (hasValue(record))
      for (const watch of this.watchesOf(key)) watch.replicaStored(key, emptyRecord)
  }

  /**
   * For each of these items of one list, whether the replica here has all of its record. An empty
   * result means false for all.
   */
  async areInReplica(
    items: readonly { readonly key: Uint8Array; readonly record: StoredRecord }[]
  ): Promise<readonly boolean[]> {
    const list = items[0] && partsOf(items[0].key)?.[0]
    if (list === undefined || !this.#dependencies.protocol.holds(itemKey(list, Uint8Array.of(0))))
      return []
    try {
      const rows = await this.#dependencies.storage.read(items.map(({ key }) => rowKey(key)))
      return items.map(({ record }, index) =>
        hasAll(rows[index] && decodeRow(rows[index]).record, record)
      )
    } catch (error) {
      if (!isStoreError(error)) throw error
      return []
    }
  }

  /**
   * True on a device that shares the key with other owners, which may take writes while it is away.
   */
  #mayMissWrites(key: Uint8Array): boolean {
    const { options, protocol } = this.#dependencies
    return !options.durable && protocol.ownersReliedOn(key).some(owner => owner !== protocol.peerId)
  }

  #inMemory(key: Uint8Array): WholeRecord | undefined {
    for (const watch of this.watchesOf(key)) {
      const record = watch.confirmed(key)
      if (record !== undefined) return record
    }
    return undefined
  }

  async #fromDisk(key: Uint8Array): Promise<WholeRecord | undefined> {
    const name = toMapKey(key)
    const diskRead = this.#diskReads.get(name) ?? { readers: 0, answers: 0 }
    this.#diskReads.set(name, diskRead)
    diskRead.readers += 1
    try {
      for (let tries = 1; ; tries++) {
        const { answers } = diskRead
        const found = await this.stored.confirmed(key)
        if (answers === diskRead.answers || tries === diskReadTriesMax) return found?.record
      }
    } finally {
      if (--diskRead.readers === 0) this.#diskReads.delete(name)
    }
  }

  #outdateDiskReads(key: Uint8Array): void {
    const diskRead = this.#diskReads.size === 0 ? undefined : this.#diskReads.get(toMapKey(key))
    if (diskRead !== undefined) diskRead.answers += 1
  }
}

/**
 * The most tries of a read of the disk, which must end even if answers for its key never pause. The
 * last try is at most one answer behind.
 */
const diskReadTriesMax = 3
