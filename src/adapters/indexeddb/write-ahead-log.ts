/**
 * The write-ahead log of an open database, and the checkpoints that keep it short. `stored-rows.ts`
 * describes the log and the *pages*, the records of sorted rows.
 *
 * A checkpoint goes through the logged keys in their order and writes their rows into pages, a few
 * pages in each transaction. Then it deletes the entries that were there when it began, except for
 * the newest of them. It may stop anywhere: the log still has every change, and is newer than the
 * pages.
 *
 * `indexeddb-database.ts` appends an entry for each commit, and advances the checkpoint in *steps*
 * between commits. A row's `text` is its key as a string. Each entry also has the `total`, which is
 * the size of all keys and values in the storage.
 */
import {
  checkpointBytes,
  checkpointEntries,
  idleCheckpointBytes
} from '../../dynamo/core/limits.ts'
import type { LogRecord } from './log-reader.ts'
import type { PageCache } from './page-cache.ts'
import { unpack, type Packed, type PackedRow } from './packed-rows.ts'
import { pack, packedBytes, split } from './row-packing.ts'
import { reading, resultOf } from './requests.ts'
import { SearchableLog } from './searchable-log.ts'
import { binaryKey, concatPages, rowsOfPage, textOf } from './stored-rows.ts'

/**
 * Larger pages save requests. But where writes are spread over a large storage, each rewrites a
 * whole page.
 */
const PAGE_BYTES = 16 * 1024
/** Chromium keeps a record of more than 64 KiB in a file of its own, which costs another flush. */
const ENTRY_BYTES = 48 * 1024
/**
 * A row counts as at least this many bytes towards the next checkpoint. A start replays the whole
 * log in one task, whose time depends on the number of rows, so very many tiny rows must make a
 * checkpoint due too.
 */
const ROW_BYTES_MIN = 100
/**
 * The limits of one step of a checkpoint: the keys of pages that it lists, the pages that it
 * rewrites, and the bytes that it moves. A step is kept short, because commits wait for it.
 */
const STEP = { pageKeys: 32, pages: 16, bytes: 128 * 1024 } as const

/** Runs `work` in a durable transaction on these stores and `meta`. */
export type Write = (
  stores: readonly string[],
  work: (transaction: IDBTransaction) => void
) => Promise<void>

type Rewrite = (pages: IDBObjectStore) => void

/**
 * The changes of some pages that lie side by side. One request reads these pages, and their rows are
 * divided anew. So pages that splits and deletes have left half empty become fewer and full.
 */
interface Run {
  readonly changes: PackedRow[]
  pages: number
}

interface Checkpoint {
  /** The keys that are still to be moved, in descending order, so a step takes from the end. */
  readonly keysLeft: string[]
  /**
   * The newest entry when the checkpoint began. That entry stays, because it has the byte total.
   */
  readonly lastEntry: number
  /**
   * True if the checkpoint must be finished before the next commit. Otherwise a user who always
   * closes the tab soon would begin a checkpoint at each visit and never finish one, while the log
   * grows.
   */
  readonly isOverdue: boolean
}

/** The log's state in memory, and its checkpoints. Each call must end before the next begins. */
export class WriteAheadLog {
  /** The changes that may not be in the pages yet, by key. `undefined` is a deletion. */
  readonly rows: SearchableLog = new SearchableLog()
  readonly cache: PageCache
  /** The number of the newest entry of the log. */
  #lastEntry = 0
  /** Logged since the last checkpoint began. */
  #sinceCheckpoint = { entries: 0, bytes: 0 }
  #checkpoint: Checkpoint | undefined

  constructor(cache: PageCache) {
    this.cache = cache
  }

  /** Applies an entry that is already on the disk to the log's copy in memory. */
  replay(number: number, { rows }: Pick<Packed, 'rows'>): void {
    for (const row of rows) {
      this.rows.set(row[0], row[1])
      this.#sinceCheckpoint.bytes += Math.max(packedBytes(row), ROW_BYTES_MIN)
    }
    this.#sinceCheckpoint.entries += 1
    this.#lastEntry = number
  }

  /**
   * Adds a commit's rows to its transaction, as one or more entries of the log. Call the returned
   * function once the transaction has committed: it applies those entries to the copy in memory.
   */
  append(transaction: IDBTransaction, rows: readonly PackedRow[], total: number): () => void {
    const entries = rows.length === 0 ? [rows] : split(rows, ENTRY_BYTES)
    for (const [index, part] of entries.entries())
      transaction.objectStore('log').add(pack({ rows: part, total }), this.#lastEntry + 1 + index)
    return () => {
      for (const part of entries) this.replay(this.#lastEntry + 1, { rows: part })
    }
  }

  /**
   * Counts the bytes of deleted rows towards the next checkpoint, because only a checkpoint frees
   * their space in the pages.
   */
  freed(bytes: number): void {
    this.#sinceCheckpoint.bytes += bytes
  }

  /**
   * Call this before a commit adds `bytes` to the log. If a checkpoint is due or under way, it
   * moves at least twice as many bytes from the log to the pages. So the log cannot outgrow its
   * checkpoints.
   */
  async advanceCheckpoint(connection: IDBDatabase, write: Write, bytes: number): Promise<void> {
    let movedBytes = 0
    while (movedBytes <= 2 * bytes || this.#checkpoint?.isOverdue === true) {
      if (this.#checkpoint === undefined && this.#fullness >= 1) this.beginCheckpoint()
      const checkpoint = this.#checkpoint
      if (checkpoint === undefined) return
      if (checkpoint.keysLeft.length > 0)
        movedBytes += await this.#step(connection, write, checkpoint.keysLeft)
      else {
        // The pages have every row now, so the entries that the checkpoint covers can go.
        await write(['log'], transaction => {
          transaction.objectStore('log').delete(IDBKeyRange.upperBound(checkpoint.lastEntry, true))
          transaction.objectStore('meta').put(checkpoint.lastEntry, 'first')
        })
        this.#checkpoint = undefined
      }
    }
  }

  get isInCheckpoint(): boolean {
    return this.#checkpoint !== undefined
  }

  /** True if a pause in the writes should be used for a checkpoint. */
  get isLong(): boolean {
    return this.isInCheckpoint || this.#sinceCheckpoint.bytes >= idleCheckpointBytes
  }

  /** Only plans a checkpoint. {@link advanceCheckpoint} does its work. */
  beginCheckpoint(): void {
    const keysLeft = [...this.rows.keys()].sort().reverse()
    this.#checkpoint = { keysLeft, lastEntry: this.#lastEntry, isOverdue: this.#fullness >= 2 }
    this.#sinceCheckpoint = { entries: 0, bytes: 0 }
  }

  /** How full the log is. A checkpoint is due at 1, and overdue at 2. */
  get #fullness(): number {
    return Math.max(
      this.#sinceCheckpoint.bytes / checkpointBytes,
      this.#sinceCheckpoint.entries / checkpointEntries
    )
  }

  /**
   * One step of a checkpoint: moves the rows of the next keys, which are at the end of `keysLeft`,
   * into their pages. Returns the bytes that it has moved.
   */
  async #step(connection: IDBDatabase, write: Write, keysLeft: string[]): Promise<number> {
    const readPages = <Result>(
      query: (pages: IDBObjectStore) => Promise<Result>
    ): Promise<Result> =>
      reading(connection, 'pages', transaction => query(transaction.objectStore('pages')))
    const keysFrom = (text: string): IDBKeyRange => IDBKeyRange.lowerBound(binaryKey(text))
    // A page is stored under its last key, so a row belongs to the first page at or after its key.
    const pageKeys = await readPages(pages =>
      resultOf(pages.getAllKeys(keysFrom(keysLeft.at(-1) as string), STEP.pageKeys))
    )
    const runs = this.#runsOf(keysLeft, pageKeys.map(textOf))
    const oldPages = await readPages(store =>
      Promise.all(
        runs.map(({ changes, pages }) =>
          resultOf<unknown[]>(store.getAll(keysFrom((changes[0] as PackedRow)[0]), pages))
        )
      )
    )
    const rewrites = runs.map(({ changes }, at) =>
      rewrite(oldPages[at]?.map(rowsOfPage) ?? [], changes)
    )
    await write(['pages'], transaction => {
      for (const apply of rewrites) apply(transaction.objectStore('pages'))
    })
    const moved = runs.flatMap(({ changes }) => changes)
    this.cache.outdate((moved[0] as PackedRow)[0], (moved.at(-1) as PackedRow)[0])
    for (const text of keysLeft.splice(-moved.length)) this.rows.delete(text)
    return moved.reduce((sum, row) => sum + packedBytes(row), 0)
  }

  /**
   * Takes the changes for one step from the end of `keysLeft`. `pages` has the keys of the next few
   * pages. If it has fewer than `STEP.pageKeys`, no page follows them, and the keys after them begin
   * a new page.
   */
  #runsOf(keysLeft: readonly string[], pages: readonly string[]): readonly Run[] {
    const runs: Run[] = []
    const changed = new Set<number>()
    let page = 0
    let bytes = 0
    for (let index = keysLeft.length - 1; index >= 0 && bytes < STEP.bytes; index--) {
      const text = keysLeft[index] as string
      while (page < pages.length && (pages[page] as string) < text) page++
      const isNewPage = !changed.has(page)
      if (page === STEP.pageKeys || (isNewPage && changed.size === STEP.pages)) break
      if (isNewPage && !changed.has(page - 1)) runs.push({ changes: [], pages: 0 })
      const run = runs.at(-1) as Run
      const row: PackedRow = [text, this.rows.get(text)]
      changed.add(page)
      run.pages += Number(isNewPage)
      run.changes.push(row)
      bytes += packedBytes(row)
    }
    return runs
  }
}

/**
 * Fences off the tab that had the database open before. It adds an empty entry under the log's next
 * number. That tab would use the same number for its next append, which then fails because the key
 * exists. Returns the entry that was the last before the empty one.
 */
export async function seal(log: IDBObjectStore): Promise<LogRecord> {
  const last = await resultOf(log.openCursor(null, 'prev'))
  const found: LogRecord = { number: Number(last?.key ?? 0), bytes: last?.value }
  log.add(pack({ rows: [], total: unpack(found.bytes)?.total ?? 0 }), found.number + 1)
  return found
}

/** Applies changes to the rows of a page. Both lists are sorted, and so is the result. */
function merged(before: readonly PackedRow[], changes: readonly PackedRow[]): readonly PackedRow[] {
  const rows: PackedRow[] = []
  let at = 0
  for (const change of changes) {
    for (let row = before[at]; row !== undefined && row[0] <= change[0]; row = before[++at])
      if (row[0] !== change[0]) rows.push(row)
    if (change[1] !== undefined) rows.push(change)
  }
  return rows.concat(before.slice(at))
}

/**
 * Returns a function that replaces the pages of a run by as many as their changed rows need, which
 * may be none. A page is stored under the key of its last row.
 */
function rewrite(old: readonly (readonly PackedRow[])[], changes: readonly PackedRow[]): Rewrite {
  const oldKeys = old.flatMap(page => page.at(-1)?.[0] ?? [])
  const before = concatPages(old)
  const rows = merged(before, changes)
  const deletesOnlyAbsentRows =
    rows.length === before.length && changes.every(([, row]) => row === undefined)
  if (deletesOnlyAbsentRows) return () => undefined
  const records = new Map(
    split(rows, PAGE_BYTES).map(part => [
      (part.at(-1) as PackedRow)[0],
      pack({ rows: part, total: 0 })
    ])
  )
  return pages => {
    const gone = oldKeys.filter(text => !records.has(text))
    const [first, last] = [gone[0], gone.at(-1)]
    // A page between those two that keeps its key is put again below.
    if (first !== undefined && last !== undefined)
      pages.delete(IDBKeyRange.bound(binaryKey(first), binaryKey(last)))
    for (const [text, record] of records) pages.put(record, binaryKey(text))
  }
}
