/**
 * Finds the entries of this device's replica (`local`) that must be uploaded to a *mailbox*, the
 * encrypted log of a group's data at a relay. An *entry* is all that either side has of one key.
 * The replica has merged the mailbox before, and `known` lists what the mailbox holds. So where the
 * two differ, the replica's entry is the newer one. It is uploaded even if another member has
 * written it.
 *
 * An entry is identified by its *place*, the ring position of its key. A change on either side
 * marks its place as *dirty*. `refresh` reads the dirty entries, compares their hashes with the
 * mailbox's, and queues those that differ as *pending*. The upload takes them from `pending`, and
 * calls `settled` for each.
 *
 * The dirty and the pending places are only in memory. So each start scans all keys once, unless
 * the replica's hash is still the one that was stored when both sides were last equal
 * (`checkpoint.ts`).
 */
import { compareBytes } from '../../../dynamo/core/bytes/bytes.ts'
import { wallTimeMs } from '../../../dynamo/core/versions/hybrid-clock.ts'
import { isDeleted } from '../../../dynamo/core/versions/record.ts'
import { erasesRecord } from '../../engine/driver/erasures.ts'
import type { Entry } from '../format/entry.ts'
import { segmentBytesTarget } from './compaction.ts'
import type { Contents } from './contents.ts'
import { conflictError, type Exchange } from './exchange.ts'
import type { EntryRef } from './local-entries.ts'
import { inUploadOrder, putsHeldFromMs, type PendingEntry } from './upload-order.ts'

/**
 * Up to this many of the latest changes are uploaded first, so that a user's edit overtakes a
 * backlog. The number is small, because many changes at once come from an import, whose last
 * entries are no more urgent than its first.
 */
const recentPlacesMax = 64
const noKey: Uint8Array = new Uint8Array(0)

export class Differences {
  readonly #exchange: Pick<Exchange, 'local' | 'known'>
  readonly #dirty = new Map<string, EntryRef>()
  /**
   * The queues of pending entries, from which `upload-order.ts` takes them. `recent` is apart, so
   * that a new edit need not wait until a new mailbox is filled.
   */
  readonly #pending = {
    recent: new Map<string, PendingEntry>(),
    small: new Map<string, PendingEntry>(),
    large: new Map<string, PendingEntry>(),
    deletes: new Map<string, PendingEntry>(),
    erasures: new Map<string, PendingEntry>()
  }
  /** The first pending entries of the last refresh, which their upload need not read again. */
  readonly #cached = new Map<string, Entry>()
  /** The places that have last changed in the replica, and were not compared since. */
  readonly #recent = new Set<string>()
  #cachedBytes = 0
  #needsScan = true
  /**
   * Is set while the mailbox is downloaded again because the replica has lost an entry
   * (`#recoverLost`). It is that entry's place, and is cleared when the entry is back.
   */
  #lostPlace: string | undefined

  constructor(exchange: Pick<Exchange, 'local' | 'known'>) {
    this.#exchange = exchange
  }

  get hasDirty(): boolean {
    return this.#needsScan || this.#dirty.size > 0
  }

  /** The dirty entries, by place. */
  get dirty(): ReadonlyMap<string, EntryRef> {
    return this.#dirty
  }

  get pendingCount(): number {
    return Object.values(this.#pending).reduce((count, { size }) => count + size, 0)
  }

  pending(): Generator<PendingEntry> {
    return inUploadOrder(this.#pending)
  }

  /** A put that was made after this time waits for the large values (`upload-order.ts`). */
  get putsHeldFromMs(): number {
    return putsHeldFromMs(this.#pending)
  }

  /** Returns the entries from the cache, or `undefined` if one is missing or may be outdated. */
  cached(refs: readonly EntryRef[]): readonly Entry[] | undefined {
    if (this.hasDirty) return undefined
    const entries = refs.flatMap(({ place }) => this.#cached.get(place) ?? [])
    return entries.length === refs.length ? entries : undefined
  }

  replicaChanged(ref: EntryRef): void {
    this.#dirty.set(ref.place, ref)
    this.#recent.add(ref.place)
    const [oldest = ''] = this.#recent
    if (this.#recent.size > recentPlacesMax) this.#recent.delete(oldest)
    if (ref.place === this.#lostPlace && ref.hash !== undefined) this.#lostPlace = undefined
  }

  mailboxChanged(places: Iterable<string>): void {
    for (const place of places) if (!this.#dirty.has(place)) this.#dirty.set(place, { place })
  }

  /** Has entries compared again that an upload has left out. Their keys save a scan for each. */
  heldBack(refs: readonly EntryRef[]): void {
    for (const { place, key } of refs)
      if (!this.#dirty.has(place)) this.#dirty.set(place, { place, key })
  }

  /** Skips the scan if the replica is as it was at the checkpoint. */
  compareDigests(): void {
    const { local, known } = this.#exchange
    if (this.#needsScan && local.digest === known.checkpoint.localDigest) this.#needsScan = false
  }

  /** The next {@link refresh} scans all keys. */
  reset(): void {
    this.#needsScan = true
    this.#dirty.clear()
    for (const queue of Object.values(this.#pending)) queue.clear()
  }

  /** Takes a place out of the pending queues, as after its upload. */
  settled(place: string): void {
    this.#cached.delete(place)
    for (const queue of Object.values(this.#pending)) queue.delete(place)
  }

  /** Compares each dirty place with the mailbox, and queues the entries that differ as pending. */
  async refresh(): Promise<void> {
    if (!this.hasDirty) return
    this.#cached.clear()
    this.#cachedBytes = 0
    const { local, known } = this.#exchange
    const contents = await known.contents()
    const isMailboxEmpty = known.checkpoint.names.length === 0
    if (this.#needsScan || isMailboxEmpty) {
      await this.scanReplica()
      this.mailboxChanged(contents.live.keys())
    }
    const dirty = [...this.#dirty.values()]
    this.#dirty.clear()
    // A pending entry that has changed again leaves its queue, and is compared anew.
    if (this.pendingCount > 0) for (const { place } of dirty) this.settled(place)
    // A ref has a hash only if the replica's hash is known without a read. Any other must be read.
    const mayDiffer = ({ place, hash }: EntryRef): boolean =>
      hash === undefined || hash !== contents.live.get(place)?.hash
    // The entries are sorted by key. A segment then compresses better, and the device that
    // downloads it writes each page of sorted rows in its database only once.
    const unread = dirty
      .filter(mayDiffer)
      .sort((a, b) => compareBytes(a.key ?? noKey, b.key ?? noKey))
    try {
      await local.read(unread, (entry, { place }) => this.#compare(place, entry, contents))
    } catch (error) {
      this.reset()
      throw error
    }
  }

  /**
   * Makes all places of the replica dirty, and returns its entries. The caller must then report all
   * places of the mailbox to {@link mailboxChanged}.
   */
  async scanReplica(): Promise<ReadonlyMap<string, EntryRef>> {
    this.reset()
    const refs = await this.#exchange.local.scan()
    // A change that was reported during the scan is newer than the scanned row.
    for (const [place, ref] of refs) if (!this.#dirty.has(place)) this.#dirty.set(place, ref)
    this.#needsScan = false
    return refs
  }

  #compare(place: string, entry: Entry | undefined, contents: Contents): void {
    const isRecent = this.#recent.delete(place)
    if (entry?.hash === contents.live.get(place)?.hash) return
    if (entry === undefined) return this.#recoverLost(place, contents)
    const bytes = entry.encoded.length
    const isDelete = isDeleted(entry.record)
    const isErasure = erasesRecord(entry.key, entry.record)
    const queue = isDelete ? 'deletes' : queueOfValue(bytes, isRecent)
    const writtenAtMs = wallTimeMs(Math.max(0, ...entry.record.siblings.map(each => each.wallTime)))
    const replacedBytes = contents.live.get(place)?.bytes
    this.#pending[isErasure ? 'erasures' : queue].set(place, {
      place,
      key: entry.key,
      bytes,
      isDelete,
      isErasure,
      writtenAtMs,
      replacedBytes
    })
    this.#cachedBytes += bytes
    if (this.#cachedBytes <= segmentBytesTarget) this.#cached.set(place, entry)
  }

  /**
   * Handles an entry that the replica has merged and now lacks, as after a damaged row. The first
   * time, this forgets the checkpoint, and throws to end the present sync with the mailbox. The
   * next sync then downloads the whole mailbox again, which brings the entry back.
   *
   * While `#lostPlace` is set, that download has been made and has not brought the entry back. Any
   * entry that is missing then is taken for a grave (the remains of a tombstone) that this device
   * has no space for. It is dropped from `contents`, this device's index of the mailbox, so that
   * the download is not repeated for ever.
   */
  #recoverLost(place: string, contents: Contents): void {
    if (this.#lostPlace !== undefined) return contents.drop(place)
    this.#lostPlace = place
    this.#exchange.known.forget()
    throw conflictError()
  }
}

function queueOfValue(bytes: number, isRecent: boolean): 'recent' | 'small' | 'large' {
  if (bytes > segmentBytesTarget / 2) return 'large'
  return isRecent ? 'recent' : 'small'
}
