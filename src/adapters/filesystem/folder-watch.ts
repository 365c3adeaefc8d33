/**
 * Detects that the folder of an open LevelDB database was deleted, replaced or unmounted.
 *
 * A file that is open stays writable after it was deleted. Without this check, a server whose
 * folder was deleted would go on acknowledging writes, and all of them would be gone at its next
 * start. Therefore LevelDB's write-ahead log is looked up by its path before a commit is
 * acknowledged: it must be the same file as before, and longer. All files in LevelDB's manifest are
 * checked at most once a second, and whenever LevelDB has begun a new log.
 *
 * LevelDB keeps its rows in *logs* and in sorted *tables*, whose names have rising numbers. The
 * *manifest* is the file that lists the current tables, and `manifest.log` is the number of the
 * oldest log that is still needed. `filesystem-storage.ts` makes a watch each time that it opens
 * LevelDB, which is its *engine*.
 */
import { closeSync, openSync, readdirSync, readFileSync, readSync, statSync } from 'node:fs'
import { stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { StoreError } from '../../dynamo/core/errors.ts'
import { writeShutdownMarker } from './shutdown-marker.ts'
import { unlessMissing } from './filesystem-error.ts'
import { rowsFolder } from './level-engine.ts'
import { currentFile, fileName, isLog, numberOf } from './salvage/level-files.ts'
import { readManifest, unreadFrom, type Manifest } from './salvage/level-manifest.ts'

/** Time between two checks of all files while there are reads or writes. */
const checkEveryMs = 1000

interface SeenFile {
  /** The device and the inode. */
  readonly identity: string
  readonly bytes: number
}

export class FolderWatch {
  readonly #folder: string
  readonly #rowsPath: string
  readonly #identity: string | undefined
  readonly #manifestName: string
  /**
   * The files that LevelDB holds open or needs for a start, except its tables. For a log, `bytes`
   * is its acknowledged length.
   */
  readonly #files = new Map<string, SeenFile>()
  #manifest: Manifest | undefined
  /** The log that the next commit is expected in. */
  #currentLog: string
  #checkAtMs = 0
  #isGone = false

  /** Watches an engine that was just opened in `folder`. */
  constructor(folder: string) {
    this.#folder = folder
    this.#rowsPath = join(folder, rowsFolder)
    this.#identity = this.#stat('.')?.identity
    this.#manifestName = readFileSync(join(this.#rowsPath, currentFile), 'latin1').trim()
    this.#watchNewFiles([currentFile, this.#manifestName])
    this.assertIntact()
    this.#currentLog = this.#newestLog()
  }

  /**
   * Throws `ERR_STORE_EVICTED` if the folder or one of its files is missing. After that, every
   * check throws, even if the file comes back.
   */
  assertIntact(): void {
    this.assertFolder()
    this.#failForGoodUnless(this.#hasAllFiles())
    this.#checkAtMs = performance.now() + checkEveryMs
  }

  /** Like {@link assertIntact}, but checks the files at most once a second. */
  assertIntactThrottled(): void {
    if (this.#isGone || performance.now() >= this.#checkAtMs) this.assertIntact()
  }

  /**
   * Checks only that the folder is still the same one. Use it after an attempt to open the engine
   * again, because such an attempt replaces files, and the check of the files would fail.
   */
  assertFolder(): void {
    this.#failForGoodUnless(this.#stat('.')?.identity === this.#identity)
  }

  /**
   * Like {@link assertIntactThrottled}, and also throws if the commit that just ended did not reach
   * a log in the folder.
   */
  assertCommitted(): void {
    if (this.#recordGrowth()) return this.assertIntactThrottled()
    this.assertIntact()
    // `assertIntact` has just added any new log to the watched files, so its growth may show now.
    if (this.#recordGrowth()) return
    // The expected log has not grown, so the commit must have gone into a newer one. If the folder
    // has no newer log, the commit went into a file that is no longer there.
    const newest = this.#newestLog()
    this.#failForGoodUnless(newest !== this.#currentLog)
    this.#currentLog = newest
    this.#recordGrowth()
  }

  /**
   * Writes the acknowledged length of each log into the shutdown marker, by which the next start
   * can tell that a log has lost its end. To be called while the engine still holds the lock.
   */
  async recordShutdown(): Promise<void> {
    const logs = [...this.#files].filter(([name]) => isLog(name))
    try {
      const isSameDatabase =
        this.#stat(currentFile)?.identity === this.#files.get(currentFile)?.identity &&
        this.#stat('.')?.identity === this.#identity
      if (!isSameDatabase) return
      await writeShutdownMarker(
        this.#rowsPath,
        new Map(logs.map(([name, { bytes }]) => [name, bytes]))
      )
    } catch {
      // A full disk must not keep a storage from closing. The next start is then like one after a
      // crash.
    }
  }

  #failForGoodUnless(isThere: boolean): void {
    this.#isGone ||= !isThere
    if (!this.#isGone) return
    const message = `The storage ${this.#folder} was deleted, replaced or unmounted while it was open, or one of its files was. Nothing more is stored in it.`
    throw new StoreError('ERR_STORE_EVICTED', message, {
      details: { folder: this.#folder },
      outcome: 'indeterminate'
    })
  }

  /**
   * Records the log's new length. Returns false unless it is the same file as before, and longer.
   */
  #recordGrowth(): boolean {
    const before = this.#files.get(this.#currentLog)
    const now = this.#stat(this.#currentLog)
    if (now === undefined || now.identity !== before?.identity || now.bytes <= before.bytes)
      return false
    this.#files.set(this.#currentLog, now)
    return true
  }

  /**
   * True if no table of the manifest is missing, and no watched file was replaced or has shrunk. A
   * compaction makes a file before the manifest names it, and deletes the file when the manifest no
   * longer does. So the manifest is read before and after the folder is listed, and a table counts
   * as missing only if both readings name it.
   */
  #hasAllFiles(): boolean {
    const tablesBefore = [...(this.#readManifest()?.tables.keys() ?? [])]
    const names = new Set(readdirSync(this.#rowsPath))
    this.#watchNewFiles([...names].filter(isLog))
    const changed = [...this.#files].filter(([name, before]) => {
      const now = this.#stat(name)
      return now?.identity !== before.identity || now.bytes < before.bytes
    })
    const after = this.#readManifest()
    if (after === undefined) return false
    // LevelDB has moved the older logs into tables, and may delete them.
    for (const name of this.#files.keys())
      if (isLog(name) && numberOf(name) < after.log) this.#files.delete(name)
    const isLost = (table: number): boolean =>
      after.tables.has(table) &&
      !names.has(fileName(table, 'ldb')) &&
      !names.has(fileName(table, 'sst'))
    const hasNeededFileChanged = changed.some(([name]) => this.#files.has(name))
    return !tablesBefore.some(isLost) && !hasNeededFileChanged
  }

  /**
   * Returns the current manifest. Only the bytes that were appended since the last call are read.
   */
  #readManifest(): Manifest | undefined {
    const size = this.#stat(this.#manifestName)?.bytes ?? 0
    if (size <= (this.#manifest?.end ?? 0)) return this.#manifest
    const from = unreadFrom(this.#manifest)
    const bytes = Buffer.alloc(size - from)
    const file = openSync(join(this.#rowsPath, this.#manifestName), 'r')
    try {
      this.#manifest = readManifest(
        bytes.subarray(0, readSync(file, bytes, 0, bytes.length, from)),
        this.#manifest
      )
      return this.#manifest
    } finally {
      closeSync(file)
    }
  }

  #watchNewFiles(names: readonly string[]): void {
    for (const name of names) {
      const found = this.#files.has(name) ? undefined : this.#stat(name)
      if (found !== undefined) this.#files.set(name, { ...found, bytes: 0 })
    }
  }

  #newestLog(): string {
    return fileName(
      Math.max(this.#manifest?.log ?? 0, ...[...this.#files.keys()].filter(isLog).map(numberOf)),
      'log'
    )
  }

  #stat(name: string): SeenFile | undefined {
    const found = statSync(`${this.#rowsPath}/${name}`, { bigint: true, throwIfNoEntry: false })
    return found === undefined
      ? undefined
      : { identity: `${found.dev}:${found.ino}`, bytes: Number(found.size) }
  }
}

/** The disk that a folder is on, or would be made on. */
export async function diskOf(folder: string): Promise<bigint> {
  const found = await unlessMissing(stat(folder, { bigint: true }))
  return found === undefined ? diskOf(dirname(folder)) : found.dev
}
