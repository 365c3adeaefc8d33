/**
 * A storage in a folder, for Node.js: durable on return, exclusive, and checked row by row. The
 * *engine* is LevelDB (`level-engine.ts`).
 *
 * - A write is acknowledged after the engine flushed it to the disk; concurrent writes share a
 *   flush (see group-commit.ts).
 * - Each row's key and value count towards `bytesMax`. A *batch* is the operations of one `write`
 *   call, and a `CommitPlan` decides which batches of a commit fit.
 * - The operating system's file lock keeps other processes out and goes away with its process,
 *   however that ends; a second opener within the same process is refused by storage-folder.ts.
 * - A corrupt row is never returned: `ERR_RECORD_CORRUPT` names its key, and once the caller
 *   overwrites it the damaged bytes are kept aside in the same folder.
 * - After a failed write the engine is closed and opened again before anything else is written:
 *   what a failed flush left behind is unknown, and only reading it back tells.
 * - A share of the disk is left free, so that a full disk refuses growth early and still takes
 *   deletes (see disk-reserve.ts).
 * - A folder whose files are incomplete is repaired where that loses nothing, and otherwise refused
 *   and left untouched (see level-repair.ts).
 * - A folder that is deleted or unmounted while it is open takes no further write:
 *   `ERR_STORE_EVICTED`. Opened again, the storage starts empty, unless its disk is missing.
 *
 * The storage notices when it runs on a copy of its files, such as a restored backup (`mayBeCopy`).
 * It does not notice a restored snapshot of the whole disk, and cannot tell how old a copy or a
 * snapshot is. The store above finds that out from other peers.
 */
import { join, resolve } from 'node:path'
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import {
  damagedRowsMax,
  diskReserveBytesDefault,
  indexPageRows,
  rowSizesMax,
  scanPageBytes
} from '../../dynamo/core/limits.ts'
import { mapped } from '../../dynamo/core/containers/short-list.ts'
import type {
  ScanRange,
  Storage,
  StorageOperation,
  StorageRow,
  StorageStatus
} from '../../dynamo/ports/storage.ts'
import { AbsentRows } from '../rows/absent-rows.ts'
import { ByteLimit } from '../rows/byte-limit.ts'
import { CommitPlan } from '../rows/commit-plan.ts'
import { isAsClosed } from './shutdown-marker.ts'
import { DiskReserve } from './disk-reserve.ts'
import { filesystemError } from './filesystem-error.ts'
import { GroupCommit, type Batch } from '../rows/group-commit.ts'
import { scanBounds } from '../rows/scan-bounds.ts'
import { diskOf, FolderWatch } from './folder-watch.ts'
import { GarbageCompactor, type CompactedStorage } from './garbage-compactor.ts'
import { LevelEngine, rowsFolder, type StoredRow } from './level-engine.ts'
import { syncFolder } from './make-folder.ts'
import { findLevelFiles } from './salvage/level-files.ts'
import { repairRows } from './salvage/level-repair.ts'
import { Lifecycle } from '../rows/lifecycle.ts'
import { decodeRow } from '../rows/row-checksum.ts'
import { valueBytesOf } from '../rows/row-writing.ts'
import { RowSizes } from '../rows/row-sizes.ts'
import { claimFolder, markHasRows, type FolderClaim } from './storage-folder.ts'
import { afterWaitingConnections } from './waiting-connections.ts'

/** Reads of more keys than this wait for a thread instead of holding up the event loop. */
const SYNCHRONOUS_KEYS_MAX = 64
const FIRST_PAGE_ROWS = 64
const NO_SPACE_RETRIES_MAX = 3
/** A key that no row of a peer has. Deleting it is a write without effect. */
const noRow = Uint8Array.of(0, 0)

/** Options of {@link filesystemStorage}. */
export interface FilesystemStorageOptions {
  /**
   * Most bytes of keys and values; a growing write past it is refused with `ERR_QUOTA`.
   * @default unlimited
   */
  readonly bytesMax?: number
  /**
   * Bytes to leave free on the disk; below it only deletes, a peer's own metadata and writes that
   * do not grow the storage pass. Unless it is 0, space for a compaction is left free too.
   * @default 32 MiB
   */
  readonly reserveBytes?: number
}

/**
 * A storage in `folder`, which is created when missing. One storage per folder; a folder with other
 * contents is refused.
 *
 * `open` rejects with `ERR_STORE_LOCKED`, `ERR_STORE_VERSION`, `ERR_CONFIG` (not a storage folder),
 * `ERR_IO` or `ERR_RECORD_CORRUPT`.
 *
 * @example await createPeer({ cluster: 'shop', storage: filesystemStorage('shop-data') })
 */
export function filesystemStorage(folder: string, options: FilesystemStorageOptions = {}): Storage {
  if (folder === '')
    throw new StoreError(
      'ERR_OPTIONS',
      'The storage folder has an empty name. Give the path of a folder.'
    )
  return new FilesystemStorage(resolve(folder), options)
}

class FilesystemStorage implements Storage {
  readonly #location: string
  readonly #limit: ByteLimit
  readonly #reserve: DiskReserve
  readonly #lifecycle: Lifecycle
  readonly #commits = new GroupCommit({
    commit: batches => this.#commit(batches),
    turn: () => new Promise(resolve => setImmediate(() => resolve(afterWaitingConnections())))
  })
  /**
   * The rows that were found damaged, by key. Their bytes are kept aside when they are overwritten.
   */
  readonly #damaged = new Map<string, Uint8Array>()
  /**
   * Caches the sizes of rows that were just read or written, because a commit needs the old size of
   * each row that it replaces. A larger cache would cost every read more than it saves.
   */
  readonly #sizes = new RowSizes(rowSizesMax / 8)
  /** A Bloom filter, which tells that a row is absent without a lookup in the engine. */
  readonly #absentRows = new AbsentRows(this)
  /** The work of `#withEngine` that is under way. The engine is closed only after it. */
  readonly #engineCalls = new Set<Promise<unknown>>()
  /** Keeps other storages of this process out of the folder. */
  #claim: FolderClaim | undefined
  /** Gives the space of deleted rows back to the disk, once `reclaimInBackground` was called. */
  #compactor: GarbageCompactor | undefined
  /** Notices that the folder or one of its files is deleted or replaced while LevelDB is open. */
  #folderWatch: FolderWatch | undefined
  /** The disk that the storage was on when it was opened first. */
  #disk: bigint | undefined
  /** What a repair has done to the files since `open`, if one was needed. */
  #repaired: string | undefined
  /** Is `undefined` while the storage is closed, and while the engine is being opened again. */
  #engine: LevelEngine | undefined
  #opening: Promise<LevelEngine> | undefined
  /** True after a failed write, until the engine was opened again. */
  #mustReopen = false
  /**
   * True if the files may be a copy, such as a restored backup. That is ruled out only if they are
   * the very files that the last clean close has left behind.
   */
  #mayBeCopy = true
  #bytes = 0
  /** How often the engine has repaired or skipped data since `open`. Rows may be lost then. */
  #recovered = 0

  constructor(location: string, options: FilesystemStorageOptions) {
    this.#location = location
    this.#limit = new ByteLimit(options.bytesMax)
    this.#reserve = new DiskReserve(options.reserveBytes ?? diskReserveBytesDefault)
    this.#lifecycle = new Lifecycle(location)
  }

  async open(): Promise<void> {
    await this.#lifecycle.open(async () => {
      try {
        await this.#assertDisk()
        this.#claim = await claimFolder(this.#location)
        this.#recovered = 0
        this.#repaired = undefined
        this.#mayBeCopy = !(await isAsClosed(join(this.#path, rowsFolder)))
        await this.#healthyEngine()
        if (!this.#claim.isFormatCurrent) await markHasRows(this.#claim)
        this.#disk = await diskOf(this.#location)
      } catch (error) {
        await this.#closeEngine()
        this.#unclaim()
        throw filesystemError(error, 'open', this.#location)
      }
    })
  }

  async close(): Promise<void> {
    await this.#lifecycle.close(async () => {
      this.#compactor?.stop()
      await this.#commits.drained()
      await this.#closeEngine()
      this.#unclaim()
      this.#damaged.clear()
    })
  }

  async read(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    this.#lifecycle.assertOpen()
    if (keys.length <= SYNCHRONOUS_KEYS_MAX && this.#engine !== undefined)
      return this.#readSynchronously(this.#engine, keys)
    const rows = await this.#withEngine(engine => engine.getMany(keys))
    return keys.map((key, index) => {
      const row = rows[index]
      return row === undefined ? undefined : this.#verifiedValue(key, row)
    })
  }

  write(batch: readonly StorageOperation[]): Promise<void> {
    return this.#lifecycle.isOpen
      ? this.#commits.write(batch)
      : Promise.reject(this.#lifecycle.closedError())
  }

  async *scan(range: ScanRange): AsyncGenerator<StorageRow, void, undefined> {
    this.#lifecycle.assertOpen()
    const { isBackwards = false } = range
    let bounds = scanBounds(range)
    let rowsLeft = range.limit ?? Infinity
    let rowsMax = FIRST_PAGE_ROWS
    while (rowsLeft > 0 && bounds !== undefined) {
      const page = { ...bounds, isBackwards, rowsMax: Math.min(rowsLeft, rowsMax) }
      const rows = await this.#withEngine(engine => engine.page(page))
      await afterWaitingConnections()
      const last = rows.at(-1)
      if (last === undefined) return
      // A copy: the caller owns the bytes of the rows that it was given.
      const reached = last[0].slice()
      bounds = isBackwards
        ? { ...bounds, end: reached }
        : { ...bounds, from: reached, isBehind: true }
      const bytes = rows.reduce((sum, [key, row]) => sum + key.length + row.length, 0)
      for (const [key, row] of rows) {
        this.#lifecycle.assertOpen()
        yield { key, value: this.#verifiedValue(key, row) }
        rowsLeft--
      }
      // A page with fewer rows and far fewer bytes than it may have is the last one. Asking for
      // another would cost as much as a page.
      if (rows.length < page.rowsMax && bytes < scanPageBytes / 2) return
      rowsMax = nextPageRows(rowsMax, bytes / rows.length)
    }
  }

  async reclaim(after: Uint8Array | undefined, rowsMax: number): Promise<Uint8Array | undefined> {
    this.#lifecycle.assertOpen()
    return this.#withEngine(async engine => {
      const next = await engine.compact(after, rowsMax)
      // A compaction makes LevelDB start a new write-ahead log. `#folderWatch` must learn of that
      // file here, or it could not notice if the file is deleted later.
      this.#folderWatch?.assertIntact()
      return next
    })
  }

  reclaimInBackground(reclaimed: () => void): void {
    this.#compactor?.stop()
    const withEngine: CompactedStorage['withEngine'] = work => {
      this.#lifecycle.assertOpen()
      return this.#withEngine(work)
    }
    this.#compactor = new GarbageCompactor({
      withEngine,
      status: () => this.status(),
      reclaim: (after, rowsMax) => this.reclaim(after, rowsMax),
      compactRange: async (first, last) => {
        const compacted = await withEngine(async engine => {
          await engine.compactRange(first, last)
          this.#folderWatch?.assertIntact()
          return engine
        })
        // LevelDB reports a failed compaction only to the next write, so a write without effect
        // follows. If that write had to reopen the engine, the compaction has failed.
        await this.write([{ type: 'delete', key: noRow }])
        if (this.#engine !== compacted)
          throw new StoreError('ERR_IO', `A compaction of the storage ${this.#location} failed.`)
      },
      hasSpace: () => this.#reserve.mayCompact(),
      reclaimed
    })
  }

  withoutLimit(work: () => Promise<void>): Promise<void> {
    return this.#limit.liftedFor(work)
  }

  mayBeCopy(): boolean {
    return this.#mayBeCopy
  }

  status(): StorageStatus {
    return {
      location: this.#location,
      persistent: true,
      bytes: this.#bytes,
      bytesMax: this.#limit.bytesMax,
      ...(this.#reserve.isNear && { isDiskLow: true }),
      recovered: this.#recovered,
      repaired: this.#repaired
    }
  }

  get #path(): string {
    return this.#claim?.path ?? this.#location
  }

  /**
   * Throws if a second `open` finds the folder's path on another disk than the first did. The disk
   * was then unmounted, and an empty folder would be created on the parent file system.
   */
  async #assertDisk(): Promise<void> {
    if (this.#disk === undefined || (await diskOf(this.#location)) === this.#disk) return
    const message = `The disk of the storage ${this.#location} is not there. Mount it again.`
    throw new StoreError('ERR_IO', message, { details: { folder: this.#location } })
  }

  #unclaim(): void {
    this.#claim?.release()
    this.#claim = undefined
    this.#folderWatch = undefined
  }

  /** Runs `work` while the engine stays open, and gives its errors their types. */
  async #withEngine<Result>(
    work: (engine: LevelEngine) => Result | Promise<Result>
  ): Promise<Result> {
    let result: Promise<Result> | undefined
    try {
      const engine = this.#engine ?? (await this.#healthyEngine())
      this.#folderWatch?.assertIntactThrottled()
      result = Promise.resolve(work(engine))
      this.#engineCalls.add(result)
      return await result
    } catch (error) {
      this.#lifecycle.assertOpen()
      throw filesystemError(error, 'read', this.#location)
    } finally {
      if (result !== undefined) this.#engineCalls.delete(result)
    }
  }

  /** Reads rows synchronously, so no commit can intervene and the cached sizes are current. */
  #readSynchronously(
    engine: LevelEngine,
    keys: readonly Uint8Array[]
  ): readonly (Uint8Array | undefined)[] {
    try {
      this.#folderWatch?.assertIntactThrottled()
      return mapped(keys, key => {
        if (this.#absentRows.has(key)) return undefined
        const row = engine.get(key)
        this.#sizes.set(toMapKey(key), row === undefined ? 0 : key.length + valueBytesOf(row))
        return row && this.#verifiedValue(key, row)
      })
    } catch (error) {
      throw filesystemError(error, 'read', this.#location)
    }
  }

  #verifiedValue(key: Uint8Array, row: Uint8Array): Uint8Array {
    const value = decodeRow(key, row)
    if (value !== undefined) return value
    if (this.#damaged.size < damagedRowsMax) this.#damaged.set(toMapKey(key), row)
    const message = `A row of the storage ${this.#location} is damaged. Fetch it from another replica; it is kept aside when it is overwritten.`
    throw new StoreError('ERR_RECORD_CORRUPT', message, {
      details: { folder: this.#location, key }
    })
  }

  /**
   * Commits several batches with one flush. Returns for each batch the error that refused it, or
   * `undefined` if it was stored.
   */
  async #commit(batches: readonly Batch[]): Promise<readonly (StoreError | undefined)[]> {
    try {
      const engine = await this.#healthyEngine()
      await this.#reserve.beforeCommit(engine).catch((error: unknown) => {
        // Checking the free space fails if the folder is gone. `assertIntact` then throws the error
        // that says so.
        this.#folderWatch?.assertIntact()
        throw error
      })
      void this.#absentRows.refresh()
      const plan = this.#newPlan(engine)
      const refusals = batches.map(batch => plan.admit(batch))
      if (plan.operations.length > 0)
        await this.#apply(engine, plan).catch((error: unknown) =>
          this.#retryAfterNoSpace(plan, error)
        )
      this.#compactor?.check()
      return refusals
    } catch (error) {
      throw filesystemError(error, 'write', this.#location, 'indeterminate')
    }
  }

  /**
   * The plan admits each batch that fits the limits, and collects the admitted operations. In its
   * callbacks, `text` is a row's key as a string, for use in maps.
   */
  #newPlan(engine: LevelEngine): CommitPlan {
    const storedBytesOf = (key: Uint8Array, text: string): number => {
      const bytes = this.#sizes.get(text) ?? engine.rowBytes(key)
      this.#sizes.set(text, bytes)
      return bytes
    }
    return new CommitPlan({
      bytes: this.#bytes,
      refuse: (bytes, growth, reserveShare) =>
        this.#reserve.refuse(growth, reserveShare) ??
        this.#limit.refuse(bytes, growth, reserveShare),
      rowBytes: (key, text) => this.#absentRows.changing(key, text, storedBytesOf),
      freed: (key, bytes) => this.#compactor?.freed(key, bytes)
    })
  }

  /**
   * Retries a commit that found the disk full. When a background compaction of LevelDB fills the
   * disk, LevelDB fails the next commit, even a delete. Reopening deletes the compaction's
   * unfinished output, and so frees that space. The failed commit may have reached the disk, but
   * applying a plan twice is harmless. Throws `failure` if the retries do not help.
   */
  async #retryAfterNoSpace(plan: CommitPlan, failure: unknown): Promise<void> {
    const isNoSpace = (error: unknown): boolean =>
      filesystemError(error, 'write', this.#location).details['errno'] === 'ENOSPC'
    const recoveredBefore = this.#recovered
    for (
      let tries = 0, lastError = failure;
      tries < NO_SPACE_RETRIES_MAX && isNoSpace(lastError);
      tries++
    ) {
      try {
        const engine = await this.#healthyEngine()
        // If reopening has lost rows, the byte total that the plan would store is wrong.
        if (this.#recovered > recoveredBefore) break
        await this.#reserve.beforeCommit(engine)
        return await this.#apply(engine, plan)
      } catch (error) {
        lastError = error
      }
    }
    throw failure
  }

  async #apply(engine: LevelEngine, plan: CommitPlan): Promise<void> {
    const overwritten =
      this.#damaged.size === 0
        ? []
        : plan.operations.filter(({ key }) => this.#damaged.has(toMapKey(key)))
    const quarantined = overwritten.map(({ key }): StoredRow => [
      key,
      this.#damaged.get(toMapKey(key)) as Uint8Array
    ])
    await this.#reserve.take(
      plan.operations.reduce((sum, operation) => sum + bytesOf(operation), 0)
    )
    // The flag stays set if the commit throws, so that the engine is opened again.
    this.#mustReopen = true
    await engine.commit(plan.operations, plan.bytes, quarantined)
    this.#folderWatch?.assertCommitted()
    // On macOS, LevelDB's `fsync` leaves a write in the drive's cache, where a power cut loses it.
    // Node.js flushes with `F_FULLFSYNC` there, which also makes durable all that has reached the
    // drive before. So a flush of the folder is enough, whichever file has the write.
    if (process.platform === 'darwin') await syncFolder(this.#path)
    this.#mustReopen = false
    for (const [key] of quarantined) this.#damaged.delete(toMapKey(key))
    this.#bytes = plan.bytes
    this.#sizes.committed(plan.changed)
  }

  /** The engine, opened again first when a write failed since. */
  async #healthyEngine(): Promise<LevelEngine> {
    if (this.#engine !== undefined && !this.#mustReopen) return this.#engine
    this.#opening ??= this.#openEngine().finally(() => {
      this.#opening = undefined
    })
    return this.#opening
  }

  async #openEngine(): Promise<LevelEngine> {
    // After a failed write the database may be gone, and reopening must not create a new one. If
    // there is no engine, an earlier attempt to reopen may have replaced some files, so only the
    // folder itself is checked.
    if (this.#engine === undefined) this.#folderWatch?.assertFolder()
    else this.#folderWatch?.assertIntact()
    await this.#closeEngine()
    await this.#reserve.beforeOpening(this.#path)
    this.#sizes.clear()
    this.#absentRows.clear()
    const hasRows =
      this.#claim?.hasRows === true || (await findLevelFiles(join(this.#path, rowsFolder))).hasRows
    // Only the first opening makes the thorough check, which reads every one of LevelDB's tables.
    const isFirstOpening = this.#folderWatch === undefined
    const repaired = hasRows ? await repairRows(this.#path, isFirstOpening) : undefined
    const engine = await LevelEngine.open(this.#path, !hasRows)
    try {
      await this.#reserve.afterOpening()
      this.#bytes = engine.total()
      this.#folderWatch = new FolderWatch(this.#location)
    } catch (error) {
      await engine.close()
      throw error
    }
    this.#repaired = repaired ?? this.#repaired
    this.#recovered += engine.recovered
    this.#mustReopen = false
    this.#engine = engine
    return engine
  }

  async #closeEngine(): Promise<void> {
    const engine = this.#engine
    this.#engine = undefined
    await Promise.allSettled(this.#engineCalls)
    if (engine !== undefined) await this.#folderWatch?.recordShutdown()
    await engine?.close()
  }
}

function bytesOf(operation: StorageOperation): number {
  return operation.key.length + (operation.type === 'put' ? operation.value.length : 0)
}

/** Pages grow while their rows are small, because each page costs a new iterator. */
function nextPageRows(rowsMax: number, meanRowBytes: number): number {
  return Math.max(
    1,
    Math.min(rowsMax * 16, indexPageRows, Math.floor(scanPageBytes / 4 / Math.max(1, meanRowBytes)))
  )
}
