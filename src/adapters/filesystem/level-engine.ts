/**
 * The rows of a storage in LevelDB (`classic-level`): how keys are laid out, and the few calls that
 * the storage needs.
 *
 * LevelDB is a log-structured merge tree: a write is appended to a write-ahead log and flushed, and
 * sorted tables are merged in the background. After a failed write its log may end in half a
 * record, after which later records would be unreadable: an engine that failed once must be closed
 * and opened again before the next write. The caller does that.
 *
 * Beside the rows, the database has their *total*: the bytes of all keys and values, which each
 * commit updates for the storage's limit. Bytes that count towards the total are *accounted bytes*.
 * They leave out the checksum that each stored value begins with.
 *
 * `filesystem-storage.ts` is the caller. LevelDB's *info log* is not the write-ahead log, but a
 * text file of diagnostics.
 */
import { readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { pooledBytes } from '../../dynamo/core/bytes/pooled-bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { scanPageBytes, scratchBytesMax } from '../../dynamo/core/limits.ts'
import type { StorageOperation } from '../../dynamo/ports/storage.ts'
import { decodeRow } from '../rows/row-checksum.ts'
import { encodeRow, valueBytesOf } from '../rows/row-writing.ts'
import { ArrayBatch } from './array-batch.ts'
import { readPage, type Level } from './level-page.ts'
import { openTables } from './open-tables.ts'
import { nameEngineFiles } from './traced-engine.ts'

/**
 * The first byte of every key in LevelDB says what is stored there: this file's own metadata, a row
 * of the storage, or the copy of a damaged row that was kept for inspection.
 */
const Space = { meta: 0, row: 1, damaged: 2 } as const
const TOTAL_KEY = Uint8Array.of(Space.meta, 1)
/**
 * Marker row, present from a repair until the next commit. It reports the repair at the next open,
 * even after a crash.
 */
const REPAIRED_KEY = Uint8Array.of(Space.meta, 2)
/** LevelDB's info logs, of this run and the previous one. */
const INFO_LOG = 'LOG'
const INFO_LOGS = [INFO_LOG, 'LOG.old']

/** The database's folder within that of the storage. */
export const rowsFolder = 'rows'

/**
 * A commit with a value above this size uses an `ArrayBatch`, because LevelDB's chained batch holds
 * native memory for its rows until it is garbage collected. For smaller rows that is no problem:
 * they make so much JavaScript garbage that a collection soon comes.
 */
const largeRowBytes = 4096

/**
 * Which rows a page may hold: keys at or after `from` (without `from` itself if `isBehind`) and
 * before `end`.
 */
export interface PageRange {
  readonly from: Uint8Array
  readonly isBehind: boolean
  readonly end: Uint8Array | undefined
  /** The last rows first. */
  readonly isBackwards: boolean
  readonly rowsMax: number
}

/** Rows as stored, still to be checked. */
export type StoredRow = readonly [key: Uint8Array, row: Uint8Array]

export interface RowCount {
  readonly rows: number
  /** Accounted bytes of keys and values. */
  readonly bytes: number
}

/** One opened LevelDB database. */
export class LevelEngine {
  readonly #level: Level
  /**
   * Above 0 if rows may have been lost since the last commit. It counts the unreadable sections of
   * the write-ahead log that LevelDB has skipped while it opened, plus 1 if a repair has left its
   * marker.
   */
  readonly recovered: number
  #hasRepairMarker: boolean

  private constructor(level: Level, recovered: number) {
    this.#level = level
    this.recovered = recovered
    this.#hasRepairMarker = recovered > 0
  }

  /** Opens the database in `folder`, or creates it where `mayCreate` says so. */
  static async open(folder: string, mayCreate = false): Promise<LevelEngine> {
    const path = join(folder, rowsFolder)
    const { ClassicLevel: Constructor } = await loadEngine()
    // LevelDB starts a new info log when it opens, so the old one is identified first. That must
    // happen before the engine is constructed, because it starts to open at the next await.
    const before = await inodeOf(join(path, INFO_LOG))
    // Uncompressed, so that a flipped bit damages one row, which its checksum finds, and not a
    // whole block.
    const level: Level = new Constructor(path, {
      keyEncoding: 'view',
      valueEncoding: 'view',
      compression: false,
      ...openTables()
    })
    await level.open({ createIfMissing: mayCreate })
    try {
      const dropped = await countDroppedSections(path, before)
      const engine = new LevelEngine(
        level,
        dropped + ((await level.get(REPAIRED_KEY)) === undefined ? 0 : 1)
      )
      if (dropped > 0) await engine.writeRepairMarker()
      return engine
    } catch (error) {
      await level.close()
      throw error
    }
  }

  /** Accounted bytes as of the last commit. */
  total(): number {
    const stored = asUint8Array(this.#level.getSync(TOTAL_KEY))
    const total = stored === undefined ? undefined : decodeRow(TOTAL_KEY, stored)
    if (stored !== undefined && total?.length !== 8) {
      throw Object.assign(new Error('the row of the byte count is damaged'), {
        code: 'LEVEL_CORRUPTION'
      })
    }
    return total === undefined ? 0 : new DataView(total.buffer, total.byteOffset).getFloat64(0)
  }

  /** Like `total`, but returns `undefined` if the total is missing or damaged. */
  totalIfKnown(): number | undefined {
    const stored = asUint8Array(this.#level.getSync(TOTAL_KEY))
    return stored === undefined || decodeRow(TOTAL_KEY, stored) === undefined
      ? undefined
      : this.total()
  }

  /** Counts the rows by reading them all. */
  async count(): Promise<RowCount> {
    let rows = 0
    let bytes = 0
    const range = {
      gte: Uint8Array.of(Space.row),
      lt: Uint8Array.of(Space.row + 1),
      highWaterMarkBytes: scanPageBytes
    }
    for await (const [key, row] of this.#level.iterator(range)) {
      rows += 1
      bytes += key.length - 1 + valueBytesOf(row)
    }
    return { rows, bytes }
  }

  /** Records that rows may be missing. The first commit after the next open deletes the marker. */
  async writeRepairMarker(): Promise<void> {
    await this.#level.put(REPAIRED_KEY, Uint8Array.of(1), { sync: true })
  }

  /** Merges all tables. */
  async compactAll(): Promise<void> {
    await this.#level.compactRange(Uint8Array.of(0), Uint8Array.of(0xff))
  }

  /**
   * Returns the stored row of `key`. The read is synchronous, which for a few keys is twice as fast
   * as `getMany`, since that waits for a thread.
   */
  get(key: Uint8Array): Uint8Array | undefined {
    return asUint8Array(this.#level.getSync(inSpace(Space.row, key)))
  }

  /** Stored rows of `keys`, read by a thread. */
  async getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    const rows = await this.#level.getMany(keys.map(key => inSpace(Space.row, key)))
    return rows.map(asUint8Array)
  }

  /** Accounted bytes of a row; a row that cannot be read counts as absent. */
  rowBytes(key: Uint8Array): number {
    try {
      const row = this.get(key)
      return row === undefined ? 0 : key.length + valueBytesOf(row)
    } catch (error) {
      if (error instanceof Error && 'code' in error && error.code === 'LEVEL_CORRUPTION') return 0
      throw error
    }
  }

  /** The next rows of a range in order; none at its end. */
  async page(range: PageRange): Promise<StoredRow[]> {
    const from = inSpace(Space.row, range.from)
    const end =
      range.end === undefined ? Uint8Array.of(Space.row + 1) : inSpace(Space.row, range.end)
    const bounds = { ...(range.isBehind ? { gt: from } : { gte: from }), lt: end }
    const rows = await readPage(
      this.#level,
      { ...bounds, reverse: range.isBackwards },
      range.rowsMax
    )
    return rows.map(([key, row]) => [withoutSpace(key), asUint8Array(row)] as const)
  }

  /**
   * Applies `operations` and the new total in one atomic, durable step, and copies the damaged rows
   * `aside` before they are overwritten.
   */
  async commit(
    operations: readonly StorageOperation[],
    total: number,
    aside: readonly StoredRow[]
  ): Promise<void> {
    const isLarge = operations.some(
      operation => operation.type === 'put' && operation.value.length > largeRowBytes
    )
    const batch = isLarge ? new ArrayBatch(this.#level) : this.#level.batch()
    const allocate = isLarge ? (bytes: number) => Buffer.allocUnsafe(bytes) : reusedBuffer
    for (const [key, row] of aside) batch.put(inSpace(Space.damaged, key), row)
    for (const operation of operations) {
      const key = inSpace(Space.row, operation.key)
      if (operation.type === 'put')
        batch.put(key, encodeRow(operation.key, operation.value, allocate))
      else batch.del(key)
    }
    batch.put(TOTAL_KEY, encodeTotal(total))
    if (this.#hasRepairMarker) batch.del(REPAIRED_KEY)
    await batch.write({ sync: true })
    this.#hasRepairMarker = false
  }

  /**
   * Compacts about `rowsMax` rows after `after` in a thread, freeing deleted rows. Returns the key
   * to resume from.
   */
  async compact(after: Uint8Array | undefined, rowsMax: number): Promise<Uint8Array | undefined> {
    const start = after === undefined ? Uint8Array.of(Space.row) : inSpace(Space.row, after)
    const end = Uint8Array.of(Space.row + 1)
    const keys = await this.#level.keys({ gt: start, lt: end, limit: rowsMax }).all()
    const last = keys.length < rowsMax ? undefined : keys.at(-1)
    await this.#level.compactRange(start, last ?? end)
    return last === undefined ? undefined : asUint8Array(last).slice(1)
  }

  /** Compacts the tables that have rows from `first` to `last`. LevelDB reports no failure of it. */
  async compactRange(first: Uint8Array, last: Uint8Array): Promise<void> {
    await this.#level.compactRange(inSpace(Space.row, first), inSpace(Space.row, last))
  }

  /** About how many bytes the tables have before the row `before`, or in all. Garbage counts too. */
  tableBytes(before?: Uint8Array): Promise<number> {
    const end = before === undefined ? Uint8Array.of(Space.row + 1) : inSpace(Space.row, before)
    return this.#level.approximateSize(Uint8Array.of(Space.row), end)
  }

  /**
   * The free space that the next compaction may need, which deletes its input only at its end. That
   * input is all of the levels 0 and 1, or at most 25 tables of 2 MiB. Another 8 MiB are for two
   * write-ahead logs, which may be turned into tables meanwhile.
   */
  compactionBytes(): number {
    // Each line of the statistics begins with a level, its number of files, and its size in MiB.
    const levels = this.#level.getProperty('leveldb.stats').matchAll(/^ +(\d) +\d+ +(\d+) /gm)
    const mebibytes = { upper: 0, all: 0 }
    for (const [, level, size] of levels) {
      mebibytes.all += Number(size)
      if (Number(level) <= 1) mebibytes.upper += Number(size)
    }
    return (Math.max(mebibytes.upper, Math.min(mebibytes.all, 50)) + 8) * 1024 * 1024
  }

  /** Waits for calls under way and closes the database. */
  async close(): Promise<void> {
    await this.#level.close()
  }
}

/** True if a raw LevelDB key belongs to a data row. */
export function isRowKey(stored: Uint8Array): boolean {
  return stored[0] === Space.row
}

/** The part of a raw LevelDB key that its row's checksum covers. */
export function checkedKeyOf(stored: Uint8Array): Uint8Array {
  return isRowKey(stored) ? stored.subarray(1) : stored
}

/** The engine is loaded when it is needed: not every platform has it. */
export async function loadEngine(): Promise<typeof import('classic-level')> {
  try {
    // A native module cannot be bundled. Turbopack reads this comment too.
    return await import(/* webpackIgnore: true */ 'classic-level')
  } catch (cause) {
    // This call does nothing at run time. It makes Next.js copy the engine into a build.
    nameEngineFiles()
    // The runtime's own words name the cause, such as a permission that Deno was not given.
    const [reason] = String(cause).split('\n')
    const message = `The storage engine classic-level does not load on ${process.platform}-${process.arch} (${reason}). See docs/reference/platforms.md in the package, or choose another storage.`
    throw new StoreError('ERR_CONFIG', message, {
      cause,
      details: { platform: process.platform, arch: process.arch }
    })
  }
}

/**
 * Counts the unreadable log sections that LevelDB has skipped, which it reports only in its info
 * log. If a second process tries to open the database, it renames our `LOG` to `LOG.old`, even
 * though it then fails. So both names are checked. `before` is the inode of the previous run's info
 * log, which is skipped.
 */
async function countDroppedSections(path: string, before: bigint | undefined): Promise<number> {
  let dropped = 0
  for (const file of INFO_LOGS.map(name => join(path, name))) {
    if ((await inodeOf(file)) === before) continue
    const infoLog = await readFile(file, 'latin1').catch(() => '')
    dropped += infoLog.match(/: dropping \d+ bytes; /g)?.length ?? 0
  }
  return dropped
}

/** Inode of an info log, or `undefined` if it does not exist. */
async function inodeOf(file: string): Promise<bigint | undefined> {
  const found = await stat(file, { bigint: true }).catch(() => undefined)
  return found?.ino
}

/** Views a Buffer of the engine as a plain Uint8Array, because a Buffer's `slice` does not copy. */
function asUint8Array(bytes: Uint8Array): Uint8Array
function asUint8Array(bytes: Uint8Array | undefined): Uint8Array | undefined
function asUint8Array(bytes: Uint8Array | undefined): Uint8Array | undefined {
  return bytes === undefined
    ? undefined
    : new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}

let rowBuffer = new ArrayBuffer(0)

/**
 * Memory for one row at a time, which the engine copies at once. A new buffer for each row would
 * cost more than storing the row.
 */
function reusedBuffer(bytes: number): Uint8Array {
  if (bytes > scratchBytesMax) return new Uint8Array(bytes)
  if (bytes > rowBuffer.byteLength)
    rowBuffer = new ArrayBuffer(Math.min(2 * bytes, scratchBytesMax))
  return new Uint8Array(rowBuffer, 0, bytes)
}

/** Returns the key as LevelDB stores it, with the byte of its `Space` in front. */
function inSpace(space: number, key: Uint8Array): Uint8Array {
  const spaced = Buffer.allocUnsafe(1 + key.length)
  spaced[0] = space
  spaced.set(key, 1)
  return spaced
}

function withoutSpace(stored: Uint8Array): Uint8Array {
  return new Uint8Array(stored.buffer, stored.byteOffset + 1, stored.length - 1)
}

function encodeTotal(total: number): Uint8Array {
  const bytes = pooledBytes(8)
  new DataView(bytes.buffer, bytes.byteOffset).setFloat64(0, total)
  return encodeRow(TOTAL_KEY, bytes, pooledBytes)
}
