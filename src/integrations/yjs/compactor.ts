/**
 * Compacts the *log* of a Yjs document, which is a list of stored updates (*records*, see
 * `log-items.ts`). Without that, the log would grow with each edit, and the document would open
 * ever more slowly. Each device that writes to the document may compact it:
 *
 * 1. It merges some records into a *snapshot*, and stores that under a new name.
 * 2. It waits until the snapshot is *safe*, which means that the owners have it.
 * 3. It deletes exactly those records, with the contexts that it has read.
 *
 * So it needs no lock: a crash, a second compactor or a late save leaves duplicates at worst.
 *
 * The snapshot is made of the stored records, and never of the application's `Doc`, which may have
 * edits that the owners have refused. `Reader` has those records. A record is stored as one *item*
 * of the list, or as several if it is large. Its `entries` are those items as they were read, with
 * their contexts.
 *
 * A document can be deleted and begun anew under the same key. Each beginning gets an *edition*, a
 * random number that is in the names of its records. A record *counts* only if the value of the
 * document's key lists its edition (`editions.ts`).
 *
 * An item's name begins with a *generation*. A snapshot's is one more than the highest in the log,
 * so it sorts after the records that it replaces. A reader who pages through the log while those
 * are deleted therefore still meets the snapshot.
 *
 * The *sync* is the connection of one `Doc` to the store. `signal` aborts when the sync ends,
 * because the app has stopped it, or because the peer has stopped for any reason.
 */
import { compareBytes, equalBytes } from '../../dynamo/core/bytes/bytes.ts'
import { keyBytes } from '../../store/support/key-input.ts'
import type { ContextInput } from '../../store/api/keys.ts'
import type { RangeEntry } from '../../store/api/requests.ts'
import { pause } from '../../store/support/pause.ts'
import { hasCode } from './failures.ts'
import { inLikelyOrder, timeOf, updatesOf, type Item, type LogRecord } from './log-items.ts'
import { retryMs, type DocDependencies } from './dependencies.ts'
import type { Reader } from './reader.ts'
import { merged, stateAfter } from './updates.ts'

/**
 * Even a few records are worth a compaction if they have this many bytes, not counting the largest
 * of them. Such records are often copies of the whole document.
 */
const dueBytes = 256 * 1024
/** Records up to this size are always compacted. */
const smallBytes = 1024
/**
 * Before a compaction, a writer waits for `shortest` plus a random part of `longest`. So usually
 * one of several writers goes first, and the others see its snapshot and do nothing. A log that is
 * far too long gets only the shortest wait.
 */
const waitMs = { shortest: 100, longest: 4000, afterFailure: 10_000 } as const
const deletesAtOnce = 128
/**
 * After the sync has ended, a compaction checks this many times whether its writes are sent, with
 * `waitMs.shortest` between the checks.
 */
const pollsAfterEnd = 20

export interface CompactorEvents {
  /** True if the reader is up to date with the owners, and a snapshot written now would count. */
  readonly mayCompact: () => boolean
  readonly freedSpace: () => void
}

export class Compactor {
  readonly #dependencies: DocDependencies
  readonly #reader: Reader
  readonly #freedSpace: () => void
  readonly #mayCompact: () => boolean
  /**
   * True once this device has written. Only a writer compacts, because a mere reader may have no
   * permission for it.
   */
  #isWriter = false
  #isLogFull = false
  /** The versions that the last compaction has deleted. The watch may show them a little longer. */
  #deletedVersions = new Set<string>()
  #running: Promise<void> | undefined

  constructor(
    dependencies: DocDependencies,
    reader: Reader,
    { mayCompact, freedSpace }: CompactorEvents
  ) {
    this.#dependencies = dependencies
    this.#reader = reader
    this.#freedSpace = freedSpace
    this.#mayCompact = mayCompact
  }

  /**
   * Call when this device has written to the log. `isLogFull` is true if the write was refused,
   * because the log has as many items as the device's grant allows.
   */
  wrote(isLogFull: boolean): void {
    this.#isWriter = true
    this.#isLogFull ||= isLogFull
    this.consider()
  }

  /** Starts a compaction if one is due and none is running. */
  consider(): void {
    if (this.#running === undefined && this.#recordsToCompact().length > 0)
      this.#running = this.#run().then(() => this.#ended())
  }

  /** Resolves when no compaction is under way. It never fails. */
  async idle(): Promise<void> {
    await this.#running
  }

  #ended(): void {
    this.#running = undefined
    if (!this.#dependencies.signal.aborted) this.consider()
  }

  async #run(): Promise<void> {
    const { environment, failures, signal } = this.#dependencies
    const { records } = this.#reader
    const isUrgent = this.#isLogFull || records.length >= 3 * environment.recordsPerCompaction
    const jitter = isUrgent ? 0 : (environment.randomBytes(1)[0] ?? 0) / 255
    // The end of the sync cuts the wait short, and the compaction goes on. Otherwise a document
    // that is only ever opened for a moment would never be compacted.
    await pause(environment, waitMs.shortest + jitter * waitMs.longest, signal)
    const chosen = this.#recordsToCompact()
    // A snapshot of a higher generation means that another writer has compacted during the wait.
    const isOvertaken = generationOf(this.#reader.records) > generationOf(records)
    if (chosen.length === 0 || isOvertaken) return
    try {
      if (!(await this.#replace(chosen)))
        return await pause(environment, waitMs.afterFailure, signal)
      failures.clear('compacting')
      if (this.#isLogFull) this.#freedSpace()
      this.#isLogFull = false
    } catch (error) {
      // The device may have lost its permission, so only its next write allows another attempt.
      this.#isWriter = false
      if (!hasCode(error, 'ERR_CLOSED')) failures.raise('compacting', error)
      await pause(environment, waitMs.afterFailure, signal)
    }
  }

  /**
   * Size-tiered selection of the records to compact now, if any. A large one is among them only
   * once the smaller ones together have its size. So the log stays short, and yet an edit is
   * written again only a few times, however large the document is.
   */
  #recordsToCompact(): readonly LogRecord[] {
    if (!this.#isWriter || !this.#mayCompact()) return []
    const records = this.#reader.records
      .filter(({ version }) => !this.#deletedVersions.has(version))
      .toSorted((a, b) => a.bytes - b.bytes)
    const leftovers = this.#leftovers().length
    if (this.#isLogFull) return records.length + leftovers > 1 ? records : []
    const { count, smallerBytes } = lowestTier(records)
    const { recordsPerCompaction } = this.#dependencies.environment
    const isDue = count + leftovers >= recordsPerCompaction || smallerBytes >= dueBytes
    return isDue ? records.slice(0, count) : []
  }

  /**
   * Returns the log's records that remain of a deleted document of the same key. They are deleted
   * with the next compaction.
   *
   * Not every record that does not count is such a leftover. Say that Ben begins the document anew,
   * and his first record arrives before the write of the key that makes his records count. So only
   * records up to the time of the delete (`deletedUntil`) are chosen.
   */
  #leftovers(): readonly LogRecord[] {
    const { uncounted, editions } = this.#reader
    return uncounted.filter(
      record =>
        timeOf(record) <= editions.deletedUntil && !this.#deletedVersions.has(record.version)
    )
  }

  /**
   * Replaces the records by a snapshot. Resolves to false, and deletes nothing, if the snapshot has
   * not become safe.
   */
  async #replace(chosen: readonly LogRecord[]): Promise<boolean> {
    const { doc, items, key } = this.#dependencies
    const { records, keyValues } = this.#reader
    const leftovers = this.#leftovers()
    const updates = inLikelyOrder(chosen).flatMap(updatesOf)
    // If all records are compacted, they are applied to a fresh `Doc`, which drops the content of
    // deleted text. A `Doc` can apply an update only if it has all earlier edits. So if only some
    // records are chosen, their updates are merged as they are. `keyValues` are the values of the
    // document's key, which are Yjs updates too.
    const snapshot =
      chosen.length === records.length
        ? stateAfter([...keyValues, ...updates], doc)
        : merged(updates)
    const replaced = await this.#store(items.itemsOf(snapshot, generationOf(records) + 1), chosen)
    // The snapshot counts only if the document's key lists its edition. The write that adds the
    // edition to the key may still be in this device's outbox. Other readers would then ignore the
    // snapshot, so no record is deleted until that write is sent.
    if (replaced === undefined || !(await this.#waitUntilSent(key)) || !this.#mayCompact())
      return false
    this.#deletedVersions = new Set([...chosen, ...leftovers].map(({ version }) => version))
    await this.#delete([...replaced, ...leftovers.flatMap(({ entries }) => entries)])
    return true
  }

  /**
   * Stores a snapshot. Returns the entries that may be deleted now, or `undefined` if the snapshot
   * has not become safe.
   */
  async #store(
    snapshot: readonly Item[],
    chosen: readonly LogRecord[]
  ): Promise<readonly RangeEntry[] | undefined> {
    const { peer, log } = this.#dependencies
    const entries = chosen.flatMap(record => record.entries)
    const stored: string[] = []
    try {
      for (const item of snapshot)
        if (!(await this.#putSafely(item, null, stored))) return undefined
      return entries
    } catch (error) {
      const onlyItem = snapshot.length === 1 ? snapshot[0] : undefined
      const overwritten = lastSingleEntry(chosen)
      // A full list takes no new item, so a snapshot of one item takes the place of a record that
      // it contains.
      if (hasCode(error, 'ERR_LIST_FULL') && onlyItem && overwritten?.itemText !== undefined) {
        const isSafe = await this.#putSafely(
          { name: overwritten.itemText, value: onlyItem.value },
          overwritten.context,
          stored
        )
        return isSafe ? entries.filter(entry => entry !== overwritten) : undefined
      }
      // A large snapshot is split over several items. If storing one has failed, those stored
      // before it are deleted now. No other device could do that later, because it cannot tell an
      // abandoned snapshot from one that is still being written.
      if (snapshot.length > 1)
        await Promise.allSettled(
          stored.map(async name => peer.delete([log, name], null, { force: true }))
        )
      throw error
    }
  }

  /**
   * Stores an item, adds its name to `stored`, and resolves to true once the item is *safe*. A put
   * also resolves when only this device has it. The item is safe when it has left the outbox,
   * unless it has left because it was discarded.
   */
  async #putSafely(item: Item, context: ContextInput, stored: string[]): Promise<boolean> {
    const { peer, log } = this.#dependencies
    const key = keyBytes([log, item.name])
    const { durable, requestId } = await peer.put(key, context, item.value)
    stored.push(item.name)
    if (durable) return true
    if (!(await this.#waitUntilSent(key))) return false
    return (await peer.get(key)).siblings.some(sibling => sibling.requestId === requestId)
  }

  /**
   * Waits until no write of the key is in the outbox. Resolves to false if one is refused, or is
   * still unsent a moment after the sync has ended. That moment is allowed because the end itself
   * may write the document's key, which must not make every compaction fail.
   */
  async #waitUntilSent(key: Uint8Array): Promise<boolean> {
    const { peer, environment, signal } = this.#dependencies
    for (let pollsLeft = pollsAfterEnd; ;) {
      const unsent = (await peer.outbox()).find(({ keys }) =>
        keys.some(unsentKey => equalBytes(unsentKey, key))
      )
      if (unsent === undefined) return true
      if (unsent.state === 'refused') return false
      if (signal.aborted && pollsLeft-- === 0) return false
      await (signal.aborted
        ? pause(environment, waitMs.shortest)
        : pause(environment, retryMs, signal))
    }
  }

  async #delete(entries: readonly RangeEntry[]): Promise<void> {
    const { peer } = this.#dependencies
    for (let start = 0; start < entries.length; start += deletesAtOnce) {
      const deletes = entries
        .slice(start, start + deletesAtOnce)
        .map(async ({ key, context }) => peer.delete(key, context))
      // A failure is thrown only after all deletes of the page have ended.
      await Promise.allSettled(deletes)
      await Promise.all(deletes)
    }
  }
}

/**
 * Chooses the records of similar size that are worth merging. It finds the largest record that is
 * small, or no larger than all smaller ones together. `count` is the number of records up to and
 * including it, and `smallerBytes` is their size without it. Of records with 2, 2, 3 and 90 KiB,
 * the tier has the first three.
 */
function lowestTier(smallestFirst: readonly LogRecord[]): {
  readonly count: number
  readonly smallerBytes: number
} {
  let tier = { count: 0, smallerBytes: 0 }
  let smallerBytes = 0
  for (const [index, { bytes }] of smallestFirst.entries()) {
    if (bytes <= Math.max(smallerBytes, smallBytes)) tier = { count: index + 1, smallerBytes }
    smallerBytes += bytes
  }
  return tier
}

/** Of the records that consist of one entry, returns the entry whose name sorts last. */
function lastSingleEntry(records: readonly LogRecord[]): RangeEntry | undefined {
  return records
    .filter(record => record.entries.length === 1)
    .flatMap(record => record.entries)
    .toSorted((a, b) => compareBytes(a.item, b.item))
    .at(-1)
}

/** The highest generation among the records. An edit has 0, and each snapshot counts one up. */
function generationOf(records: readonly LogRecord[]): number {
  return records.reduce((highest, { name }) => Math.max(highest, name?.generation ?? 0), 0)
}
