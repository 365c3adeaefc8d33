/**
 * A reader that has been away asks an owner what has changed in a list since. The owner answers
 * from the list's *change log* (`feed-server.ts`), which this file keeps. A reader is said to
 * *follow* the list. A list has a log only if a reader has asked for it lately, so writes to other
 * lists cost nothing more. Each change of an item adds a row, in the same commit. A log also has a
 * metadata row, its *head* (`log-rows.ts`), and the list's running hashes and counts, its *tally*
 * (`list-tally.ts`).
 *
 * The reader's cursor names a state of the list by `sum`, which adds up the hashes of all items
 * (`list-sums.ts`). Each log row says what its change added to that sum, so the owner can compute
 * all earlier sums. If the log lacks a change, which is called a *hole*, the reader's sum is not
 * found, and the reader gets the whole list again (a *reset*).
 *
 * Old rows are *truncated*, so a log has about as many rows as its list has items. Tallies are
 * saved for the next run as *trailers*, which follow a partition's Merkle hash in its row.
 */
import { LeakyBucket } from '../../core/leaky-bucket.ts'
import { toMapKey } from '../../core/bytes/bytes.ts'
import { assert } from '../../core/errors.ts'
import type { PeerId } from '../../core/identifiers.ts'
import {
  epochLeaseSize,
  loggedListsMax,
  logMsMax,
  logRowsMin,
  rangeScansMax,
  scanPageRows
} from '../../core/limits.ts'
import { partsOf } from '../../core/ring/two-part-key.ts'
import { isDeleted, type StoredRecord } from '../../core/versions/record.ts'
import type { BatchOperation, ScannedRow } from '../machine/effect.ts'
import { Machine, storageRetryMs, type Io } from '../machine/io.ts'
import { Semaphore, spawn, wait, type Task } from '../machine/task.ts'
import type { ClusterTime } from '../membership/cluster-time.ts'
import { ownersInBoth } from '../membership/rings.ts'
import type { PartitionHashes, StoredHashes, Trailers } from '../partition/partition-sums.ts'
import { partitionOfList, type Routing } from '../partition/routing.ts'
import type { Replica, RowLog } from '../replica/replica.ts'
import { subtractHash, stateHashOf } from './list-sums.ts'
import { ListTally } from './list-tally.ts'
import {
  changeOf,
  changeRow,
  changesPrefix,
  headCodec,
  headKey,
  headsPrefix,
  unbrokenCodec,
  unbrokenKey,
  type LogHead
} from './log-rows.ts'
import { encodeTallies, savedItemsMin, savedTalliesIn, type SavedTally } from './saved-tallies.ts'

/**
 * The size of the block of sequence numbers that each run of the peer has for its changes. The
 * block is chosen by the *epoch lease*, a stored counter that grows with every start
 * (`../replica/epoch-lease.ts`). So a run's numbers are above those of all earlier runs, and no
 * sequence number has to be read or stored.
 */
const numbersPerRun = 2 ** 31
/** How often the head of a followed list is written again. */
const headEveryMs = logMsMax / 30

/**
 * A list that gets more writes than this is being filled by a program, and nobody waits to see a
 * single one of them.
 */
const awaitedWritesPerSecond = 10

export class ListLog {
  readonly prefix: Uint8Array
  readonly name: string
  readonly partition: number
  head: LogHead
  /**
   * The list's tally, saved by the last run or counted at the first request. It is dropped if it
   * may not match the rows.
   */
  tally: ListTally | undefined
  /**
   * How many rows may be added until the log is truncated. It is saved for the next run together
   * with the tally. Without a saved tally the length of a stored log is unknown, so this starts at
   * 0, and the first change of a run truncates the log.
   */
  rowsUntilTruncation = 0
  /**
   * Set while this peer is known to lag behind another owner of the list. `behind` is the id of
   * that other owner, and `sum` is the hash of the list here. The other owner has found `sum` among
   * the past states in its log, with more changes after it.
   */
  lag: { readonly sum: number; readonly behind: PeerId; readonly untilMs: number } | undefined
  /** Measures the pace of the list's writes, for `countAwaited`. */
  readonly awaitedWrites: LeakyBucket = new LeakyBucket()

  constructor(prefix: Uint8Array, partition: number, head: LogHead) {
    this.prefix = prefix.slice()
    this.name = toMapKey(prefix)
    this.partition = partition
    this.head = head
  }
}

export interface ListLogsDependencies {
  readonly io: Io
  readonly routing: Routing
  readonly time: ClusterTime
  readonly replica: Pick<Replica, 'beforeOpenWrites'>
  readonly index: { readonly hashes: Pick<PartitionHashes, 'trailerChanged'> }
  /** Pushes the changes of a list to the readers that are watching it right now. */
  readonly livePages: {
    changed(log: ListLog, key: Uint8Array, record: StoredRecord): void
    interrupt(log: ListLog): void
  }
}

export class ListLogs extends Machine<ListLogsDependencies> implements Trailers {
  /** The number of the latest change that is durable. */
  durable: number
  #lastNumber: number
  /** The logs by the name of their list, the least recently followed first. */
  readonly #logs = new Map<string, ListLog>()
  /**
   * The tallies that the last run has saved, by the name of their list. They wait here until the
   * logs' heads are loaded. If a list is written meanwhile, its tally is outdated, and is dropped.
   */
  readonly #savedTallies: Map<string, SavedTally>
  /** The span of cluster time in which logging is known to have had no break. */
  #unbroken = { sinceMs: 0, untilMs: Number.NEGATIVE_INFINITY }
  /** Requests that wait until the heads are read; `undefined` from then on. */
  #waiting: (() => void)[] | undefined = []
  /** A mutex: logs are truncated and deleted one at a time. */
  readonly #maintenanceMutex = new Semaphore(1)
  readonly #scans = new Semaphore(rangeScansMax)

  /** `epochLease` is the value of that counter at this start: see {@link numbersPerRun}. */
  constructor(dependencies: ListLogsDependencies, epochLease: number, hashes: StoredHashes) {
    super(dependencies)
    this.#savedTallies = new Map(savedTalliesIn(hashes).map(each => [toMapKey(each.prefix), each]))
    this.#lastNumber = Math.floor(epochLease / epochLeaseSize) * numbersPerRun
    this.durable = this.#lastNumber
  }

  get #clusterMs(): number {
    return this.dependencies.time.at(this.io.now)
  }

  /**
   * Loads the logs, and then periodically drops those that nobody follows or this peer does not
   * own.
   */
  *run(): Task {
    while (!(yield* this.#load())) yield* this.io.sleep(storageRetryMs)
    this.#restoreTallies()
    const waiting = this.#waiting ?? []
    this.#waiting = undefined
    for (const resume of waiting) resume()
    for (;;) {
      if (this.#logs.size > 0) yield* this.io.write([this.#unbrokenRow()])
      yield* this.io.sleep(this.dependencies.time.graceMs / 8)
      const { routing } = this.dependencies
      for (const log of this.#logs.values()) {
        const isAbandoned = this.#clusterMs - log.head.followedMs > logMsMax
        if (isAbandoned || !ownersInBoth(routing.rings(), log.partition).includes(routing.self))
          this.#drop(log)
      }
    }
  }

  /**
   * The log of a list, which begins now if there is none, with its hashes computed. `undefined`
   * when the storage failed.
   */
  *open(prefix: Uint8Array): Task<ListLog | undefined> {
    if (this.#waiting !== undefined) yield* wait(resume => void this.#waiting?.push(resume))
    const known = this.#logs.get(toMapKey(prefix))
    const log = known ?? this.#createLog(prefix)
    // Inserting the log again makes it the most recently followed.
    this.#logs.delete(log.name)
    this.#logs.set(log.name, log)
    // A write that began before the log existed has no log row. Writes become durable in order, so
    // waiting for the new log's head also waits for all those writes.
    if (known === undefined || this.#clusterMs - log.head.followedMs > headEveryMs)
      yield* this.#saveHead(log, { followedMs: this.#clusterMs })
    if (this.#isDropped(log)) return undefined
    return (yield* this.#ensureTally(log)) ? log : undefined
  }

  /**
   * Computes the tally by a scan of the list's items, if there is no tally or the last scan has
   * failed. Returns false if this scan fails too, or if the tally is dropped meanwhile.
   */
  *#ensureTally(log: ListLog): Task<boolean> {
    const earlier = log.tally
    if (log.tally === undefined || log.tally.hasFailed)
      log.tally = ListTally.fromRows(
        { io: this.io, replica: this.dependencies.replica, scans: this.#scans },
        log.prefix
      )
    const { tally } = log
    if (!(yield* tally.counted()) || log.tally !== tally) return false
    if (tally !== earlier && tally.items >= savedItemsMin)
      this.dependencies.index.hashes.trailerChanged(log.partition)
    // The number of items in the head decides how many log rows a truncation keeps. A larger number
    // is stored now, or the next run would keep too few rows. Any other number can wait for the
    // next write of the head.
    if (tally.items > Math.max(log.head.items, logRowsMin))
      spawn(this.#saveHead(log, { items: tally.items }))
    else log.head = { ...log.head, items: tally.items }
    return true
  }

  /**
   * The earliest date, in cluster time, that this owner gives to a past state of the list. It is
   * never before the end of the last long *break*, a time in which no log was kept.
   *
   * Dates are needed because a list can return to an earlier hash. Say that Ada's cursor is from
   * before a break. During the break an item is created, Ada gets it from another owner, and it is
   * deleted and reaped. The list's hash is then that of her cursor again, and this log has no row
   * of the item. If she were resumed here, she would never hear of the delete.
   *
   * So `feed-server.ts` resumes a reader only from a state that is dated at most half a grace
   * period after her cursor. A tombstone is kept for a whole grace period before it is reaped, so
   * the break in this story has ended at least a whole grace period after Ada's cursor. No state is
   * dated before the end of the break. So every state is too late for her cursor, and she gets a
   * reset.
   */
  sinceMs(log: ListLog): number {
    this.#detectBreak()
    return Math.max(log.head.sinceMs, this.#unbroken.sinceMs)
  }

  /**
   * Counts a write that is coordinated here, and tells the coordinator whether to send it to all
   * owners at once, without batching. True if somebody may be waiting to see it, at any of the
   * owners: its list has been followed lately, and changes at a human pace.
   */
  countAwaited(key: Uint8Array): boolean {
    const writes = this.#logOf(key)?.awaitedWrites
    if (writes?.waitMs(this.nowMs, awaitedWritesPerSecond) !== 0) return false
    writes.use(1)
    return true
  }

  /** Records a break in logging: rows of the logs may be missing up to now. */
  recordGap(): void {
    this.#unbroken = { sinceMs: this.#clusterMs, untilMs: this.#clusterMs }
  }

  /** The row that logs a change of a copy, if its list has a log. */
  rowOf: RowLog['rowOf'] = (key, before, after) => {
    const log = this.#logOf(key)
    if (log === undefined || isLoss(before, after)) return undefined
    const number = ++this.#lastNumber
    assert(number >= this.durable, 'a change is logged before one that is durable already')
    // The row of a reaped tombstone names no item, because readers have nothing to load for it.
    const item = key.subarray(after === undefined ? key.length : log.prefix.length)
    const added = subtractHash(stateHashOf(key, after), stateHashOf(key, before))
    return {
      number,
      operation: changeRow(log.prefix, { number, item, atMs: this.#clusterMs, added })
    }
  }

  /**
   * Call when a change of a copy is durable. It updates the list's tally, and tells its watchers.
   */
  written: RowLog['written'] = (key, before, after, number = 0) => {
    assert(number <= this.#lastNumber, 'a change became durable that no log had numbered')
    this.durable = Math.max(this.durable, number)
    this.#dropSavedTally(key)
    const log = this.#logOf(key)
    if (log === undefined) return
    if (isLoss(before, after)) return this.invalidateTally(key)
    log.tally?.changed(key, before, after)
    const isAddedOrReaped = before === undefined || after === undefined
    if (isAddedOrReaped)
      log.head = { ...log.head, items: Math.max(log.head.items + (after ? 1 : -1), 0) }
    if (after !== undefined) this.dependencies.livePages.changed(log, key, after)
    if (log.rowsUntilTruncation-- === 0) spawn(this.#maintenanceMutex.run(this.#truncate(log)))
  }

  /**
   * Invalidates the tally of the key's list: the stored copy may not be the one that was counted.
   */
  invalidateTally(key: Uint8Array): void {
    this.#dropSavedTally(key)
    const log = this.#logOf(key)
    if (log !== undefined) this.#dropTally(log)
  }

  /** The tallies to store after each partition's Merkle hash (`saved-tallies.ts`). */
  trailersOf(partitions: ReadonlySet<number>): ReadonlyMap<number, Uint8Array> {
    const tallies = new Map<number, SavedTally[]>()
    for (const { partition, prefix, tally, rowsUntilTruncation } of this.#logs.values()) {
      const totals = partitions.has(partition) ? tally?.totals : undefined
      if (totals === undefined || totals.items < savedItemsMin) continue
      const ofPartition = tallies.get(partition) ?? []
      ofPartition.push({ ...totals, prefix, room: Math.max(rowsUntilTruncation, 0) })
      tallies.set(partition, ofPartition)
    }
    return new Map([...tallies].map(([partition, each]) => [partition, encodeTallies(each)]))
  }

  /** Drops the saved tallies, and those that were restored from this partition's trailer. */
  distrustTrailer(partition: number): void {
    this.#savedTallies.clear()
    for (const log of this.#logs.values())
      if (log.partition === partition && log.tally?.isRestored === true) this.#dropTally(log)
  }

  #restoreTallies(): void {
    for (const [name, saved] of this.#savedTallies) {
      const log = this.#logs.get(name)
      if (log === undefined) continue
      log.tally = ListTally.fromTotals(saved)
      log.rowsUntilTruncation = saved.room
    }
    this.#savedTallies.clear()
  }

  #dropSavedTally(key: Uint8Array): void {
    if (this.#savedTallies.size > 0) this.#savedTallies.delete(listNameOf(key))
  }

  #dropTally(log: ListLog): void {
    log.tally = undefined
    this.dependencies.livePages.interrupt(log)
  }

  /** A log may be dropped, or replaced by a new log, while a task waits for the storage. */
  #isDropped(log: ListLog): boolean {
    return this.#logs.get(log.name) !== log
  }

  #logOf(key: Uint8Array): ListLog | undefined {
    return this.#logs.size === 0 ? undefined : this.#logs.get(listNameOf(key))
  }

  #createLog(prefix: Uint8Array): ListLog {
    const [oldest] = this.#logs.values()
    if (oldest !== undefined && this.#logs.size >= loggedListsMax) this.#drop(oldest)
    const log = this.#logWith(prefix, {
      sinceMs: this.#clusterMs,
      followedMs: this.#clusterMs,
      items: 0
    })
    log.rowsUntilTruncation = logRowsMin
    return log
  }

  #logWith(prefix: Uint8Array, head: LogHead): ListLog {
    return new ListLog(prefix, partitionOfList(this.dependencies.routing.ring(), prefix), head)
  }

  /**
   * Reads the heads of all logs, and the row of `#unbroken`. Returns false if the storage failed.
   */
  *#load(): Task<boolean> {
    for (let after: Uint8Array | undefined; ;) {
      // The row of `#unbroken` and the heads share their first byte, and sort before all change
      // rows.
      const page = {
        prefix: unbrokenKey.subarray(0, 1),
        after,
        before: changesPrefix(Uint8Array.of(0xff)),
        limit: scanPageRows
      }
      const rows: readonly ScannedRow[] | undefined = yield* this.io.scan(page)
      if (rows === undefined) return false
      for (const { key, value } of rows) {
        if (key.length === unbrokenKey.length)
          this.#unbroken = unbrokenCodec.decode(value) ?? this.#unbroken
        else {
          const log = this.#logWith(
            key.subarray(headsPrefix.length),
            headCodec.decode(value) ?? { sinceMs: this.#clusterMs, followedMs: 0, items: 0 }
          )
          this.#logs.set(log.name, log)
        }
      }
      if (rows.length < scanPageRows) return true
      after = rows.at(-1)?.key
    }
  }

  /**
   * Records a break if the log was not kept for half a grace period. That happens if an older
   * release has run on this storage, if the storage was rolled back, or if this peer was away.
   */
  #detectBreak(): void {
    if (this.#clusterMs - this.#unbroken.untilMs > this.dependencies.time.graceMs / 2)
      this.recordGap()
  }

  #unbrokenRow(): BatchOperation {
    this.#detectBreak()
    this.#unbroken = { ...this.#unbroken, untilMs: this.#clusterMs }
    return { type: 'put', key: unbrokenKey, value: unbrokenCodec.encode(this.#unbroken) }
  }

  #saveHead(
    log: ListLog,
    update: Partial<LogHead>,
    deletions: readonly BatchOperation[] = []
  ): Task<boolean> {
    log.head = { ...log.head, ...update }
    return this.io.write([
      { type: 'put', key: headKey(log.prefix), value: headCodec.encode(log.head) },
      this.#unbrokenRow(),
      ...deletions
    ])
  }

  /**
   * Deletes the oldest log rows, and keeps about as many as the list has items. For a reader that
   * has missed more changes than that, getting the whole list again is no more expensive.
   */
  *#truncate(log: ListLog): Task {
    const rowsKept = Math.max(log.head.items, logRowsMin)
    let seen = 0
    for (let before: Uint8Array | undefined; !this.#isDropped(log);) {
      const page = {
        prefix: changesPrefix(log.prefix),
        before,
        isBackwards: true,
        limit: scanPageRows
      }
      const rows: readonly ScannedRow[] = (yield* this.io.scan(page)) ?? []
      const old = rows.filter(
        row => ++seen > rowsKept || this.#clusterMs - changeOf(row).atMs > logMsMax
      )
      const [newest] = old
      if (this.#isDropped(log)) return
      if (newest !== undefined) {
        const sinceMs = Math.max(log.head.sinceMs, Math.min(changeOf(newest).atMs, this.#clusterMs))
        yield* this.#saveHead(log, { sinceMs }, old.map(deletionOf))
      }
      if (rows.length < scanPageRows) break
      before = rows.at(-1)?.key
    }
    log.rowsUntilTruncation = rowsKept
    // The next run needs to know how long the list has grown.
    if (rowsKept > logRowsMin && !this.#isDropped(log)) yield* this.#saveHead(log, {})
  }

  #drop(log: ListLog): void {
    this.#logs.delete(log.name)
    this.#dropTally(log)
    spawn(this.#maintenanceMutex.run(this.#erase(log)))
  }

  /**
   * Deletes the rows of a dropped log. The head is deleted last: if this run ends halfway, the next
   * run still finds the log by its head, and can finish. If a reader follows the list again
   * meanwhile, the deleting stops, and the new log keeps the remaining rows.
   */
  *#erase({ prefix, name }: ListLog): Task {
    for (let isDone = false; !isDone;) {
      const rows = yield* this.io.scan({ prefix: changesPrefix(prefix), limit: scanPageRows })
      if (rows === undefined || this.#logs.has(name)) return
      isDone = rows.length < scanPageRows
      const deleted = isDone ? [...rows, { key: headKey(prefix) }] : rows
      if (!(yield* this.io.write(deleted.map(deletionOf)))) return
    }
  }
}

/**
 * True when a copy with a value is dropped: it was handed off, discarded or damaged. The item still
 * exists at the other owners. If the drop were logged, a reader would take the item for deleted.
 * The other owners would never send it to her again, because the item has not changed in their
 * logs. So the drop is not logged, which leaves a hole on purpose.
 */
function isLoss(before: StoredRecord | undefined, after: StoredRecord | undefined): boolean {
  return after === undefined && before !== undefined && !isDeleted(before)
}

/** Returns the prefix of the key's list as text, or an empty text for a key that is in no list. */
function listNameOf(key: Uint8Array): string {
  const item = partsOf(key)?.[1]
  return item === undefined ? '' : toMapKey(key.subarray(0, key.length - item.length))
}

function deletionOf({ key }: { readonly key: Uint8Array }): BatchOperation {
  return { type: 'delete', key }
}
