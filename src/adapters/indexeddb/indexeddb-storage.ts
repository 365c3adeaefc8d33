/**
 * A storage in a browser: one IndexedDB database per name.
 *
 * - A write is acknowledged after a transaction of `strict` durability completed; concurrent writes
 *   share a transaction, and concurrent reads share one too.
 * - One opener per origin and name, by a Web Lock; each commit also checks the opener's epoch, in
 *   case the lock was stolen.
 * - A corrupt row is never returned: `ERR_RECORD_CORRUPT` names its key, and it is *quarantined*
 *   once the caller overwrites it: its damaged bytes are kept aside in the database, if there is
 *   space.
 * - Where the browser has no space left, large rows can still be deleted. Small ones often cannot:
 *   see `README.md` in this folder.
 * - A database of the first format is rebuilt when it is opened (`first-database.ts`).
 * - When the browser closes the connection, the storage opens a new one and retries pending
 *   operations once.
 *
 * A browser may remove the whole database at any time unless it granted persistence
 * (`status().persistent`); then the storage says `ERR_STORE_EVICTED`, and starts empty at the next
 * opening.
 *
 * An *opener* is a tab's use of the storage from `open` to `close`, and its *epoch* is its fencing
 * token. This file does the locking, batching, byte accounting and reconnecting.
 * `indexeddb-database.ts` has the transactions.
 *
 * Small rows are appended to a write-ahead log in the database, and *checkpoints* move them into
 * *pages*, which are records of many sorted rows. A row's `text` is its key as a string. The
 * storage is made in three ways:
 *
 * - `indexedDbStorage` takes the Web Lock itself.
 * - `leasedStorage` is for the leader of a site's tabs, which holds the lock already.
 * - `borrowedStorage` is for a tab that opens the storage of a closed tab, to send its writes.
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import { browserStorageBytesMaxDefault, damagedRowsMax } from '../../dynamo/core/limits.ts'
import type { Clock } from '../../dynamo/ports/clock.ts'
import type { Logger } from '../../dynamo/ports/logger.ts'
import type {
  ScanRange,
  Storage,
  StorageOperation,
  StorageRow,
  StorageStatus
} from '../../dynamo/ports/storage.ts'
import { rowsPerTaskMax, turn } from './turns.ts'
import { AbsentRows } from '../rows/absent-rows.ts'
import { ByteLimit } from '../rows/byte-limit.ts'
import { CommitPlan } from '../rows/commit-plan.ts'
import { GroupCommit, type Batch } from '../rows/group-commit.ts'
import { assertIndexedDb } from './connection.ts'
import { canAskToPersist } from './persisting.ts'
import { mayHaveCopy } from './earlier-releases/earlier-database.ts'
import { rebuilding } from './earlier-releases/rebuilding.ts'
import { freeingSpaceIfFull } from './full-disk.ts'
import { deleteIndexes } from './index-databases.ts'
import { IndexedDbDatabase, SMALL_ROW_BYTES_MAX, type RowChange } from './indexeddb-database.ts'
import { checkedStorages } from './checked-storages.ts'
import { beginNewLog } from './chromium-log.ts'
import { indexedDbError, isConnectionLost } from './connection-error.ts'
import { damagedError } from './indexeddb-error.ts'
import { Lifecycle, lockedError } from '../rows/lifecycle.ts'
import type { LogReader } from './log-reader.ts'
import { keysToReadAhead } from './read-ahead.ts'
import { ReadGroup } from './read-group.ts'
import { decodeRow } from '../rows/row-checksum.ts'
import { valueBytesOf } from '../rows/row-writing.ts'
import { RowSizes } from '../rows/row-sizes.ts'
import { unreadableRow } from './stored-rows.ts'
import { scanChunks, type ReadScanChunk } from './scan-chunks.ts'
import { holdWebLock } from './web-lock.ts'
import { readNeighbours } from './read-neighbours.ts'

/** A page that is being reloaded may hold its lock a little longer. */
const LOCK_WAIT_MS = 1000
/** After so long without a commit, a checkpoint moves a long write-ahead log into the pages. */
const IDLE_MS = 250
/**
 * An empty batch that stands for one step of that checkpoint, so that the step queues among the
 * commits.
 */
const IDLE_STEP: Batch = []

/** Options of {@link indexedDbStorage}. */
export interface IndexedDbStorageOptions {
  /**
   * Most bytes of keys and values; a growing write past it is refused with `ERR_QUOTA`.
   * @default 256 MiB
   */
  readonly bytesMax?: number
  /**
   * How long `open` waits for another opener to let go, in milliseconds; 0 does not wait.
   * @default 1000
   */
  readonly lockWaitMs?: number
}

/**
 * A storage in the browser's IndexedDB, in the database `dynamesh:<name>` of the page's origin, for
 * one tab at a time.
 *
 * `open` rejects with `ERR_IDB_UNAVAILABLE`, `ERR_STORE_LOCKED`, `ERR_STORE_VERSION`,
 * `ERR_INSECURE_CONTEXT` or `ERR_QUOTA`.
 *
 * @example await createPeer({ cluster: 'shop', storage: indexedDbStorage('shop-data') })
 */
export function indexedDbStorage(name: string, options: IndexedDbStorageOptions = {}): Storage {
  if (name === '')
    throw new StoreError(
      'ERR_OPTIONS',
      'The storage has an empty name. Give the name of a database.'
    )
  return new IndexedDbStorage(
    `dynamesh:${name}`,
    options.bytesMax ?? browserStorageBytesMaxDefault,
    options.lockWaitMs ?? LOCK_WAIT_MS
  )
}

interface LockHolder {
  /** Aborts when the lock is lost. */
  readonly lease: AbortSignal
  /**
   * True if this tab takes the storage over from another tab. The browser has then kept running
   * since the last opening, so `#ruleOutTornLog` has no crash to guard against.
   */
  readonly isTakeover: boolean
  /**
   * The reader of the write-ahead log that the page has used for its *early reads*, which are those
   * before any tab runs the peer.
   */
  readonly logReader?: LogReader
  /**
   * With a clock, the storage runs checkpoints while nobody writes. They keep the write-ahead log
   * short, which speeds up the early reads after the next page load.
   */
  readonly clock?: Pick<Clock, 'schedule'>
}

/** The storage of a caller that holds the database's lock itself. */
export function leasedStorage(
  location: string,
  bytesMax: number | undefined,
  holder: LockHolder
): Storage {
  return new IndexedDbStorage(location, bytesMax ?? browserStorageBytesMaxDefault, 0, holder)
}

/**
 * Opens the storage that a closed tab has left, so that this tab can send the unsent writes in it.
 * If the browser freezes this tab meanwhile, the storage releases its lock for good. A frozen tab
 * would otherwise keep other tabs from sending those writes, or from deleting them at a sign-out.
 */
export function borrowedStorage(name: string, { bytesMax }: IndexedDbStorageOptions): Storage {
  const storage = new IndexedDbStorage(
    `dynamesh:${name}`,
    bytesMax ?? browserStorageBytesMaxDefault,
    0
  )
  storage.isBorrowed = true
  return storage
}

class IndexedDbStorage implements Storage {
  /** True for the storage of a closed tab ({@link borrowedStorage}). */
  isBorrowed = false
  /** Is set if the caller holds the Web Lock ({@link leasedStorage}), so `open` takes no lock. */
  readonly #lockHolder: LockHolder | undefined
  readonly #location: string
  readonly #limit: ByteLimit
  readonly #lockWaitMs: number
  readonly #lifecycle: Lifecycle
  readonly #commits = new GroupCommit({
    commit: batches => this.#commit(batches),
    turn,
    answersPerTurn: 24
  })
  readonly #reads = new ReadGroup(keys => this.#readRows(keys))
  /** Caches the sizes of rows, because a commit needs the old size of each row that it replaces. */
  readonly #sizes = new RowSizes()
  /** A Bloom filter, which tells that a row is absent without a request to IndexedDB. */
  readonly #absentRows = new AbsentRows(this)
  /** Rows found damaged, by key text: to be quarantined when they are overwritten. */
  readonly #damaged = new Map<string, Uint8Array>()
  /** For each read under way, the rows that each commit since its start has changed. */
  readonly #commitsDuringReads = new Set<ReadonlyMap<string, unknown>[]>()
  #releaseLock: (() => void) | undefined
  #cancelIdleStep: (() => void) | undefined
  /** True once a borrowed storage has released its lock because the tab was frozen. */
  #hasYieldedLock = false
  #database: IndexedDbDatabase | undefined
  #connecting: Promise<IndexedDbDatabase> | undefined
  /**
   * The error which says that the browser has removed the database. It is kept until the next
   * `open`. Otherwise each queued call would create the database and abort that again, which is
   * slow.
   */
  #eviction: StoreError | undefined
  #epoch: number | undefined
  #bytes = 0
  /** This is 1 if the opening found that rows were lost, and otherwise 0. */
  #recovered = 0
  #isPersistent = false

  constructor(location: string, bytesMax: number, lockWaitMs: number, holder?: LockHolder) {
    this.#lockHolder = holder
    this.#location = location
    this.#limit = new ByteLimit(bytesMax)
    this.#lockWaitMs = lockWaitMs
    this.#lifecycle = new Lifecycle(location)
    // The page may be frozen before it gets to `close`, and an open connection would block the next
    // leader's `erase`.
    holder?.lease.addEventListener('abort', () => this.#disconnect())
  }

  async open(logger?: Logger): Promise<void> {
    await this.#lifecycle.open(async () => {
      assertIndexedDb(this.#location)
      if (this.#lockHolder === undefined) await this.#lock()
      try {
        this.#epoch = undefined
        this.#eviction = undefined
        const { wasLeftOpen, hasLostRows } = await freeingSpaceIfFull(() => this.#connected(logger))
        this.#recovered = Number(hasLostRows)
        if (await mayHaveCopy(this.#location)) await this.#restoreFromCopy(logger)
        this.#ruleOutTornLog(wasLeftOpen)
      } catch (error) {
        this.#disconnect()
        this.#releaseLock?.()
        throw indexedDbError(error, 'open', this.#location)
      }
    })
    this.#scheduleIdleStep(IDLE_MS)
    // The sorted indexes of a storage are in a database of their own. Release 0.9.0 left that
    // database behind when it deleted a storage, so indexes without a storage are deleted here.
    void deleteIndexes((_location, isStorageThere) => !isStorageThere)
    void this.#queryPersistence('persisted')
  }

  persist(): Promise<boolean> {
    return this.#queryPersistence(this.needsPageToPersist ? 'persisted' : 'persist')
  }

  get needsPageToPersist(): boolean {
    return !canAskToPersist()
  }

  async erase(): Promise<void> {
    this.#lifecycle.assertOpen()
    await this.#commits.drained()
    this.#cancelIdleStep?.()
    await this.#withReconnect('write', database => database.erase()).catch((error: unknown) => {
      if (!isStoreError(error) || error.code !== 'ERR_STORE_EVICTED') throw error
    })
    this.#disconnect()
    this.#bytes = 0
    await deleteIndexes(location => location === this.#location)
  }

  async close(): Promise<void> {
    await this.#lifecycle.close(async () => {
      await this.#commits.drained()
      await this.#reads.drained()
      await this.#connecting?.catch(() => undefined)
      // On failure the close counts as unclean, which is harmless.
      await this.#database?.leave().catch(() => undefined)
      this.#disconnect()
      this.#damaged.clear()
      this.#releaseLock?.()
    })
  }

  async read(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    this.#lifecycle.assertOpen()
    if (this.#database !== undefined && keys.every(key => this.#absentRows.has(key)))
      return keys.map(() => undefined)
    const rows = await this.#reads.read(keys)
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
    for await (const rows of this.scanPages(range)) {
      for (const row of rows) {
        this.#lifecycle.assertOpen()
        yield row
      }
    }
  }

  async *scanPages(range: ScanRange): AsyncGenerator<readonly StorageRow[], void, undefined> {
    this.#lifecycle.assertOpen()
    const next: ReadScanChunk = wanted => {
      this.#lifecycle.assertOpen()
      return this.#withReconnect('read', database => database.chunk(wanted))
    }
    // A scan reads its rows in *chunks*, and the rows of a chunk share one buffer. A reader that
    // transferred the buffer of one row, as to a worker, would take the other rows with it. So each
    // row is copied. A leased storage skips the copy, because only the peer's own engine reads it.
    const isLeased = this.#lockHolder !== undefined
    yield* scanChunks(range, next, (key, row) =>
      this.#verifiedValue(key, isLeased ? row : row.slice())
    )
  }

  withoutLimit(work: () => Promise<void>): Promise<void> {
    return this.#limit.liftedFor(work)
  }

  status(): StorageStatus {
    return {
      location: this.#location,
      persistent: this.#isPersistent,
      bytes: this.#bytes,
      bytesMax: this.#limit.bytesMax,
      recovered: this.#recovered
    }
  }

  /**
   * Chromium keeps a log of its own below IndexedDB. A crash can leave half a record at the end of
   * that log. A later start of the browser would take that for corruption, and delete all databases
   * of the site. So if the last opener did not close the storage, Chromium is made to begin a new
   * log (`chromium-log.ts`). That is skipped where the browser has surely kept running: after a
   * reload, and after a takeover from another tab. It is only a precaution: the storage still works
   * if it fails, for example at the quota.
   */
  #ruleOutTornLog(wasLeftOpen: boolean): void {
    // These are the storages that this page, or the page before its reload, has checked already.
    const checked = checkedStorages()
    if (checked.has(this.#location) || this.#lockHolder?.isTakeover === true) return
    checked.add(this.#location, wasLeftOpen ? beginNewLog() : undefined).catch(() => undefined)
  }

  /** Fills a database that has replaced one of the first format. */
  async #restoreFromCopy(logger: Logger | undefined): Promise<void> {
    const { takeBack } = await rebuilding.load(this.#location)
    const rebuilt: Parameters<typeof takeBack>[0] = {
      existing: async keys => {
        const unknown = keys.filter(key => !this.#absentRows.has(key))
        const rows = await this.#readRows(unknown)
        return unknown.filter((_key, index) => rows[index] !== undefined)
      },
      write: batch => this.#commits.write(batch),
      recordLoss: async () => {
        await this.#withReconnect('write', database => database.recordLoss())
        this.#recovered = 1
      }
    }
    await this.#limit.liftedFor(() => takeBack(rebuilt, this.#location, logger))
  }

  /**
   * Reads rows, and caches their sizes, because a row that is read is often written next. A size is
   * not cached if a commit has changed the row during the read.
   */
  async #readRows(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    const commits: ReadonlyMap<string, unknown>[] = []
    this.#commitsDuringReads.add(commits)
    try {
      // Of many keys, a few are read first. That brings their pages into the cache, so that the
      // other keys do not each fetch their page again.
      const ahead = keysToReadAhead(keys)
      if (ahead.length > 0) await this.#withReconnect('read', database => database.read(ahead))
      const rows = await this.#withReconnect('read', database => database.read(keys))
      for (const [index, key] of keys.entries()) {
        const text = toMapKey(key)
        if (!commits.some(changed => changed.has(text)))
          this.#sizes.set(text, rowBytes(key, rows[index]))
      }
      return rows
    } finally {
      this.#commitsDuringReads.delete(commits)
    }
  }

  /** Returns a row's value. If the row is damaged, remembers it for the quarantine and throws. */
  #verifiedValue(key: Uint8Array, row: Uint8Array): Uint8Array {
    const value = decodeRow(key, row)
    if (value !== undefined) return value
    if (this.#damaged.size < damagedRowsMax) this.#damaged.set(toMapKey(key), row)
    throw damagedError(this.#location, key)
  }

  /**
   * Commits several batches in one transaction. Returns for each batch the error that refused it,
   * or `undefined` if it was stored.
   */
  async #commit(batches: readonly Batch[]): Promise<readonly (StoreError | undefined)[]> {
    return this.#withReconnect('write', async database => {
      // No write waits, so this commit moves a part of the write-ahead log into the pages.
      if (batches.every(batch => batch === IDLE_STEP)) {
        if (database.shouldShortenLog) await database.shortenLog(this.#bytes)
        this.#scheduleIdleStep(0)
        return []
      }
      this.#cancelIdleStep?.()
      void this.#absentRows.refresh()
      // The byte limit needs the old size of each changed row, so the sizes that are not cached are
      // read first. The plan then admits or refuses each batch, and the admitted ones are committed
      // together.
      const { sizes, uncachedKeys } = this.#sizesBefore(batches)
      const rows = await readNeighbours(database, uncachedKeys)
      for (const [index, key] of uncachedKeys.entries())
        sizes.set(toMapKey(key), rowBytes(key, rows[index]))
      for (const [text, bytes] of sizes) this.#sizes.set(text, bytes)
      // `changing` returns a row's old size, and also tells the Bloom filter that the row may exist
      // from now on.
      const rowBytesOf = (key: Uint8Array, text: string): number =>
        this.#absentRows.changing(key, text, () => sizes.get(text) ?? 0)
      const plan = new CommitPlan({
        bytes: this.#bytes,
        refuse: (...growing) => this.#limit.refuse(...growing),
        rowBytes: rowBytesOf
      })
      const refusals = batches.map(batch => plan.admit(batch))
      const changes = this.#changesOf(plan.operations, sizes)
      // Planning and packing thousands of rows would be too long for one task.
      if (changes.size > rowsPerTaskMax) await turn()
      if (changes.size > 0) await freeingSpaceIfFull(() => database.commit(changes, plan.bytes))
      this.#bytes = plan.bytes
      this.#sizes.committed(plan.changed)
      for (const commits of this.#commitsDuringReads) commits.push(changes)
      for (const text of this.#damaged.keys()) if (changes.has(text)) this.#damaged.delete(text)
      this.#scheduleIdleStep(IDLE_MS)
      return refusals
    })
  }

  /** The last operation on each key, by key text. `sizes` has the rows' sizes before the commit. */
  #changesOf(
    operations: readonly StorageOperation[],
    sizes: ReadonlyMap<string, number>
  ): ReadonlyMap<string, RowChange> {
    const changes = new Map<string, RowChange>()
    for (const operation of operations) {
      const text = toMapKey(operation.key)
      changes.set(text, {
        key: operation.key,
        value: operation.type === 'put' ? operation.value : undefined,
        bytesBefore: sizes.get(text) ?? 0,
        damaged: this.#damaged.get(text)
      })
    }
    return changes
  }

  /**
   * Schedules the next step that shortens the log. If the step fails, the log only stays longer,
   * and the next commit meets the cause itself.
   */
  #scheduleIdleStep(afterMs: number): void {
    this.#cancelIdleStep?.()
    if (this.#database?.shouldShortenLog === true)
      this.#cancelIdleStep = this.#lockHolder?.clock?.schedule(
        afterMs,
        () => void this.write(IDLE_STEP).catch(() => undefined)
      )
  }

  /** Sizes of the rows that `batches` change, as far as remembered, and the keys of the others. */
  #sizesBefore(batches: readonly Batch[]): {
    readonly sizes: Map<string, number>
    readonly uncachedKeys: readonly Uint8Array[]
  } {
    const sizes = new Map<string, number>()
    const unknown = new Map<string, Uint8Array>()
    for (const batch of batches) {
      for (const { key } of batch) {
        if (this.#absentRows.has(key)) continue
        const text = toMapKey(key)
        const size = this.#sizes.get(text)
        if (size === undefined) unknown.set(text, key)
        else sizes.set(text, size)
      }
    }
    return { sizes, uncachedKeys: [...unknown.values()] }
  }

  /** Runs `work`, and retries once on a new connection if the browser closed the old one. */
  async #withReconnect<Result>(
    action: 'read' | 'write',
    work: (database: IndexedDbDatabase) => Promise<Result>
  ): Promise<Result> {
    try {
      return await (await this.#connected()).run(work).catch(async (error: unknown) => {
        // After an error of the browser itself, the next `open` must check for a torn log again.
        if (!isStoreError(error)) checkedStorages().invalidate()
        if (!isConnectionLost(error)) throw error
        this.#disconnect()
        return (await this.#connected()).run(work)
      })
    } catch (error) {
      if (isConnectionLost(error)) this.#disconnect()
      if (error instanceof StoreError && error.code === 'ERR_STORE_EVICTED') this.#eviction = error
      throw indexedDbError(
        error,
        action,
        this.#location,
        action === 'write' ? 'indeterminate' : 'none'
      )
    }
  }

  async #lock(): Promise<void> {
    const release = await holdWebLock(this.#location, this.#location, this.#lockWaitMs)
    const yieldLock = (): void => {
      this.#hasYieldedLock = true
      this.#disconnect()
      this.#releaseLock?.()
    }
    // The event is fired at the document, and does not bubble.
    if (this.isBorrowed) addEventListener('freeze', yieldLock, true)
    this.#releaseLock = () => {
      if (this.isBorrowed) removeEventListener('freeze', yieldLock, true)
      release()
    }
  }

  async #connected(logger?: Logger): Promise<IndexedDbDatabase> {
    if (this.#hasYieldedLock || this.#lockHolder?.lease.aborted === true)
      throw lockedError(this.#location, 'another tab has taken it over')
    if (this.#eviction !== undefined) throw this.#eviction
    if (this.#database !== undefined) return this.#database
    this.#connecting ??= this.#connect(logger).finally(() => {
      this.#connecting = undefined
    })
    return this.#connecting
  }

  async #connect(logger: Logger | undefined): Promise<IndexedDbDatabase> {
    const onLost = (lost: IndexedDbDatabase): void => {
      checkedStorages().invalidate()
      if (this.#database === lost) this.#disconnect()
    }
    const database = await IndexedDbDatabase.open({
      name: this.#location,
      epoch: this.#epoch,
      onLost,
      logger,
      logReader: this.#lockHolder?.logReader
    })
    this.#epoch = database.epoch
    this.#bytes = database.total
    this.#sizes.clear()
    this.#absentRows.clear()
    this.#database = database
    return database
  }

  #disconnect(): void {
    this.#cancelIdleStep?.()
    this.#database?.close()
    this.#database = undefined
  }

  async #queryPersistence(method: 'persist' | 'persisted'): Promise<boolean> {
    try {
      this.#isPersistent = await navigator.storage[method]()
    } catch {
      // A browser that does not answer has promised nothing.
    }
    return this.#isPersistent
  }
}

/**
 * The bytes of a row's key and value. A row that the browser cannot read has an unknown size, but
 * is always a large one, so it counts as the smallest large row.
 */
function rowBytes(key: Uint8Array, row: Uint8Array | undefined): number {
  if (row === unreadableRow) return SMALL_ROW_BYTES_MAX + 1
  return row === undefined ? 0 : key.length + valueBytesOf(row)
}
