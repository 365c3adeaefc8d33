/**
 * The one watch of a key at a running peer, for all its readers in all tabs. It is in one of three
 * modes:
 *
 * - With a *lease*, which is an expiring subscription at an owner, it reads the key whenever that
 *   owner sends a notice of a change.
 * - Without a lease, it reads the key once a second.
 * - If the key is an item of a list that is followed anyway, it copies the item from that watch.
 *
 * `#from` is `'owners'` while the value is current, and `'kept'` while it is only a local copy.
 *
 * Each reader pulls *patches*, which hold the key's latest state. `#items` holds that state, with
 * the device's own unsent writes on top.
 *
 * The methods from `confirmed` to `replicaStored` implement `ViewWatch`. By them the peer's local
 * view asks what this watch knows, and tells it of answers and writes from elsewhere on this peer.
 * `#run` is the loop that chooses the mode, and makes the reads.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import {
  emptyRecord,
  type StoredRecord,
  type WholeRecord
} from '../../../dynamo/core/versions/record.ts'
import { hasAll } from '../../../dynamo/protocol/requests/quorum-read.ts'
import { watchName, type Watched } from '../../../dynamo/protocol/requests/watched.ts'
import type { Source } from '../../api/requests.ts'
import { pause } from '../../support/pause.ts'
import type { ViewWatch } from '../local/local-view.ts'
import { keyChange } from '../requests/sealed-results.ts'
import { Mismatches } from './mismatches.ts'
import { WatchedItems, type WatchedItem } from './watched-items.ts'
import type { ListWatch } from './list-watch.ts'
import { ChangeFlag } from './change-flag.ts'
import type { KeyPatch } from './patches.ts'
import { including, WatchReads } from './watch-reads.ts'
import { firstWaitOf, isCutOff, type WatchedPeer } from './watched-peer.ts'

/** The pause between two reads without a lease, with a lease, and the shortest pause of all. */
const readEveryMs = { unleased: 1000, leased: 60_000, least: 100 } as const

/**
 * After a notice of a change, the key is read again. The old value still counts as current during
 * that read, but at most for this long.
 */
const staysCurrentMs = 2000

/** One reader of the key. */
export interface KeyReader {
  readonly changeFlag: ChangeFlag
  /**
   * A barrier. A tab sets this number to learn when its copy has caught up with its own writes. The
   * next patch carries the number back, and has every write that was answered before.
   */
  mark: number
  /** The latest state, unless the reader has it. */
  take(): KeyPatch | undefined
}

export interface KeyWatchDependencies {
  readonly peer: WatchedPeer
  readonly key: Uint8Array
  /** The watch of the key's list, if there is one. */
  readonly list: () => ListWatch | undefined
  /** Ends the watch. */
  readonly signal: AbortSignal
  /** Is called with an error that ends it. */
  readonly failed: (error: unknown) => void
}

export class KeyWatch implements ViewWatch {
  readonly #dependencies: KeyWatchDependencies
  readonly #name: string
  readonly #leaseSubject: Watched
  readonly #items: WatchedItems
  readonly #reads: WatchReads
  readonly #readers = new Set<KeyReader>()
  /** Set when the key may have changed at its owners. */
  readonly #invalidated = new ChangeFlag()
  #from: Source = 'kept'
  #isReading = false
  #isLoaded = false
  /** The watch of the key's list, while the key is copied from there. */
  #sourceList: ListWatch | undefined
  /** Is set while the first read is waited for. */
  #cancelFirstWait: (() => void) | undefined
  #endLease: (() => void) | undefined

  constructor(dependencies: KeyWatchDependencies) {
    const { peer, key, signal, failed } = dependencies
    this.#dependencies = dependencies
    this.#name = toMapKey(key)
    this.#leaseSubject = { key, isList: false }
    this.#reads = new WatchReads(peer, signal)
    const isCurrent = (): boolean => this.#sourceList === undefined && this.#from === 'owners'
    const mismatches = new Mismatches({ peer, signal, failed, items: () => this.#items, isCurrent })
    this.#items = new WatchedItems({
      peer,
      dropsAbsentKeys: false,
      mismatchChanged: mismatches.track,
      changed: () => this.#wakeReaders()
    })
    if (firstWaitOf(peer) > 0)
      this.#cancelFirstWait = peer.run.clock.schedule(firstWaitOf(peer), () => this.#endFirstWait())
    signal.addEventListener('abort', () => this.#close())
    Promise.all([this.#load(), this.#run()]).catch(failed)
  }

  open(): KeyReader {
    let sent: { readonly shown: WholeRecord; readonly status: string } | undefined
    const reader: KeyReader = {
      changeFlag: new ChangeFlag(),
      mark: 0,
      take: () => {
        const { peer, key } = this.#dependencies
        const from = this.#from
        const isKnown = this.#isKnown
        const { isOffline } = peer.run.connectivity
        if (sent === undefined && !this.#maySendFirstPatch(isOffline)) return undefined
        const shown = this.#item?.shown ?? emptyRecord
        // `isEditable` says that the tab may apply an edit to this value at once: the value is
        // current, or the device is offline, so that no better one will come.
        const status = { isKnown, isEditable: from === 'owners' || isOffline, mark: reader.mark }
        const before = sent
        sent = { shown, status: JSON.stringify([from, status]) }
        if (before?.shown === shown && before.status === sent.status) return undefined
        return Object.assign(keyChange(peer.run, key, { record: shown, from }), status)
      }
    }
    this.#readers.add(reader)
    return reader
  }

  close(reader: KeyReader): void {
    this.#readers.delete(reader)
  }

  connectionChanged(): void {
    if (this.#from === 'kept' && this.#dependencies.peer.run.connectivity.isConnected)
      this.#invalidated.set()
    this.#wakeReaders()
  }

  /** A key that was unknown to a newcomer may now be known to be absent, which no notice tells. */
  firstSyncChanged(): void {
    this.#invalidated.set()
  }

  async reopened(): Promise<void> {
    this.#invalidated.set()
    this.#items.refresh(this.#dependencies.key)
  }

  /**
   * The key's state without this device's unsent writes. It is `undefined` until an answer or the
   * disk has given a whole record (`sourceRecord`), since single writes do not tell the state.
   */
  confirmed(): WholeRecord | undefined {
    return this.#item?.sourceRecord === undefined ? undefined : this.#item.record
  }

  /**
   * True if this watch would hear of a change, and has missed none. That takes more than `#from`
   * being `'owners'`: the lease must be held, and no read may be due or under way. While the key is
   * copied from its list, this is false, and the local view relies on the list's watch.
   */
  isCurrent(): boolean {
    const { protocol, connectivity } = this.#dependencies.peer.run
    const isQuiet = this.#from === 'owners' && !this.#isReading && !this.#invalidated.isSet
    return (
      this.#sourceList === undefined &&
      isQuiet &&
      connectivity.isReaching &&
      protocol.isFollowed(this.#leaseSubject)
    )
  }

  applyAnswer(key: Uint8Array, record: WholeRecord): WholeRecord | undefined {
    if (this.#sourceList !== undefined) return undefined
    // `true` stores the answer as the item's `sourceRecord`, because reads are this watch's source.
    const confirmed = this.#items.applyAnswer(key, record, true)
    this.#setFrom('owners')
    return confirmed
  }

  mergeWrites(key: Uint8Array, record: WholeRecord): void {
    this.#items.mergeWrites(key, record)
  }

  ownWritesChanged(key: Uint8Array): void {
    if (this.#sourceList !== undefined) this.#copyFrom(this.#sourceList)
    this.#items.refresh(key)
    this.#wakeReaders()
  }

  markDropped(key: Uint8Array, record: StoredRecord): void {
    this.#items.markDropped(key, record)
  }

  replicaStored(): void {
    // Nothing to do: a change of the replica also brings a notice under the lease.
  }

  get #item(): WatchedItem | undefined {
    return this.#items.all.get(this.#name)
  }

  get #isKnown(): boolean {
    return (
      this.#item !== undefined &&
      (this.#item.sourceRecord !== undefined || this.#item.shown.siblings.length > 0)
    )
  }

  /**
   * The first patch waits for the disk, and briefly for the owners. If nothing is known of the key,
   * that patch is sent only while the device is offline or a newcomer, so that no answer is near.
   */
  #maySendFirstPatch(isOffline: boolean): boolean {
    const awaitsOwners = this.#cancelFirstWait !== undefined && !isOffline
    const isTooEarly = this.#from === 'kept' && (!this.#isLoaded || awaitsOwners)
    const { isNewcomer } = this.#dependencies.peer.run.protocol
    return !isTooEarly && (this.#isKnown || isOffline || isNewcomer)
  }

  async #load(): Promise<void> {
    const { peer, key } = this.#dependencies
    const stored = await peer.view.stored.confirmed(key).catch(() => undefined)
    // If a full replica has no row for the key, the first read will say in a moment that the key is
    // absent. Loading the absence here would show it to readers as `'kept'` first, which means
    // possibly outdated. So nothing is loaded, and that read reports it.
    const isLeftToRead = peer.run.protocol.isFullReplica && stored?.record.siblings.length === 0
    if (stored === undefined || isLeftToRead) this.#items.refresh(key)
    else this.#items.load(stored)
    this.#isLoaded = true
    this.#wakeReaders()
  }

  async #run(): Promise<void> {
    const { signal } = this.#dependencies
    while (!signal.aborted) {
      const isNotified = this.#invalidated.isSet
      this.#invalidated.clear()
      if (this.#switchToList()) await this.#invalidated.wait()
      else await this.#readAndWait(isNotified)
    }
  }

  /**
   * Reads the key, takes a lease, and waits until the next read is due. After a notice, the read
   * must include the owner that has sent it, because the other owners may not have the change yet.
   */
  async #readAndWait(isNotified: boolean): Promise<void> {
    const { peer, signal } = this.#dependencies
    const { clock } = peer.run
    this.#listenForInvalidations()
    const { absences } = peer.run.protocol
    const startMs = clock.monotonicMs()
    await this.#read(isNotified ? peer.run.protocol.leaseOwner(this.#leaseSubject) : undefined)
    if (signal.aborted) return
    peer.run.protocol.follow(this.#leaseSubject)
    do await this.#invalidated.waitAtMost(clock, readEveryMs.unleased)
    while (!this.#invalidated.isSet && !this.#isReadDue(startMs, absences))
    const earlyMs = startMs + readEveryMs.least - clock.monotonicMs()
    if (earlyMs > 0 && !signal.aborted) await pause(clock, earlyMs)
  }

  /**
   * True if the wait after a read must end, although no notice has come. That read began at
   * `lastReadMs`. `absences` is the peer's count of its long absences at that time. If the count
   * has risen since, the peer has been away for so long that the key may have been deleted and
   * reaped, so it is read again.
   */
  #isReadDue(lastReadMs: number, absences: number): boolean {
    const { peer, key } = this.#dependencies
    const { protocol, clock } = peer.run
    if (this.#usableList() !== undefined) return true
    // While this peer is cut off, only its own writes change the key, and those reach the watch
    // without a read. A read is due only if `#from` is still `'owners'`, so that it becomes
    // `'kept'`.
    if (isCutOff(peer, key)) return this.#from !== 'kept'
    const wasAway = absences !== protocol.absences
    if (wasAway || this.#from === 'kept' || !protocol.isFollowed(this.#leaseSubject)) return true
    const intervalMs = Math.min(readEveryMs.leased, protocol.tombstoneGraceMs / 4)
    return clock.monotonicMs() - lastReadMs >= intervalMs
  }

  /**
   * Reads the key. The owners' answer comes back through the local view, as that of any read does.
   */
  async #read(notifier: string | undefined): Promise<void> {
    const { key, peer } = this.#dependencies
    const cancel =
      notifier === undefined
        ? undefined
        : peer.run.clock.schedule(staysCurrentMs, () => this.#setFrom('kept'))
    this.#isReading = true
    const found = await this.#reads
      .key(key, () => this.#item?.record, including(notifier))
      .finally(cancel)
    this.#isReading = false
    // Two kinds of result do not come back through the local view, and are applied here: a local
    // copy that stands in for the owners' answer, and the part of a key that is too large to read.
    if (found?.from === 'kept' || found?.status === 'too-large') {
      this.#items.load({ key, record: found.confirmed, learnedMs: 0 })
      this.#items.mergeWrites(key, found.confirmed)
    }
    this.#setFrom(found?.from ?? 'kept')
    this.#endFirstWait()
  }

  /**
   * The watch of the key's list, if the key can be copied from it. A list that lacks a write which
   * this watch has shown is not used yet, or the user would see the value go back.
   */
  #usableList(): ListWatch | undefined {
    const { key, peer } = this.#dependencies
    const list = this.#dependencies.list()
    // A newcomer's list does not tell that an item is absent.
    if (list === undefined || peer.run.protocol.isNewcomer) return undefined
    // If the key is being copied from a watch of the whole list, that goes on even while the list's
    // feed has fallen behind.
    if (list === this.#sourceList)
      return list.followsWholeList || list.isCurrent(key) ? list : undefined
    return list.isCurrent(key) && hasAll(list.confirmed(key), this.#item?.record ?? emptyRecord)
      ? list
      : undefined
  }

  /**
   * Begins or ends copying the key from the watch of its list. Returns true if the key is copied
   * from now on.
   */
  #switchToList(): boolean {
    const list = this.#usableList()
    if (list !== this.#sourceList) this.#sourceList?.itemListeners.delete(this.#name)
    this.#sourceList = list
    if (list === undefined) return false
    list.itemListeners.set(this.#name, () => this.#copyFrom(list))
    this.#endLease?.()
    this.#copyFrom(list)
    return true
  }

  /**
   * Runs synchronously when the list changes. The outbox may drop an own write as soon as the feed
   * has brought it. If the copy came later, this watch would show the old value in between.
   */
  #copyFrom(list: ListWatch): void {
    const { key } = this.#dependencies
    if (list !== this.#usableList()) return this.#invalidated.set()
    this.#items.replace(key, list.watched.items.all.get(this.#name)?.record ?? emptyRecord)
    this.#setFrom(list.isCurrent(key) ? 'owners' : 'kept')
  }

  /**
   * Handles a notice that the key has changed, or that the ticket has fewer grants. The grant is
   * checked here, because a read that is under way may take seconds to fail.
   */
  readonly #onInvalidation = (): void => {
    const { peer, key, failed } = this.#dependencies
    try {
      peer.run.tickets?.mustGrant('read', key)
      this.#invalidated.set()
    } catch (error) {
      failed(error)
    }
  }

  #listenForInvalidations(): void {
    const { peer } = this.#dependencies
    const name = watchName(this.#leaseSubject)
    peer.watchers.set(name, new Set([this.#onInvalidation]))
    this.#endLease = () => {
      this.#endLease = undefined
      peer.watchers.delete(name)
      peer.run.protocol.unfollow(this.#leaseSubject)
    }
  }

  #setFrom(from: Source): void {
    const { peer, key } = this.#dependencies
    const hasCaughtUp = from === 'owners' && this.#from === 'kept'
    this.#from = from
    this.#wakeReaders()
    if (hasCaughtUp) for (const listener of peer.view.onCurrent) listener(key)
  }

  #endFirstWait(): void {
    this.#cancelFirstWait?.()
    this.#cancelFirstWait = undefined
    this.#wakeReaders()
  }

  #wakeReaders(): void {
    for (const { changeFlag } of this.#readers) changeFlag.set()
  }

  #close(): void {
    this.#items.close()
    this.#sourceList?.itemListeners.delete(this.#name)
    this.#endLease?.()
    this.#endFirstWait()
    this.#invalidated.set()
  }
}
