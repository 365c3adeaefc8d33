/**
 * The key index: which keys this peer stores, and the hash of each key's record. In memory it is a
 * Merkle trie, with one *entry* for each key. On disk it has two kinds of rows. Each key has a
 * small *index row* with its entry, which is written in one batch with the record. Each partition
 * has a row with its Merkle hash (`partition-sums.ts`).
 *
 * When the peer starts, it reads only the partitions' hashes. The entries of a partition are loaded
 * when its hash is unknown after a crash, when a comparison descends into it, and once in the
 * background, to find wrong hashes and damaged rows. They stay in memory until the trie reaches its
 * size limit.
 *
 * The record's own row is the truth: reading it corrects the index.
 *
 * A partition is in one of three states: its hash is *unknown*, only its hash is *known*, or its
 * entries are *held* in the trie too. A comparison *pins* the partitions that it needs, and `#trim`
 * evicts the entries of others.
 */
import { toMapKey, partOfBytes } from '../../core/bytes/bytes.ts'
import { Counts } from '../../core/containers/counts.ts'
import {
  indexPageRows,
  partitionLoadsMax,
  trieEntriesMax,
  triePinnedEntriesMax
} from '../../core/limits.ts'
import { MerkleTrie } from '../../core/merkle/merkle-trie.ts'
import { equalHashes, emptyHash, type MerkleHash } from '../../core/merkle/trie-sum.ts'
import type { Position } from '../../core/ring/position.ts'
import { recordHashBytes } from '../../core/versions/record-hash.ts'
import type { BatchOperation, ScannedRow } from '../machine/effect.ts'
import { Machine, storageRetryMs, type Io } from '../machine/io.ts'
import { prefixes, type LocalRow } from '../machine/storage-layout.ts'
import { all, Semaphore, spawn, wait, type Task } from '../machine/task.ts'
import { indexHeaderBytes, indexOperation, indexRange, isIndexRow } from './index-rows.ts'
import { PartitionHashes, type StoredHashes } from './partition-sums.ts'
import { positionOf } from './routing.ts'

/** How many partitions one write considers for eviction from memory. */
const trimStepMax = 8
/** Pause between two partitions that are loaded in the background. */
const verifyEveryMs = 200
/**
 * A long list makes one partition very large. While the list grows, that partition's hash differs
 * between the owners, so each comparison needs its entries. If they were evicted from memory, they
 * would all be read again seconds later. So a few such partitions stay in memory for a while after
 * a comparison, and do not count towards the trie's limit.
 */
const largePartitions = { entriesMin: trieEntriesMax / 2, countMax: 4, keptMs: 60_000 } as const

/** What the index adds to the write of a record. Call `settle` when that write has ended. */
export interface IndexChange {
  /** To be written in the same batch. */
  readonly operations: readonly BatchOperation[]
  settle(isDurable: boolean): void
}

interface Load {
  readonly waiting: ((isLoaded: boolean) => void)[]
  /**
   * The ring positions of the keys that were written while the current page of index rows was being
   * read. The page may have their old hashes, so `#read` skips them.
   */
  changed: Set<string> | undefined
}

export class KeyIndex extends Machine {
  readonly trie: MerkleTrie
  readonly hashes: PartitionHashes
  /** Estimated keys of the partitions whose Merkle hash is unknown. */
  readonly #unknownPartitions: Map<number, number>
  /** Is called when a change of a key is durable. A key that is dropped has no hash. */
  onChanged: ((place: Position, key: Uint8Array, hash?: Uint8Array) => void) | undefined
  readonly #loads = new Map<number, Load>()
  readonly #scans = new Semaphore(partitionLoadsMax)
  /** Comparisons that need a partition in memory. */
  readonly #pins = new Counts<number>()
  /** Deletions on their way to the disk, by partition. */
  readonly #deleting = new Counts<number>()
  /** See {@link largePartitions}. */
  readonly #largeKeptUntilMs = new Map<number, number>()
  /** The partition that `#trim` has looked at last. */
  #trimCursor = 0

  /**
   * `hasShortVisits` is true for a full replica, which is usually a page that is open only briefly.
   * Such a peer saves the hashes of large partitions sooner after a write.
   */
  constructor(
    io: Io,
    partitions: number,
    stored: StoredHashes,
    hasShortVisits = (): boolean => false
  ) {
    super({ io })
    this.trie = new MerkleTrie(partitions)
    this.hashes = new PartitionHashes({
      io,
      trie: this.trie,
      recount: partition => this.load(partition),
      hasShortVisits
    })
    this.#unknownPartitions = this.hashes.restore(stored)
  }

  /** Keys stored; an estimate until the index is complete. */
  get keys(): number {
    let keys = this.trie.size
    for (const estimate of this.#unknownPartitions.values()) keys += estimate
    return keys
  }

  /** True when the Merkle hashes of all partitions are known. */
  get isComplete(): boolean {
    return this.#unknownPartitions.size === 0
  }

  /** Finds the unknown Merkle hashes, then verifies the others. */
  *run(): Task {
    // A new storage has no Merkle hashes. One scan shows that all its partitions are empty.
    if (this.#unknownPartitions.size === this.trie.partitions) {
      const rows = yield* this.io.scan({ prefix: prefixes.index, limit: 1 })
      if (rows?.length === 0) this.#markUntouchedAsEmpty()
    }
    const unknown = this.#unknownPartitions.keys()
    yield* all(Array.from({ length: partitionLoadsMax }), () => this.#loadEach(unknown))
    this.io.report({ type: 'indexed' })
    for (let partition = 0; partition < this.trie.partitions; partition++) {
      // The test is repeated, because a comparison may load the partition during the pause.
      if (!this.trie.isHeld(partition)) yield* this.io.sleep(verifyEveryMs)
      if (!this.trie.isHeld(partition)) yield* this.load(partition)
    }
  }

  /** A snapshot of the partition's Merkle hash; empty while it is unknown. */
  merkleHashOf(partition: number): MerkleHash {
    return this.trie.isKnown(partition)
      ? { ...this.trie.sum(this.trie.partitionBits, partition) }
      : emptyHash
  }

  /** Keys of a partition; an estimate while its Merkle hash is unknown. */
  sizeOf(partition: number): number {
    return (
      this.#unknownPartitions.get(partition) ??
      Math.max(this.trie.sum(this.trie.partitionBits, partition).count, 0)
    )
  }

  /** True when a partition has no keys, and no open or failed write may have left one. */
  isSurelyEmpty(partition: number): boolean {
    return (
      this.trie.isHeld(partition) && this.sizeOf(partition) === 0 && this.hashes.isSure(partition)
    )
  }

  /** True while the index still lists copies of the partition that are being deleted. */
  isLosing(partition: number): boolean {
    return this.#deleting.has(partition)
  }

  /**
   * Call when the key's row is about to change. `before` and `after` are its old and new contents.
   * `isDoubtful` says that the hash in the key's index row was not the hash of `before`. The
   * partition's Merkle hash may then be wrong, and is computed again.
   */
  change(
    key: Uint8Array,
    before: LocalRow | undefined,
    after: LocalRow | undefined,
    isDoubtful = false,
    place: Position = positionOf(key)
  ): IndexChange {
    const partition = this.trie.partitionOf(place)
    // A write makes the partition's stored hash outdated. So the first write replaces that hash by
    // a *mark*, in the same batch, and a start after a crash knows that the hash is unknown. For
    // later writes the mark is already stored, and `mark` is `undefined`.
    const mark = this.hashes.begin(partition)
    const hash = after && recordHashBytes(after.record)
    const isDeleted = before !== undefined && after === undefined
    if (isDeleted) this.#deleting.add(partition, 1)
    const settle = (isDurable: boolean): void => {
      this.hashes.end(partition, mark !== undefined, isDurable)
      if (isDeleted) this.#deleting.add(partition, -1)
      if (isDoubtful) this.hashes.scheduleRecount(partition)
      if (!isDurable) return
      this.#loads.get(partition)?.changed?.add(toMapKey(place))
      this.trie.replace(place, before && recordHashBytes(before.record), hash)
      this.onChanged?.(place, key, hash)
      this.#trim(trimStepMax)
    }
    const operation = indexOperation(key, hash, place)
    return { operations: mark === undefined ? [operation] : [operation, mark], settle }
  }

  /**
   * Checks a row that was read against the trie. Returns false if they disagreed. The trie is
   * corrected now, and the disk with the next write of the key.
   */
  matches(key: Uint8Array, row: LocalRow | undefined, place: Position = positionOf(key)): boolean {
    if (!this.trie.isHeld(this.trie.partitionOf(place))) return true
    const hash = row && recordHashBytes(row.record)
    if (this.trie.has(place, hash)) return true
    this.trie.replace(place, undefined, hash)
    return false
  }

  /** Loads a partition's entries into the trie. False when the storage failed. */
  load(partition: number): Task<boolean> {
    return wait(resume => {
      const load = this.#loads.get(partition) ?? { waiting: [], changed: undefined }
      this.#loads.set(partition, load)
      // A load that is under way serves this caller too.
      if (load.waiting.push(resume) > 1) return
      spawn(this.#scans.run(this.#read(partition, load)), isLoaded => {
        this.#loads.delete(partition)
        for (const loaded of load.waiting) loaded(isLoaded)
        this.#trim(this.trie.partitions)
      })
    })
  }

  /**
   * Calls `use` while the entries of these partitions are in memory. `missing` are those that did
   * not fit or could not be read.
   */
  *withEntries<Result>(
    partitions: readonly number[],
    use: (missing: ReadonlySet<number>) => Result
  ): Task<Result> {
    const missing = new Set(partitions)
    const pinned = [...missing].filter(partition => this.#pin(partition))
    try {
      yield* all(
        pinned.filter(partition => !this.trie.isHeld(partition)),
        partition => this.load(partition)
      )
      for (const partition of pinned) if (this.trie.isHeld(partition)) missing.delete(partition)
      return use(missing)
    } finally {
      for (const partition of pinned) this.#unpin(partition)
      this.#trim(this.trie.partitions)
    }
  }

  /** Records the unknown partitions as empty, except those that this run has already written to. */
  #markUntouchedAsEmpty(): void {
    const untouched = [...this.#unknownPartitions.keys()].filter(partition =>
      this.hashes.isUntouched(partition)
    )
    for (const partition of untouched) {
      this.#unknownPartitions.delete(partition)
      this.trie.know(partition, emptyHash)
      // `true` says that the count has disproved no earlier hash.
      this.hashes.counted(partition, true)
    }
  }

  *#loadEach(partitions: Iterable<number>): Task {
    for (const partition of partitions)
      while (!(yield* this.load(partition))) yield* this.io.sleep(storageRetryMs)
  }

  *#read(partition: number, load: Load): Task<boolean> {
    const { trie } = this
    const range = indexRange(trie.partitionBits, partition)
    trie.beginLoad(partition)
    for (let after: Uint8Array | undefined = range.after; after !== undefined;) {
      const changed = (load.changed = new Set<string>())
      const rows: readonly ScannedRow[] | undefined = yield* this.io.scan({
        ...range,
        after,
        limit: indexPageRows
      })
      if (rows === undefined) {
        trie.cancelLoad(partition)
        return false
      }
      for (const { key, value } of rows.filter(isIndexRow)) {
        const place = partOfBytes(key, 1, indexHeaderBytes)
        if (changed.size === 0 || !changed.has(toMapKey(place))) trie.load(place, value)
      }
      // The next page begins after this page's last row. If this page is not full, `after` becomes
      // `undefined`, which ends the loop.
      after = rows[indexPageRows - 1]?.key
    }
    this.#finishLoad(partition)
    return true
  }

  /**
   * Ends a load. The partition's hash follows from the loaded entries from here on. If a hash was
   * known before, it is checked against the new one.
   */
  #finishLoad(partition: number): void {
    const { trie } = this
    const before = trie.isKnown(partition) ? this.merkleHashOf(partition) : undefined
    trie.endLoad(partition)
    this.#unknownPartitions.delete(partition)
    // The loaded entries can disprove the earlier hash only if no write is under way.
    const isRight =
      before === undefined ||
      !this.hashes.isAtRest(partition) ||
      equalHashes(before, this.merkleHashOf(partition))
    this.hashes.counted(partition, isRight)
    if (!isRight) this.io.count('index.corrected')
  }

  /** False when another pinned partition would exceed the memory limit. */
  #pin(partition: number): boolean {
    const entries = [...this.#pins.keys(), partition].reduce(
      (sum, each) => sum + this.sizeOf(each),
      0
    )
    // The first pin always succeeds, or a very large partition could never be compared.
    const isFurtherPartition = !this.#pins.has(partition) && this.#pins.size > 0
    if (isFurtherPartition && entries > triePinnedEntriesMax) return false
    this.#pins.add(partition, 1)
    return true
  }

  #unpin(partition: number): void {
    this.#pins.add(partition, -1)
    const kept = this.#largeKeptUntilMs
    const { entriesMin, countMax, keptMs } = largePartitions
    if (this.sizeOf(partition) >= entriesMin && (kept.has(partition) || kept.size < countMax))
      kept.set(partition, this.nowMs + keptMs)
  }

  /**
   * Evicts the entries of partitions from memory, round-robin, while the trie is too large. A
   * partition with a write in flight stays. If it were loaded again, the load could find that write
   * on the disk already, and `settle` would then add it to the hash a second time.
   */
  #trim(stepsMax: number): void {
    if (this.trie.entriesHeld <= trieEntriesMax) return
    let entriesMax = trieEntriesMax
    for (const [partition, untilMs] of this.#largeKeptUntilMs) {
      if (untilMs > this.nowMs) entriesMax += this.sizeOf(partition)
      else this.#largeKeptUntilMs.delete(partition)
    }
    for (let step = 0; step < stepsMax && this.trie.entriesHeld > entriesMax; step++) {
      this.#trimCursor = (this.#trimCursor + 1) % this.trie.partitions
      if (this.#largeKeptUntilMs.has(this.#trimCursor)) continue
      if (!this.#pins.has(this.#trimCursor) && this.hashes.isAtRest(this.#trimCursor))
        this.trie.release(this.#trimCursor)
    }
  }
}
