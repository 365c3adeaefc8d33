/**
 * The one watch of a key at a running peer, for all its readers in all tabs.
 *
 * It holds a lease at an owner, and reads the key when that owner says that it has changed. Without
 * a lease it reads once a second. An item of a list that is followed anyway needs neither: it rides
 * on the list's feed.
 */
import { toMapKey } from '../../core/bytes.ts'
import { emptyRecord, type WholeRecord } from '../../core/versions/record.ts'
import { hasAll } from '../../protocol/requests/quorum-read.ts'
import { watchName, type Watched } from '../../protocol/requests/watch-server.ts'
import type { Source } from '../api/requests.ts'
import type { Holder } from '../local/local-view.ts'
import { keyChange } from '../requests/sealed-results.ts'
import { pause } from '../runtime/wait.ts'
import { Doubts } from './doubts.ts'
import { HeldItems, type Held } from './held-items.ts'
import type { ListWatch } from './list-watch.ts'
import { News } from './news.ts'
import type { KeyPatch } from './patches.ts'
import { including, WatchReads } from './watch-reads.ts'
import { firstWaitOf, isCutOff, type WatchedPeer } from './watched-peer.ts'

/** The pause between two reads: without a lease, with one, and at the least. */
const readEveryMs = { unleased: 1000, leased: 60_000, least: 100 } as const

/** A key that is known to have changed counts as current for this long, while it is read. */
const lapseMs = 2000

/** One reader of the key. */
export interface KeyReader {
  readonly news: News
  mark: number
  /** The latest state, unless the reader has it. */
  take(): KeyPatch | undefined
}

export interface KeyWatchParts {
  readonly peer: WatchedPeer
  readonly key: Uint8Array
  /** The watch of the key's list, if there is one. */
  readonly list: () => ListWatch | undefined
  /** Ends the watch. */
  readonly signal: AbortSignal
  /** Is called with an error that ends it. */
  readonly failed: (error: unknown) => void
}

export class KeyWatch implements Holder {
  readonly #parts: KeyWatchParts
  readonly #name: string
  readonly #watched: Watched
  readonly #items: HeldItems
  readonly #reads: WatchReads
  readonly #readers = new Set<KeyReader>()
  /** The key may have changed at its owners. */
  readonly #notices = new News()
  #from: Source = 'kept'
  #isReading = false
  #isLoaded = false
  #ride: ListWatch | undefined
  /** Is set while the first read is waited for. */
  #cancelWait: (() => void) | undefined
  #endLease: (() => void) | undefined

  constructor(parts: KeyWatchParts) {
    const { peer, key, signal, failed } = parts
    this.#parts = parts
    this.#name = toMapKey(key)
    this.#watched = { key, isList: false }
    this.#reads = new WatchReads(peer, signal)
    const isCurrent = (): boolean => this.#ride === undefined && this.#from === 'owners'
    const doubts = new Doubts({ peer, signal, failed, items: () => this.#items, isCurrent })
    this.#items = new HeldItems({
      peer,
      forgets: false,
      doubted: doubts.note,
      changed: () => this.#tell()
    })
    if (firstWaitOf(peer) > 0)
      this.#cancelWait = peer.run.clock.schedule(firstWaitOf(peer), () => this.#endWait())
    signal.addEventListener('abort', () => this.#close())
    Promise.all([this.#load(), this.#run()]).catch(failed)
  }

  open(): KeyReader {
    let told: { readonly shown: WholeRecord; readonly standing: string } | undefined
    const reader: KeyReader = {
      news: new News(),
      mark: 0,
      take: () => {
        const { peer, key } = this.#parts
        const [from, isKnown, { isOffline }] = [this.#from, this.#isKnown, peer.run.connectivity]
        const isEarly =
          from === 'kept' && (!this.#isLoaded || (this.#cancelWait !== undefined && !isOffline))
        if (told === undefined && (isEarly || !(isKnown || isOffline))) return undefined
        const shown = this.#held?.shown ?? emptyRecord
        const standing = { isKnown, isEditable: from === 'owners' || isOffline, mark: reader.mark }
        const before = told
        told = { shown, standing: JSON.stringify([from, standing]) }
        if (before?.shown === shown && before.standing === told.standing) return undefined
        return Object.assign(keyChange(peer.run, key, { record: shown, from }), standing)
      }
    }
    this.#readers.add(reader)
    return reader
  }

  close(reader: KeyReader): void {
    this.#readers.delete(reader)
  }

  connectionChanged(): void {
    if (this.#from === 'kept' && this.#parts.peer.run.connectivity.isOnline) this.#notices.tell()
    this.#tell()
  }

  async reopened(): Promise<void> {
    this.#notices.tell()
    this.#items.refresh(this.#parts.key)
  }

  confirmed(): WholeRecord | undefined {
    return this.#held?.said === undefined ? undefined : this.#held.record
  }

  isCurrent(): boolean {
    const { protocol, connectivity } = this.#parts.peer.run
    const isQuiet = this.#from === 'owners' && !this.#isReading && !this.#notices.isThere
    return (
      this.#ride === undefined &&
      isQuiet &&
      connectivity.isReaching &&
      protocol.isFollowed(this.#watched)
    )
  }

  told(key: Uint8Array, record: WholeRecord): WholeRecord | undefined {
    if (this.#ride !== undefined) return undefined
    const confirmed = this.#items.told(key, record, true)
    this.#setFrom('owners')
    return confirmed
  }

  acknowledged(key: Uint8Array, record: WholeRecord): void {
    this.#items.add(key, record)
  }

  changed(key: Uint8Array): void {
    if (this.#ride !== undefined) this.#copyFrom(this.#ride)
    this.#items.refresh(key)
    this.#tell()
  }

  stored(): void {
    // The lease reports this too.
  }

  get #held(): Held | undefined {
    return this.#items.all.get(this.#name)
  }

  get #isKnown(): boolean {
    return (
      this.#held !== undefined &&
      (this.#held.said !== undefined || this.#held.shown.siblings.length > 0)
    )
  }

  async #load(): Promise<void> {
    const { peer, key } = this.#parts
    const stored = await peer.view.stored.confirmed(key)
    if (stored === undefined) this.#items.refresh(key)
    else this.#items.load(stored)
    this.#isLoaded = true
    this.#tell()
  }

  async #run(): Promise<void> {
    const { signal } = this.#parts
    while (!signal.aborted) {
      const isNotified = this.#notices.isThere
      this.#notices.forget()
      if (this.#rideOnList()) await this.#notices.next()
      else await this.#readAndWait(isNotified)
    }
  }

  async #readAndWait(isNotified: boolean): Promise<void> {
    const { peer, signal } = this.#parts
    const { clock } = peer.run
    this.#listen()
    const { absences } = peer.run.protocol
    const startMs = clock.monotonicMs()
    await this.#read(isNotified ? peer.run.protocol.leaseOwner(this.#watched) : undefined)
    if (signal.aborted) return
    peer.run.protocol.follow(this.#watched)
    // While this peer is cut off, its kept copy changes only here, and needs no reading.
    const isDue = (): boolean => {
      const { protocol } = peer.run
      if (this.#listToRide() !== undefined) return true
      if (isCutOff(peer, this.#parts.key)) return this.#from !== 'kept'
      if (
        absences !== protocol.absences ||
        this.#from === 'kept' ||
        !protocol.isFollowed(this.#watched)
      )
        return true
      return (
        clock.monotonicMs() - startMs >= Math.min(readEveryMs.leased, protocol.tombstoneGraceMs / 4)
      )
    }
    do await this.#notices.within(clock, readEveryMs.unleased)
    while (!this.#notices.isThere && !isDue())
    const earlyMs = startMs + readEveryMs.least - clock.monotonicMs()
    if (earlyMs > 0 && !signal.aborted) await pause(clock, earlyMs)
  }

  /** The answer of the owners comes back through the local view, as that of any read does. */
  async #read(notifier: string | undefined): Promise<void> {
    const { key, peer } = this.#parts
    const cancel =
      notifier === undefined
        ? undefined
        : peer.run.clock.schedule(lapseMs, () => this.#setFrom('kept'))
    this.#isReading = true
    const found = await this.#reads
      .key(key, () => this.#held?.record, including(notifier))
      .finally(cancel)
    this.#isReading = false
    if (found?.from === 'kept' || found?.status === 'too-large') {
      this.#items.load({ key, record: found.confirmed, learnedMs: 0 })
      this.#items.add(key, found.confirmed)
    }
    this.#setFrom(found?.from ?? 'kept')
    this.#endWait()
  }

  /** A list that lags behind what is shown here is not ridden yet. */
  #listToRide(): ListWatch | undefined {
    const { key } = this.#parts
    const list = this.#parts.list()
    if (list === undefined) return undefined
    if (list === this.#ride) return list.isWhole || list.isCurrent(key) ? list : undefined
    return list.isCurrent(key) && hasAll(list.confirmed(key), this.#held?.record ?? emptyRecord)
      ? list
      : undefined
  }

  #rideOnList(): boolean {
    const list = this.#listToRide()
    if (list !== this.#ride) this.#ride?.riders.delete(this.#name)
    this.#ride = list
    if (list === undefined) return false
    list.riders.set(this.#name, () => this.#copyFrom(list))
    this.#endLease?.()
    this.#copyFrom(list)
    return true
  }

  /**
   * Runs in the step in which the list changes, so that a write leaves the outbox only after its
   * echo has arrived here too.
   */
  #copyFrom(list: ListWatch): void {
    const { key } = this.#parts
    if (list !== this.#listToRide()) return this.#notices.tell()
    this.#items.replace(key, list.held.items.all.get(this.#name)?.record ?? emptyRecord)
    this.#setFrom(list.isCurrent(key) ? 'owners' : 'kept')
  }

  #listen(): void {
    const { peer } = this.#parts
    const name = watchName(this.#watched)
    peer.watchers.set(name, new Set([this.#notices.tell]))
    this.#endLease = () => {
      this.#endLease = undefined
      peer.watchers.delete(name)
      peer.run.protocol.unfollow(this.#watched)
    }
  }

  #setFrom(from: Source): void {
    const { peer, key } = this.#parts
    const hasCaughtUp = from === 'owners' && this.#from === 'kept'
    this.#from = from
    this.#tell()
    if (hasCaughtUp) for (const tell of peer.view.onCurrent) tell(key)
  }

  #endWait(): void {
    this.#cancelWait?.()
    this.#cancelWait = undefined
    this.#tell()
  }

  #tell(): void {
    for (const { news } of this.#readers) news.tell()
  }

  #close(): void {
    this.#items.close()
    this.#ride?.riders.delete(this.#name)
    this.#endLease?.()
    this.#endWait()
    this.#notices.tell()
  }
}
