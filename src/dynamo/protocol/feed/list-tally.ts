/**
 * The *tally* of a list: its item counts, and the two additive hashes that its change feed needs.
 * `sum` covers all records, tombstones included, and names a state of the list. `check` covers only
 * the values that callers see, so a reader can compute it too, and verify its copy
 * (`list-sums.ts`).
 *
 * An owner keeps one for each list that has readers. One scan computes the tally while writes go
 * on, and each later write updates it. The tally of a long list is saved for the next start
 * (`saved-tallies.ts`).
 */
import { equalBytes, toMapKey } from '../../core/bytes/bytes.ts'
import { isStoreError } from '../../core/errors.ts'
import { scanPageBytes, scanPageRows } from '../../core/limits.ts'
import { isDeleted, type StoredRecord } from '../../core/versions/record.ts'
import type { Page, ScannedRow } from '../machine/effect.ts'
import type { Io } from '../machine/io.ts'
import { decodeRow, keyOfRow, rowKey } from '../machine/storage-layout.ts'
import { spawn, wait, type Semaphore, type Task } from '../machine/task.ts'
import type { Replica } from '../replica/replica.ts'
import type { KeyCopy } from '../wire/messages.ts'
import { checksumOf, subtractHash, addHash, stateHashOf } from './list-sums.ts'

type Copy = readonly [key: Uint8Array, record: StoredRecord | undefined]

export interface TallyDependencies {
  readonly io: Io
  readonly replica: Pick<Replica, 'beforeOpenWrites'>
  /** Shared by all tallies. It limits how many scanned pages are in memory at a time. */
  readonly scans: Semaphore
}

export type Totals = Readonly<Pick<ListTally, 'sum' | 'check' | 'items' | 'itemsWithValue'>>

export class ListTally {
  sum = 0
  check = 0
  items = 0
  /** The number of items that are not deleted. */
  itemsWithValue = 0
  /** Changes since the count began. */
  changes = 0
  /** True if an earlier run has counted the rows. */
  isRestored = false
  #state: 'counting' | 'counted' | 'failed' = 'counting'
  readonly #waiting: (() => void)[] = []
  /** The last key that has been counted, by `toMapKey`. */
  #countedUpTo = ''
  /**
   * The keys after `#countedUpTo` that have changed since the scan asked for its current page, with
   * their new records. The page may show such a key from before or after the change.
   */
  readonly #changedAhead = new Map<string, Copy>()

  static fromRows(dependencies: TallyDependencies, prefix: Uint8Array): ListTally {
    const tally = new ListTally()
    tally.#countedUpTo = toMapKey(prefix)
    spawn(tally.#count(dependencies, prefix), isCounted => {
      tally.#state = isCounted ? 'counted' : 'failed'
      tally.#changedAhead.clear()
      for (const resume of tally.#waiting.splice(0)) resume()
    })
    return tally
  }

  static fromTotals({ sum, check, items, itemsWithValue }: Totals): ListTally {
    const tally = new ListTally()
    tally.#state = 'counted'
    tally.isRestored = true
    return Object.assign(tally, { sum, check, items, itemsWithValue })
  }

  /** `undefined` until all rows are counted. */
  get totals(): Totals | undefined {
    const { sum, check, items, itemsWithValue } = this
    return this.#state === 'counted' ? { sum, check, items, itemsWithValue } : undefined
  }

  get hasFailed(): boolean {
    return this.#state === 'failed'
  }

  /** Waits for the count. False when the storage failed. */
  *counted(): Task<boolean> {
    if (this.#state === 'counting') yield* wait(resume => void this.#waiting.push(resume))
    return this.#state === 'counted'
  }

  /** A change of an item has become durable. */
  changed(
    key: Uint8Array,
    before: StoredRecord | undefined,
    after: StoredRecord | undefined
  ): void {
    this.changes += 1
    if (this.#state === 'counting' && toMapKey(key) > this.#countedUpTo)
      this.#changedAhead.set(toMapKey(key), [key, after])
    else this.#replace(key, before, after)
  }

  #replace(
    key: Uint8Array,
    before: StoredRecord | undefined,
    after: StoredRecord | undefined
  ): void {
    this.sum = addHash(subtractHash(this.sum, stateHashOf(key, before)), stateHashOf(key, after))
    this.check = addHash(subtractHash(this.check, checksumOf(key, before)), checksumOf(key, after))
    this.items += Number(after !== undefined) - Number(before !== undefined)
    this.itemsWithValue +=
      Number(after !== undefined && !isDeleted(after)) -
      Number(before !== undefined && !isDeleted(before))
  }

  /**
   * Scans the list page by page. A change of a key that is counted already updates the tally at
   * once. A change of a later key waits in `#changedAhead`, and overrides what the page shows of
   * it.
   */
  *#count({ io, replica, scans }: TallyDependencies, prefix: Uint8Array): Task<boolean> {
    for (let after: Uint8Array | undefined = rowKey(prefix); ;) {
      this.#changedAhead.clear()
      const page: Page = {
        prefix: rowKey(prefix),
        after,
        limit: scanPageRows,
        bytesMax: scanPageBytes
      }
      const rows: readonly ScannedRow[] | undefined = yield* scans.run(io.scan(page))
      if (rows === undefined) return false
      after = isLastPage(rows, scanPageRows, scanPageBytes) ? undefined : rows.at(-1)?.key
      const end = after && toMapKey(keyOfRow(after))
      // The page may show a write that is on the disk, but has not been reported to `changed` yet.
      // Such a key is counted with its record from before that write, so that the write counts
      // once.
      const open = replica
        .beforeOpenWrites()
        .filter(([key]) => equalBytes(key.subarray(0, prefix.length), prefix))
      const copies = [
        ...copiesIn(rows).map(({ key, record }): Copy => [key, record]),
        ...this.#changedAhead.values(),
        ...open
      ]
      // Of several copies of one key, the map keeps the last. So `#changedAhead` overrides the
      // scanned rows, and `open` overrides both.
      const latest = new Map(copies.map(copy => [toMapKey(copy[0]), copy]))
      for (const [name, [key, record]] of latest)
        if (name > this.#countedUpTo && (end === undefined || name <= end))
          this.#replace(key, undefined, record)
      if (end === undefined) return true
      this.#countedUpTo = end
    }
  }
}

/** True when a scan with these bounds has ended because no row is left. */
export function isLastPage(rows: readonly ScannedRow[], limit: number, bytesMax: number): boolean {
  return (
    rows.length < limit && rows.reduce((bytes, { value }) => bytes + value.length, 0) < bytesMax
  )
}

/**
 * The copies in replica rows. One that cannot be read counts as absent, as it does for the replica.
 */
export function copiesIn(rows: readonly ScannedRow[]): readonly KeyCopy[] {
  return rows.flatMap(({ key, value }) => {
    try {
      return [{ key: keyOfRow(key), record: decodeRow(value).record }]
    } catch (error) {
      if (!isStoreError(error)) throw error
      return []
    }
  })
}
