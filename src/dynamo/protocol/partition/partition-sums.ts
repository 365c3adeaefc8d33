/**
 * Stores the Merkle hash of each partition, so that a start reads one small row per partition
 * instead of one per key. That hash is the sum of its keys' hashes.
 *
 * A hash is on disk only while it is right. The first write to a partition replaces the hash by a
 * dirty *mark*, in the same batch. Further writes cost nothing. The hash is written again once the
 * partition has been quiet for a while. So a crash, a failed write or a full disk leaves a mark and
 * never a wrong hash. The next start *recounts* a marked partition: it adds up its *index rows*,
 * which have the hash of each key's record.
 *
 * A *trailer* may follow the hash in its row: extra bytes in which the feed of lists saves totals
 * of its own (`../feed/saved-tallies.ts`). Like the hash, they are valid until the partition's next
 * write.
 *
 * Batches may fail, but must become durable in the order in which they were issued. Otherwise a
 * saved hash could overwrite the mark of a later write, and the disk would have a wrong hash.
 */
import { concatBytes } from '../../core/bytes/bytes.ts'
import { scanPageRows, sumRowsMax } from '../../core/limits.ts'
import type { MerkleTrie } from '../../core/merkle/merkle-trie.ts'
import { emptyHash, type MerkleHash } from '../../core/merkle/trie-sum.ts'
import type { BatchOperation, ScannedRow } from '../machine/effect.ts'
import { Machine, storageRetryMs, Timer } from '../machine/io.ts'
import { summedKey } from '../machine/meta-rows.ts'
import { prefixes } from '../machine/storage-layout.ts'
import { spawn, type Task } from '../machine/task.ts'

/** How long a partition is without writes before its hash is written. */
export const quietMs = 15_000

/**
 * The same wait for a partition with many keys, in a page that is usually open only briefly. Ada
 * adds one entry to a long list, and closes the page a few seconds later. Without a saved hash, her
 * next visit would scan the whole list.
 */
export const visitQuietMs = 1000

/**
 * Partitions become quiet one by one. They are checked only this often, so that their hashes are
 * saved in one batch.
 */
const tickEveryMs = 1000

const MARK_BYTES = 4
const HASH_BYTES = 12

export interface StoredHashes {
  /**
   * True if the flag row {@link summedKey} exists. It says that every partition with keys has a
   * hash row or a mark, so a partition without a row is empty.
   */
  readonly isComplete: boolean
  readonly rows: readonly ScannedRow[]
  /** Keys of rows that could not be read. */
  readonly damaged: readonly Uint8Array[]
}

export interface Trailers {
  /** By partition. It is asked only while no write to these partitions is under way. */
  trailersOf(partitions: ReadonlySet<number>): ReadonlyMap<number, Uint8Array>
  /** The partition's hash was wrong, so its trailer may have been wrong too. */
  distrustTrailer(partition: number): void
}

/** A partition whose row may not hold its hash. */
interface DirtyPartition {
  /** Writes that are not durable yet. */
  underWay: number
  /** True when its row on disk is surely a mark. */
  isMarked: boolean
  /**
   * False while the hash in memory may not match the disk, so that a recount is needed. One cause
   * is a failed write, which may have been applied all the same.
   */
  isSure: boolean
  /** The number of the partition's last write, or 0 if it has had none. */
  lastWrite: number
  /** When the hash is saved or recounted. It is `Infinity` while neither is scheduled. */
  quietAtMs: number
}

/**
 * `recount` counts the index rows of a partition and calls {@link PartitionHashes.counted}. It
 * returns false when the storage failed.
 */
export class PartitionHashes extends Machine<{
  readonly trie: MerkleTrie
  recount(partition: number): Task<boolean>
  hasShortVisits(): boolean
}> {
  trailers: Trailers | undefined
  readonly #trie = this.dependencies.trie
  readonly #dirty = new Map<number, DirtyPartition>()
  /**
   * Numbers the writes, so that a finished save can tell whether its partition has had a later
   * write. All partitions share the counter. A counter of each partition would begin again when the
   * partition next becomes dirty, and an old save could then mistake a new write for its own.
   */
  #writeCounter = 0
  /** True once a partition without a stored row is known to be empty ({@link summedKey}). */
  #isComplete = false
  readonly #timer = new Timer(this.io, () => this.#tick())

  /**
   * Loads the stored hashes. Returns the partitions that need a recount, with their estimated
   * sizes.
   */
  restore({ isComplete, rows, damaged }: StoredHashes): Map<number, number> {
    this.#isComplete = isComplete
    const unknown = new Map<number, number>()
    if (!isComplete)
      for (let partition = 0; partition < this.#trie.partitions; partition++)
        unknown.set(partition, 0)
    for (const key of damaged) unknown.set(partitionOfHashRow(key), 0)
    for (const { key, value } of rows) {
      const partition = partitionOfHashRow(key)
      if (isComplete && value.length >= HASH_BYTES && partition < this.#trie.partitions)
        this.#trie.know(partition, readHash(value))
      else unknown.set(partition, value.length === MARK_BYTES ? wordOf(value, 0) : 0)
    }
    for (const partition of unknown.keys()) {
      if (partition >= this.#trie.partitions) unknown.delete(partition)
      else this.#forget(partition)
    }
    return unknown
  }

  /** Call before a write to the partition. Returns the mark, if the batch has to carry it. */
  begin(partition: number): BatchOperation | undefined {
    const dirty = this.#dirtyStateOf(partition)
    dirty.underWay += 1
    this.#writeCounter += 1
    dirty.lastWrite = this.#writeCounter
    return dirty.isMarked ? undefined : markOperation(partition, this.#hashOf(partition).count)
  }

  /** Call when the write has ended. `hasMark` says whether its batch carried the mark. */
  end(partition: number, hasMark: boolean, isDurable: boolean): void {
    const dirty = this.#dirtyStateOf(partition)
    dirty.underWay -= 1
    if (!isDurable) dirty.isSure = false
    else if (hasMark) dirty.isMarked = true
    // Each write puts a save off. It does not put off the recount of a hash that is in doubt.
    const quietAtMs = this.#quietAtMs(partition)
    this.#scheduleTick(dirty, dirty.isSure ? quietAtMs : Math.min(dirty.quietAtMs, quietAtMs))
  }

  /** True while no write to the partition is under way. */
  isAtRest(partition: number): boolean {
    return (this.#dirty.get(partition)?.underWay ?? 0) === 0
  }

  /** True while the partition's hash, if known, matches the disk. */
  isSure(partition: number): boolean {
    const dirty = this.#dirty.get(partition)
    return dirty === undefined || (dirty.underWay === 0 && dirty.isSure)
  }

  /** True for a partition without a write in this run. */
  isUntouched(partition: number): boolean {
    return (this.#dirty.get(partition)?.lastWrite ?? 0) === 0
  }

  /**
   * Call when the partition's index rows were counted. `isRight` is false if their sum has shown
   * that the earlier hash was wrong.
   */
  counted(partition: number, isRight: boolean): void {
    if (!isRight) this.trailers?.distrustTrailer(partition)
    const dirty = isRight ? this.#dirty.get(partition) : this.#dirtyStateOf(partition)
    if (dirty === undefined) return
    dirty.isSure = true
    this.#scheduleTick(dirty, this.nowMs)
  }

  /** Schedules a recount, because the hash may not match the disk. */
  scheduleRecount(partition: number, waitMs = 0): void {
    const dirty = this.#dirtyStateOf(partition)
    dirty.isSure = false
    this.#scheduleTick(dirty, this.nowMs + waitMs)
  }

  /** Schedules a save of the partition's row, also if an earlier save is under way. */
  trailerChanged(partition: number): void {
    const dirty = this.#dirtyStateOf(partition)
    dirty.lastWrite = ++this.#writeCounter
    this.#scheduleTick(dirty, Math.min(dirty.quietAtMs, this.#quietAtMs(partition)))
  }

  /** Schedules the rewrite of a damaged hash row. False when the key names no partition. */
  repairRow(storageKey: Uint8Array): boolean {
    const partition = partitionOfHashRow(storageKey)
    if (partition >= this.#trie.partitions) return false
    const dirty = this.#dirtyStateOf(partition)
    dirty.isMarked = false
    this.#scheduleTick(dirty, this.nowMs)
    return true
  }

  /** The row at {@link summedKey}, or its deletion. */
  summedRow(): BatchOperation {
    return this.#isComplete
      ? { type: 'put', key: summedKey, value: Uint8Array.of(1) }
      : { type: 'delete', key: summedKey }
  }

  #quietAtMs(partition: number): number {
    const isUrgent =
      this.dependencies.hasShortVisits() && this.#hashOf(partition).count >= scanPageRows
    return this.nowMs + (isUrgent ? visitQuietMs : quietMs)
  }

  /** Saves the hashes of the partitions that have become quiet, and recounts those in doubt. */
  #tick(): void {
    const ready: number[] = []
    for (const [partition, dirty] of this.#dirty) {
      if (!this.#trie.isKnown(partition)) continue
      if (dirty.quietAtMs > this.nowMs)
        this.#timer.by(Math.max(dirty.quietAtMs, this.nowMs + tickEveryMs))
      else if (!dirty.isSure) this.#recount(partition, dirty)
      else if (dirty.underWay === 0) ready.push(partition)
    }
    this.#save(ready)
    this.#storeFlagIfComplete()
  }

  #recount(partition: number, dirty: DirtyPartition): void {
    dirty.quietAtMs = Number.POSITIVE_INFINITY
    spawn(this.dependencies.recount(partition), isCounted => {
      if (!isCounted) this.scheduleRecount(partition, quietMs)
    })
  }

  /** Writes all reliable hashes before a clean stop. */
  flush(): void {
    const ready = [...this.#dirty].filter(
      ([partition, dirty]) => dirty.underWay === 0 && dirty.isSure && this.#trie.isKnown(partition)
    )
    this.#save(ready.map(([partition]) => partition))
    this.#storeFlagIfComplete()
  }

  /**
   * `saved` has the number of the last write of each saved partition. A partition that has had a
   * later write stays dirty.
   */
  #onSaved(saved: ReadonlyMap<number, number>): void {
    for (const [partition, lastWrite] of saved)
      if (this.#dirty.get(partition)?.lastWrite === lastWrite) this.#dirty.delete(partition)
    this.#storeFlagIfComplete()
  }

  #saveLater(saved: ReadonlyMap<number, number>): void {
    for (const [partition, lastWrite] of saved) {
      const dirty = this.#dirty.get(partition)
      if (dirty?.lastWrite === lastWrite) this.#scheduleTick(dirty, this.nowMs + storageRetryMs)
    }
  }

  /**
   * Writes the hashes of these partitions. From the moment a hash is on its way, the next write to
   * its partition has to carry the mark again.
   */
  #save(partitions: readonly number[]): void {
    if (partitions.length === 0) return
    const trailers = this.trailers?.trailersOf(new Set(partitions))
    for (let from = 0; from < partitions.length; from += sumRowsMax) {
      const saved = new Map<number, number>()
      const batch = partitions.slice(from, from + sumRowsMax).map(partition => {
        const dirty = this.#dirtyStateOf(partition)
        dirty.isMarked = false
        dirty.quietAtMs = Number.POSITIVE_INFINITY
        saved.set(partition, dirty.lastWrite)
        return hashOperation(partition, this.#hashOf(partition), trailers?.get(partition))
      })
      this.io.emit({
        kind: 'write',
        batch,
        done: () => this.#onSaved(saved),
        fail: () => this.#saveLater(saved)
      })
    }
  }

  /** Says on disk that partitions without a row are empty, once every other partition has a row. */
  #storeFlagIfComplete(): void {
    if (this.#isComplete) return
    for (const [partition, { isMarked }] of this.#dirty)
      if (!isMarked || !this.#trie.isKnown(partition)) return
    this.#isComplete = true
    this.io.emit({ kind: 'write', batch: [this.summedRow()] })
  }

  #dirtyStateOf(partition: number): DirtyPartition {
    const known = this.#dirty.get(partition)
    if (known !== undefined) return known
    const dirty = {
      underWay: 0,
      isMarked: false,
      isSure: true,
      lastWrite: 0,
      quietAtMs: Number.POSITIVE_INFINITY
    }
    this.#dirty.set(partition, dirty)
    return dirty
  }

  #forget(partition: number): void {
    this.#dirtyStateOf(partition).isSure = false
    this.#trie.forget(partition)
  }

  #scheduleTick(dirty: DirtyPartition, atMs: number): void {
    dirty.quietAtMs = atMs
    this.#timer.by(atMs)
  }

  #hashOf(partition: number): MerkleHash {
    return this.#trie.isKnown(partition)
      ? this.#trie.sum(this.#trie.partitionBits, partition)
      : emptyHash
  }
}

export function hashRowKey(partition: number): Uint8Array {
  return Uint8Array.of(prefixes.sum[0] as number, partition >>> 8, partition)
}

/** The hash that a row holds; `undefined` for a mark. */
export function hashOfRow(value: Uint8Array): MerkleHash | undefined {
  return value.length >= HASH_BYTES ? readHash(value) : undefined
}

/** Empty for a mark, and for a hash without a trailer. */
export function trailerOfRow(value: Uint8Array): Uint8Array {
  return value.subarray(HASH_BYTES)
}

/** `Infinity` for a malformed key. */
export function partitionOfHashRow(key: Uint8Array): number {
  return key.length === 3
    ? ((key[1] as number) << 8) | (key[2] as number)
    : Number.POSITIVE_INFINITY
}

/** A mark holds the number of entries, as an estimate of the partition's size until the recount. */
function markOperation(partition: number, count: number): BatchOperation {
  const size = Math.max(count, 0)
  return {
    type: 'put',
    key: hashRowKey(partition),
    value: Uint8Array.of(size >>> 24, size >>> 16, size >>> 8, size)
  }
}

function hashOperation(
  partition: number,
  hash: MerkleHash,
  trailer: Uint8Array | undefined
): BatchOperation {
  if (hash.count <= 0) return { type: 'delete', key: hashRowKey(partition) }
  const value = trailer === undefined ? encodeHash(hash) : concatBytes(encodeHash(hash), trailer)
  return { type: 'put', key: hashRowKey(partition), value }
}

export function encodeHash({ high, low, count }: MerkleHash): Uint8Array {
  const value = new Uint8Array(HASH_BYTES)
  const view = new DataView(value.buffer)
  view.setUint32(0, high)
  view.setUint32(4, low)
  view.setUint32(8, count)
  return value
}

function readHash(value: Uint8Array): MerkleHash {
  return { high: wordOf(value, 0), low: wordOf(value, 4), count: wordOf(value, 8) }
}

function wordOf(value: Uint8Array, at: number): number {
  return new DataView(value.buffer, value.byteOffset).getUint32(at)
}
