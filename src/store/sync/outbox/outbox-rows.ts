/**
 * Persists the outbox, the queue of this device's own writes, by group commit: one commit is in
 * flight at a time, and all changes that are made meanwhile share the next one.
 *
 * An *entry* is one write in the outbox. It is `waiting` until the owners acknowledge it, and then
 * `delivered`. A delivered entry may be *retained* for a while, so that the device can send it
 * again if the owners lose it.
 *
 * Each entry has one storage row (`entry-row.ts`). `update` marks an entry as dirty, and the next
 * commit writes or deletes its row, according to the entry's state at that time. Three things are
 * atomic, so that a crash neither loses nor repeats a write:
 *
 * - A new entry can replace earlier ones of its key (`coalescing.ts`). The commit that stores its
 *   row also deletes theirs.
 * - The entries of a batch are stored together. Entries that must share a commit are a *group*.
 * - An entry is stored with its `callRecords` (`taken-calls.ts`). They name the call that has made
 *   the entry, and the calls of the entries that it has replaced. A tab repeats its unanswered
 *   calls when another tab becomes the leader, and these records tell the new leader to skip them.
 *
 * While many puts are in flight, as in an import, a row is written only after a delay
 * (`DelayedRows`), by which time it is often no longer needed.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import { InFlightMap } from '../../../dynamo/core/containers/in-flight-map.ts'
import { none } from '../../../dynamo/core/containers/short-list.ts'
import { commitBytesMax } from '../../../dynamo/core/limits.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { Storage, StorageOperation } from '../../../dynamo/ports/storage.ts'
import { prefixes } from '../../../dynamo/protocol/machine/storage-layout.ts'
import { intactRows } from '../../engine/disk/intact-rows.ts'
import { commitAllowanceMs } from '../../engine/runtime/progress.ts'
import { attemptsPerTaskMax, inSteps, writesPerStep } from '../../engine/runtime/batch-steps.ts'
import { pause } from '../../support/pause.ts'
import { changeRowKey, changeRowPrefix, encodeChangeRow, readChangeRow } from './change-row.ts'
import { decodeEntry, encodeEntry, entryKey } from './entry-row.ts'
import type { OutboxEntry } from './entry.ts'
import type { Invariants } from './invariants.ts'
import { hasProvisionalDots } from './provisional.ts'
import type { DeduplicationTable } from './taken-calls.ts'

/**
 * The delays of rows while many puts are in flight. `sent` is for a waiting entry that has been
 * sent, which the owners usually acknowledge within the delay. `delivered` is for a retained entry,
 * which later writes usually evict within the delay. In both cases the row is never written.
 */
const delayMs = { sent: 50, delivered: 2000 } as const

interface RowDependencies {
  readonly storage: Storage
  /** The deduplication table. Commits go through it, so that it can add its own rows. */
  readonly deduplication: DeduplicationTable
  readonly clock: Clock
  readonly invariants: Invariants
  /** False for an entry whose row is to be deleted. */
  needsRow(entry: OutboxEntry): boolean
  /** Called after the commit of the entry's row. `failure` is set if that commit has failed. */
  written(entry: OutboxEntry, failure: StoreError | undefined): void
  /** Called when the storage is full. Returns entries that no longer need their rows. */
  freeSpace(): readonly OutboxEntry[]
}

/** The operations that bring one entry's rows up to date. They succeed or fail together. */
interface RowUpdate {
  readonly entry: OutboxEntry
  readonly hasRow: boolean
  readonly replaced: readonly OutboxEntry[]
  /** `undefined` until the rows are encoded. */
  operations: readonly StorageOperation[] | undefined
}

export class OutboxRows {
  /**
   * The last sign of progress, from which the idle timeouts of calls count. It is the time at which
   * the last commit ended. While a commit is in flight, it lies in the future, at the time by which
   * a commit of that size should end.
   */
  progressMs = -Infinity
  readonly #dependencies: RowDependencies
  /** The entries whose rows are outdated, by their numbers. */
  readonly #dirty = new InFlightMap<number, OutboxEntry>()
  /** The numbers of the entries in the commit that is in flight. */
  readonly #writing = new Set<number>()
  /** The numbers of the rows on the disk. */
  readonly #stored = new Set<number>()
  /** The entries that may have a second row (`change-row.ts`). */
  readonly #withChangeRow = new WeakSet<OutboxEntry>()
  /** By entry number: the entries that it replaces. The commit of its row deletes their rows. */
  readonly #replaced = new Map<number, readonly OutboxEntry[]>()
  /** By entry number: the entries whose rows must share a commit with its row. */
  readonly #groups = new Map<number, readonly OutboxEntry[]>()
  readonly #delayedSent: DelayedRows
  readonly #delayedDelivered: DelayedRows
  /** The calls of `save` that have yet to resolve. */
  #saves: { readonly entry: OutboxEntry; readonly resolve: () => void }[] = []
  #flushing: Promise<void> | undefined
  /** The promise of the last {@link expect}. A new flush waits for it before its first commit. */
  #expectedWrites: Promise<void> | undefined
  /** The promises of {@link holdUntil} that have not settled. */
  readonly #holds = new Set<Promise<unknown>>()

  constructor(dependencies: RowDependencies) {
    this.#dependencies = dependencies
    this.#delayedSent = new DelayedRows(dependencies.clock, delayMs.sent, entry =>
      this.update(entry)
    )
    this.#delayedDelivered = new DelayedRows(dependencies.clock, delayMs.delivered, entry =>
      this.update(entry)
    )
  }

  /** The entries of earlier runs. A row that cannot be read is reported to `damaged`. */
  async *load(damaged: (row: Uint8Array) => void): AsyncGenerator<OutboxEntry> {
    const { storage } = this.#dependencies
    for await (const row of intactRows(storage, { prefix: prefixes.outbox }, damaged)) {
      const entry = decodeEntry(row)
      if (entry === undefined) damaged(row.key.slice())
      else {
        this.#stored.add(entry.number)
        yield entry
      }
    }
  }

  /**
   * Loads each entry's second row, if it has one (`change-row.ts`). A second row whose entry is
   * gone is deleted.
   *
   * The first row has the whole value, which may contain the edits of others. The second says which
   * part this user has changed. Say that Ben marks a job as done, and his value also has a price by
   * Ada that the servers have lost. They reject his write, because he may not set prices. The
   * second row lets his device apply only his own change to the servers' value, and send that
   * instead.
   */
  async loadChanges(entries: readonly OutboxEntry[]): Promise<void> {
    const { storage } = this.#dependencies
    const byRow = new Map(entries.map(entry => [toMapKey(changeRowKey(entry)), entry]))
    const orphans: StorageOperation[] = []
    const drop = (key: Uint8Array): void => void orphans.push({ type: 'delete', key: key.slice() })
    for await (const { key, value } of intactRows(storage, { prefix: changeRowPrefix }, drop)) {
      const entry = byRow.get(toMapKey(key))
      if (entry !== undefined && readChangeRow(entry, value)) this.#withChangeRow.add(entry)
      else drop(key)
    }
    // If this fails, the next start tries again.
    if (orphans.length > 0) await storage.write(orphans).catch(() => undefined)
  }

  /** True if the entry has a row, perhaps an outdated one. */
  isStored({ number }: OutboxEntry): boolean {
    return this.#stored.has(number)
  }

  /** True if the entry has a row, and no change of it is yet to be written. */
  isCurrent(entry: OutboxEntry): boolean {
    const { number } = entry
    const isChanging =
      this.#isDirty(entry) || this.#writing.has(number) || this.#replaced.has(number)
    return this.#stored.has(number) && !isChanging
  }

  /** True if the disk has, or is getting, something of this entry or of one that it replaces. */
  hasOrAwaitsRow({ number }: OutboxEntry): boolean {
    return this.#stored.has(number) || this.#writing.has(number) || this.#replaced.has(number)
  }

  /** Marks the entry as dirty. The next commit writes or deletes its row. */
  update(entry: OutboxEntry): void {
    this.#delayedSent.delete(entry)
    this.#delayedDelivered.delete(entry)
    if (!this.#dependencies.needsRow(entry) && !this.hasOrAwaitsRow(entry))
      return this.#clearDirty(entry)
    this.#dirty.set(entry.number, entry)
    this.#flushing ??= this.#flush()
  }

  /**
   * Like {@link update}, but with a delay for a retained entry, and for a waiting entry that has
   * been sent (`mayBeStoredElsewhere`). A row that is on the disk already must not stay outdated,
   * so it does not wait.
   */
  updateLater(entry: OutboxEntry): void {
    const isDelivered = entry.stage === 'delivered'
    const mayWait = isDelivered
      ? entry.receipt?.isRetained === true
      : entry.stage === 'waiting' && entry.mayBeStoredElsewhere
    if (!mayWait || this.hasOrAwaitsRow(entry) || this.#isDirty(entry)) return this.update(entry)
    this.#delayedSent.delete(entry)
    const delayed = isDelivered ? this.#delayedDelivered : this.#delayedSent
    delayed.add(entry)
  }

  /** Like {@link update}. Resolves when the row is as it should be, or the storage has failed. */
  save(entry: OutboxEntry): Promise<void> {
    this.update(entry)
    return this.#flushing === undefined
      ? Promise.resolve()
      : new Promise(resolve => this.#saves.push({ entry, resolve }))
  }

  /** Like {@link update}, for rows that are written all or not at all. */
  updateTogether(entries: readonly OutboxEntry[]): void {
    // An entry may belong to a group already. The groups are then joined.
    const earlier = [
      ...new Set(entries.map(({ number }) => this.#groups.get(number) ?? none))
    ].flat()
    const group = earlier.length === 0 ? entries : [...new Set([...earlier, ...entries])]
    for (const entry of entries) this.update(entry)
    for (const entry of group)
      if (this.#isDirty(entry)) this.#groups.set(entry.number, group)
      else this.#groups.delete(entry.number)
  }

  /**
   * Announces that more writes are about to enter, so that they can share the next commit. That
   * commit is held back until the returned function is called, or at most until a timer of 0 ms has
   * fired.
   */
  expect(): () => void {
    const { promise, resolve } = Promise.withResolvers<void>()
    const cancelTimer = this.#dependencies.clock.schedule(0, resolve)
    void promise.then(cancelTimer)
    this.#expectedWrites = promise
    return resolve
  }

  /**
   * Begins no commit until a batch has `entered`. Until then a commit could store a part of it, or
   * delete the row of an entry that it replaces.
   */
  holdUntil(entered: Promise<void>): void {
    const hold: Promise<unknown> = Promise.allSettled([entered]).then(() =>
      this.#holds.delete(hold)
    )
    this.#holds.add(hold)
    this.#flushing ??= this.#flush()
  }

  /**
   * Records that `later` replaces `earlier`. The row of `earlier` stays until that of `later` is
   * written.
   */
  replace(earlier: OutboxEntry, later: OutboxEntry): void {
    const isOnDisk = this.#stored.has(earlier.number) || this.#writing.has(earlier.number)
    const all = [
      ...this.takeReplaced(later),
      ...this.takeReplaced(earlier),
      ...(isOnDisk ? [earlier] : [])
    ]
    // `later` takes over the rows that `earlier` was to delete, and its own row can be among them.
    // Say that entry A is being sent, and its caller retries the write under the same request id,
    // with the option `w`. Such a call does not wait in the outbox. It is sent directly, and
    // becomes an entry B only when it is acknowledged.
    //
    // An acknowledged entry replaces every other attempt of its request (`acknowledgements.ts`). So
    // if B is acknowledged first, it replaces A. When A's acknowledgement arrives too, A replaces
    // B, and takes over B's task of deleting A's row. This filter drops that task.
    const others = all.filter(entry => entry !== later)
    this.#clearDirty(earlier)
    if (others.length > 0) this.#replaced.set(later.number, others)
  }

  /** Returns and forgets the entries that this one was to replace. Their rows are not deleted. */
  takeReplaced({ number }: OutboxEntry): readonly OutboxEntry[] {
    const replaced = this.#replaced.get(number) ?? []
    this.#replaced.delete(number)
    return replaced
  }

  /** Resolves when all changes so far have been written, or have failed. */
  async flushed(): Promise<void> {
    this.#delayedSent.release()
    this.#delayedDelivered.release()
    await this.#flushing
  }

  /** Makes one commit after another until no entry is dirty, and reports each entry's result. */
  async #flush(): Promise<void> {
    // This `await` yields even if no write is announced. So all entries that the running
    // synchronous code marks as dirty share a commit.
    await this.#expectedWrites
    const { invariants } = this.#dependencies
    try {
      while (this.#dirty.size + this.#saves.length + this.#holds.size > 0) {
        while (this.#holds.size > 0) await Promise.all(this.#holds)
        if (invariants.broken !== undefined) break
        const groups = this.#nextGroups()
        const failure = groups.length === 0 ? undefined : await this.#write(groups.flat())
        const failures = failure === undefined ? [] : await this.#retryEachGroup(groups, failure)
        this.#writing.clear()
        for (const [index, changes] of groups.entries()) {
          const report = ({ entry }: RowUpdate): void =>
            this.#dependencies.written(entry, failures[index])
          // A large group is reported in slices, with turns of the event loop between them. But a
          // failed group is reported in one go, so that all its writes disappear from the local
          // view together.
          if (failures[index] !== undefined || changes.length <= writesPerStep)
            changes.forEach(report)
          else await inSteps(this.#dependencies.clock, changes, report)
        }
        if (this.#saves.length > 0) await this.#resolveSaves()
      }
    } catch (error) {
      invariants.rethrowUnlessBroken(error)
    }
    // Calls of `save` are left here only if a broken invariant has ended the loop.
    for (const { resolve } of this.#saves.splice(0)) resolve()
    this.#flushing = undefined
  }

  /** Resolves the calls of `save`. A call whose entry is dirty again waits for the next commit. */
  async #resolveSaves(): Promise<void> {
    const due = this.#saves.filter(({ entry }) => !this.#isDirty(entry))
    this.#saves = this.#saves.filter(({ entry }) => this.#isDirty(entry))
    for (const [index, { resolve }] of due.entries()) {
      // The sender begins an attempt as soon as its entry is saved.
      if (index > 0 && index % attemptsPerTaskMax === 0) await pause(this.#dependencies.clock, 0)
      resolve()
    }
  }

  /** The changes of the next commit. Those of one group succeed or fail together. */
  #nextGroups(): readonly (readonly RowUpdate[])[] {
    const groups: (readonly RowUpdate[])[] = []
    let bytes = 0
    let count = 0
    for (const entry of this.#dirty.values()) {
      if (bytes >= commitBytesMax || count >= updatesPerCommitMax) break
      if (this.#writing.has(entry.number)) continue
      const group = (this.#groups.get(entry.number) ?? [entry]).filter(each => this.#isDirty(each))
      for (const each of group) bytes += each.bytes
      count += group.length
      const updates = group.map(each => this.#beginUpdate(each))
      // The rows of a large batch are encoded in steps, by `#write`. A row may then show a later
      // state of its entry, which is not sent before this commit has ended.
      if (updates.length <= writesPerStep) for (const update of updates) this.#encoded(update)
      groups.push(updates)
    }
    return groups
  }

  #isDirty({ number }: OutboxEntry): boolean {
    return this.#dirty.get(number) !== undefined
  }

  #clearDirty({ number }: OutboxEntry): void {
    this.#dirty.delete(number)
    this.#groups.delete(number)
  }

  /** Takes a dirty entry into the current commit. */
  #beginUpdate(entry: OutboxEntry): RowUpdate {
    this.#clearDirty(entry)
    this.#writing.add(entry.number)
    const hasRow = this.#dependencies.needsRow(entry)
    const replaced = this.#replaced.get(entry.number) ?? []
    this.#dependencies.invariants.assert(
      !replaced.includes(entry),
      'the commit that stores an entry does not delete it'
    )
    return { entry, hasRow, replaced, operations: undefined }
  }

  /** Encodes the rows of an update as its entry is now, unless that is done. */
  #encoded(update: RowUpdate): readonly StorageOperation[] {
    const { entry, hasRow, replaced } = update
    if (update.operations !== undefined) return update.operations
    this.#dependencies.invariants.assert(
      !hasRow || !hasProvisionalDots(entry.seen.context),
      'a stored write has seen real dots only'
    )
    const operations = this.#operationsOf(entry, hasRow)
    // `false` is `hasRow`, so the rows of the replaced entries are deleted.
    for (const other of replaced) operations.push(...this.#operationsOf(other, false))
    return (update.operations = operations)
  }

  #operationsOf(entry: OutboxEntry, hasRow: boolean): StorageOperation[] {
    const operations = [operationOn(entryKey(entry), hasRow ? encodeEntry(entry) : undefined)]
    const change = hasRow ? encodeChangeRow(entry) : undefined
    if (change !== undefined) this.#withChangeRow.add(entry)
    if (this.#withChangeRow.has(entry)) operations.push(operationOn(changeRowKey(entry), change))
    return operations
  }

  /**
   * Retries a failed commit group by group. One large entry that does not fit must not fail the
   * others. On a full disk, retained writes are evicted first.
   */
  async #retryEachGroup(
    groups: readonly (readonly RowUpdate[])[],
    failure: StoreError
  ): Promise<readonly (StoreError | undefined)[]> {
    const evicted =
      failure.code === 'ERR_QUOTA'
        ? this.#dependencies.freeSpace().filter(entry => this.isStored(entry))
        : []
    if (evicted.length === 0 && groups.length === 1) return [failure]
    if (evicted.length > 0) await this.#write(evicted.map(entry => this.#beginUpdate(entry)))
    return Promise.all(groups.map(changes => this.#write(changes)))
  }

  /** Makes one commit. Resolves to its failure, or to `undefined` if it has succeeded. */
  async #write(changes: readonly RowUpdate[]): Promise<StoreError | undefined> {
    const { clock } = this.#dependencies
    const bytes = changes.reduce((sum, { entry, hasRow }) => sum + (hasRow ? entry.bytes : 0), 0)
    this.progressMs = clock.monotonicMs() + commitAllowanceMs(changes.length, bytes)
    const operations: StorageOperation[] = []
    const encoding = inSteps(clock, changes, each => operations.push(...this.#encoded(each)))
    // Storing a large batch gets a task of its own too.
    if (encoding !== undefined) await encoding.then(() => pause(clock, 0))
    if (this.#dependencies.invariants.broken !== undefined)
      return this.#dependencies.invariants.broken
    try {
      await this.#dependencies.deduplication.write(
        operations,
        changes.flatMap(({ entry }) => entry.callRecords)
      )
    } catch (cause) {
      return isStoreError(cause)
        ? cause
        : new StoreError('ERR_IO', 'The write could not be stored on this device. Try again.', {
            cause
          })
    } finally {
      this.progressMs = clock.monotonicMs()
    }
    this.#recordCommitted(changes)
    return undefined
  }

  /** Brings `#stored` and `#replaced` in line with the disk, after a commit has succeeded. */
  #recordCommitted(changes: readonly RowUpdate[]): void {
    for (const { entry, hasRow, replaced } of changes) {
      if (hasRow) this.#stored.add(entry.number)
      else this.#stored.delete(entry.number)
      for (const { number } of replaced) this.#stored.delete(number)
      // The entry may have replaced others during this commit. Their rows go in its next one.
      const left = this.takeReplaced(entry).filter(other => !replaced.includes(other))
      if (left.length > 0) this.#replaced.set(entry.number, left)
    }
  }
}

/** The most row updates in one commit. Encoding this many takes a few milliseconds. */
const updatesPerCommitMax = 1024

function operationOn(key: Uint8Array, value: Uint8Array | undefined): StorageOperation {
  return value === undefined ? { type: 'delete', key } : { type: 'put', key, value }
}

/**
 * A write-behind buffer for entries whose rows will probably be outdated soon. It saves a bulk
 * write most of its commits.
 */
class DelayedRows {
  readonly #clock: Clock
  readonly #waitMs: number
  readonly #due: (entry: OutboxEntry) => void
  /**
   * Two generations: the entries added since the timer was set, and those added before. One timer
   * for all costs less than one for each.
   */
  #young = new InFlightMap<number, OutboxEntry>()
  #old = new InFlightMap<number, OutboxEntry>()
  #cancel: (() => void) | undefined

  /** An entry is `due` after `waitMs` at the earliest, and after twice that at the latest. */
  constructor(clock: Clock, waitMs: number, due: (entry: OutboxEntry) => void) {
    this.#clock = clock
    this.#waitMs = waitMs
    this.#due = due
  }

  add(entry: OutboxEntry): void {
    this.#young.set(entry.number, entry)
    this.#cancel ??= this.#clock.schedule(this.#waitMs, () => this.#age())
  }

  delete({ number }: OutboxEntry): void {
    if (this.#cancel !== undefined && !this.#young.delete(number)) this.#old.delete(number)
  }

  /** Makes all entries due now. */
  release(): void {
    while (this.#cancel !== undefined) this.#age()
  }

  #age(): void {
    const due = this.#old
    this.#old = this.#young
    this.#young = new InFlightMap()
    this.#cancel?.()
    this.#cancel =
      this.#old.size === 0 ? undefined : this.#clock.schedule(this.#waitMs, () => this.#age())
    for (const entry of due.values()) this.#due(entry)
  }
}
