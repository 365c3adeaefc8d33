/**
 * The write-behind buffer of the offline cache (`cached-copies.ts`), which has a row with the last
 * known record of each key. One commit is in flight at a time. A row's *name* is its key as a
 * string. Repeated changes of a key are written once.
 *
 * Two kinds of rows make a *claim* about the others. A *span mark* says that no item in an interval
 * of a list is missing. A *cursor* says up to where the list's change feed has been applied. Ada
 * may close her tab between any two commits. If a claim were then on the disk without its items,
 * her list would count as complete although it has holes. So a new claim is held back until the
 * commit that empties the buffer of rows. The deletion of a claim, as when an item is evicted, goes
 * into the very next commit, so that the claim never outlasts its items.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { commitBytesMax } from '../../../dynamo/core/limits.ts'
import type { Storage, StorageOperation } from '../../../dynamo/ports/storage.ts'
import { keptKey } from '../../../dynamo/protocol/machine/storage-layout.ts'
import type { CacheRow } from './cache-rows.ts'

/**
 * The size of a commit is bounded, because IndexedDB blocks the main thread while it takes a
 * commit's rows.
 */
const commitRowsMax = 1024

type NamedRow = readonly [name: string, row: CacheRow]

/**
 * Is called after a failed commit, with those of its rows that have not changed again since, and
 * with its size.
 */
type CommitFailed = (error: unknown, rows: readonly NamedRow[], bytes: number) => void

export class CacheWrites {
  /** Is set while anything is unwritten, and resolves when nothing is. */
  writing: Promise<void> | undefined
  readonly #storage: Storage
  readonly #failed: CommitFailed
  readonly #rows = new Map<string, CacheRow>()
  /** The claims that wait to be written or deleted, by the name of their row. */
  readonly #claims = new Map<string, StorageOperation>()
  /**
   * Deletions of claims whose commit has failed. Each later commit has them, until one succeeds.
   */
  #failedDeletions: ReadonlyMap<string, StorageOperation> = new Map()
  /** The promises that wait for the commit of a row, by its name. */
  readonly #awaited = new Map<string, PromiseWithResolvers<void>>()

  constructor(storage: Storage, failed: CommitFailed) {
    this.#storage = storage
    this.#failed = failed
  }

  /** The changes that are on their way, by the name of their key. */
  get rows(): ReadonlyMap<string, CacheRow> {
    return this.#rows
  }

  write(name: string, row: CacheRow): void {
    this.#rows.set(name, row)
    this.writing ??= this.#writeAll()
  }

  writeClaim(operation: StorageOperation): void {
    this.#claims.set(toMapKey(operation.key), operation)
    this.writing ??= this.#writeAll()
  }

  /**
   * Resolves when the pending change of this row, if any, and the pending deletions of claims have
   * been committed, or have failed to be.
   */
  committed(name: string): Promise<void> | undefined {
    if (this.writing === undefined) return undefined
    const awaited = this.#awaited.get(name) ?? Promise.withResolvers<void>()
    this.#awaited.set(name, awaited)
    return awaited.promise
  }

  async #writeAll(): Promise<void> {
    // Collect all changes of one step into one batch.
    await Promise.resolve()
    while (this.#rows.size + this.#claims.size + this.#awaited.size > 0) {
      const rows = this.#nextRows()
      const ready = this.#takeAwaited(rows)
      if (rows.length + this.#claims.size > 0) await this.#commit(rows)
      for (const resolve of ready) resolve()
    }
    this.writing = undefined
  }

  /** Takes out the promises that need no commit after that of `rows`. */
  #takeAwaited(rows: readonly NamedRow[]): readonly (() => void)[] {
    if (this.#awaited.size === 0) return []
    const names = new Set(rows.map(([name]) => name))
    const ready = [...this.#awaited].filter(([name]) => names.has(name) || !this.#rows.has(name))
    for (const [name] of ready) this.#awaited.delete(name)
    return ready.map(([, { resolve }]) => resolve)
  }

  async #commit(rows: readonly NamedRow[]): Promise<void> {
    // The deletion of a claim goes into the next commit. A new claim waits for the commit that has
    // the last of the buffered rows.
    const isLast = rows.length === this.#rows.size
    const due = [...this.#claims].filter(([, { type }]) => isLast || type === 'delete')
    for (const [name] of due) this.#claims.delete(name)
    const claims = [...new Map([...this.#failedDeletions, ...due])]
    const batch = [
      ...rows.map(([, row]) => operationOf(row)),
      ...claims.map(([, operation]) => operation)
    ]
    const isCurrent = ([name, row]: NamedRow): boolean => this.#rows.get(name) === row
    try {
      await this.#storage.write(batch)
      this.#failedDeletions = new Map()
    } catch (error) {
      this.#failedDeletions = new Map([...this.#failedDeletions, ...due.filter(isDeletion)])
      // The deletion of a claim must not get lost, or a list that lacks an item would still count
      // as complete after a reload. So it waits in `#failedDeletions`, and goes into every later
      // commit until one succeeds.
      //
      // If the batch had puts, it may have failed only because they found no space. The deletions
      // may then succeed without them, so they are also queued at once, which causes another
      // commit.
      const toRetry = batch.some(({ type }) => type === 'put') ? claims : []
      for (const [name, claim] of toRetry)
        if (claim.type === 'delete' && !this.#claims.has(name)) this.writeClaim(claim)
      this.#failed(error, rows.filter(isCurrent), bytesOf(batch))
    }
    for (const row of rows) if (isCurrent(row)) this.#rows.delete(row[0])
  }

  #nextRows(): readonly NamedRow[] {
    const rows: NamedRow[] = []
    let bytes = 0
    for (const [name, row] of this.#rows) {
      bytes += row.key.length + (row.value?.length ?? 0)
      if (rows.length === commitRowsMax || (rows.length > 0 && bytes > commitBytesMax)) break
      rows.push([name, row])
    }
    return rows
  }
}

function isDeletion([, { type }]: readonly [string, StorageOperation]): boolean {
  return type === 'delete'
}

export function operationOf({ key, value }: CacheRow): StorageOperation {
  return value === undefined
    ? { type: 'delete', key: keptKey(key) }
    : { type: 'put', key: keptKey(key), value }
}

export function bytesOf(batch: readonly StorageOperation[]): number {
  return batch.reduce(
    (bytes, operation) =>
      bytes + operation.key.length + (operation.type === 'put' ? operation.value.length : 0),
    0
  )
}
