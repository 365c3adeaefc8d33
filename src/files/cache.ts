/**
 * LRU eviction for a device's file cache. It evicts only what can be downloaded again: the parts of
 * unfinished downloads, and the files that the *remote* has. The remote is the server or relay that
 * keeps the files.
 *
 * A *row* is the metadata of one file (`device.ts`). It is *sent* once the remote has the file, and
 * *kept* if the app has pinned the file with `keep`.
 *
 * A row without a `kind` belongs to a whole file. The kind `part` is a piece of an unfinished
 * download. The kinds `delete` and `copy` stand for requests that the remote delete or copy a file,
 * and a `copy` is of a file whose bytes this device lacks. `rows.change` deletes a row if its
 * callback returns `undefined`.
 */
import { assert } from '../dynamo/core/errors.ts'
import { diskError, isDelete, recentMs, type Row } from './device.ts'
import type { RowCache } from './row-cache.ts'
import { countedBytes } from './reference.ts'

const partRetentionMs = 7 * 86_400_000

const isCached = (row: Row): boolean => row.isSent && !row.isKept && row.kind === undefined

/**
 * True for a row that may be evicted when the disk is full: a cached file, or a download's part.
 */
export const isEvictable = (row: Row): boolean => isCached(row) || row.kind === 'part'

export class Cache {
  /** The paths that must not be evicted now, because the app or a download holds a blob of them. */
  readonly inUse: Set<string> = new Set()
  readonly #rows: RowCache
  readonly #bytesMax: number
  readonly #partsBytesMax: number

  constructor(rows: RowCache, limits: { cacheBytesMax: number; fileBytesMax: number }) {
    this.#rows = rows
    this.#bytesMax = limits.cacheBytesMax
    this.#partsBytesMax = limits.fileBytesMax
  }

  /** Stores a row. On a full disk, the whole cache is evicted for a row that is unsent or kept. */
  async store(row: Row, blob: Blob): Promise<void> {
    try {
      await this.#rows.add(row, blob)
    } catch (error) {
      const isOnlyCached = row.isSent && !row.isKept
      if (diskError(error).code !== 'ERR_QUOTA' || isOnlyCached) throw error
      // Limits of 0 bytes evict all cached files and all parts that are not in use.
      await this.#trim(0, 0)
      await this.#rows.add(row, blob)
    }
  }

  /**
   * Stores a downloaded file. If the path has a row already, because its bytes were damaged or it
   * was a `copy` without bytes, that row is replaced. An unsent row or a delete is never replaced.
   * A file that is larger than the whole cache is stored only if it is kept or in use.
   */
  async downloaded(file: Pick<Row, 'path' | 'hash'>, blob: Blob, isKept: boolean): Promise<void> {
    const { path, hash } = file
    const before = this.#rows.get(path)
    const row = {
      ...before,
      path,
      hash,
      bytes: blob.size,
      usedAt: Date.now(),
      kind: undefined,
      isSent: true,
      isKept: isKept || before?.isKept === true
    }
    const isReplaceable = (old: Row): boolean => old.isSent && !isDelete(old)
    if (before !== undefined && !isReplaceable(before)) return
    const isPinned = row.isKept || this.inUse.has(path)
    if (!isPinned && countedBytes(blob.size) > this.#bytesMax) return
    if (before !== undefined)
      await this.#rows.change(path, old => (isReplaceable(old) ? undefined : old))
    await this.store(row, blob)
    await this.trim()
  }

  trim(): Promise<void> {
    return this.#trim(this.#bytesMax, this.#partsBytesMax)
  }

  async #trim(bytesMax: number, partsBytesMax: number): Promise<void> {
    const nowMs = Date.now()
    const isPart = (row: Row): boolean => row.kind === 'part'
    const isExpired = (row: Row): boolean => {
      if (isPart(row)) return nowMs - row.usedAt > partRetentionMs
      // The row of a sent delete, or of a copy without bytes, stays for `recentMs`. That is only so
      // that it can be sent again if the server is restored from a backup that lacks it.
      const isDeleteOrCopy = isDelete(row) || row.kind === 'copy'
      return isDeleteOrCopy && row.isSent && nowMs - (row.sentAt ?? 0) > recentMs
    }
    await this.#keepAtMost(bytesMax, isCached)
    await this.#keepAtMost(partsBytesMax, isPart)
    await this.#keepAtMost(0, isExpired)
  }

  /** Evicts the least recently used candidates, until the others fit into `bytesMax`. */
  async #keepAtMost(bytesMax: number, isCandidate: (row: Row) => boolean): Promise<void> {
    const rows = this.#rows.all().filter(row => isCandidate(row) && !this.inUse.has(row.path))
    let total = rows.reduce((sum, { bytes }) => sum + countedBytes(bytes), 0)
    if (total <= bytesMax) return
    for (const { path, bytes, isSent, kind } of rows.sort((a, b) => a.usedAt - b.usedAt)) {
      if (total <= bytesMax) return
      assert(isSent || kind === 'part', 'the cache drops no unsent work')
      total -= countedBytes(bytes)
      await this.#rows.change(path, row => (isCandidate(row) ? undefined : row))
    }
  }
}
