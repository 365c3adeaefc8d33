/**
 * Resumable downloads. A spool collects the bytes of one file as they arrive. Whenever the download
 * is slow or breaks off, the spool stores them as a *part*, so that the next attempt resumes there,
 * also after a reload. A part is stored like a file, as a blob with a *row* of metadata, under the
 * name `PATH@OFFSET`. That row is marked as sent, so an older release, which knows no parts, treats
 * it as a cached file that it may evict.
 *
 * Bytes move from `#buffered` into `#blobs` when they are *sealed*, and from there into a row when
 * they are saved. A *pinned* part is in use, so the cache does not evict it.
 */
import { Mutex } from '../store/support/mutex.ts'
import type { Cache } from './cache.ts'
import type { RowCache } from './row-cache.ts'
import { inMemory } from './chunks.ts'

/** The most bytes that are buffered before they become a blob. */
const bufferedBytesMax = 8 * 2 ** 20
const saveAfterMs = 1000
/**
 * The smallest part that is worth a row. It grows with the file, so a file has at most about 512
 * parts.
 */
const partBytesMin = (fileBytes: number): number => Math.max(64 * 1024, fileBytes / 512)

export interface SpoolDependencies {
  readonly rows: RowCache
  readonly cache: Cache
  /**
   * True for a file that is too large for the memory. Parts are stored for every file, but for such
   * a file the spool also frees their bytes, and keeps only the blobs that are on the disk.
   */
  readonly isOnDisk: boolean
}

export class Spool {
  /** How many bytes of the file have arrived. */
  offset = 0
  readonly #dependencies: SpoolDependencies
  readonly #path: string
  readonly #bytes: number
  readonly #blobs: Blob[] = []
  readonly #pinnedParts: string[] = []
  #buffered: Uint8Array<ArrayBuffer>[] = []
  #bufferedBytes = 0
  /** How many of the blobs are stored, and their bytes. */
  #saved = { blobs: 0, bytes: 0 }
  readonly #saving = new Mutex()
  #timer: ReturnType<typeof setTimeout> | undefined

  constructor(dependencies: SpoolDependencies, path: string, bytes: number) {
    this.#dependencies = dependencies
    this.#path = path
    this.#bytes = bytes
  }

  /**
   * Loads the parts that earlier attempts have stored. It stops at the first part that is
   * unreadable or does not fit the file, and deletes that part.
   */
  async resume(): Promise<void> {
    const { rows, cache, isOnDisk } = this.#dependencies
    for (let name = this.#nameAt(0); rows.get(name); name = this.#nameAt(this.offset)) {
      cache.inUse.add(name)
      this.#pinnedParts.push(name)
      const blob = await rows
        .read(name)
        .then(async found => (found && !isOnDisk ? inMemory(found.blob) : found?.blob))
        .catch(() => undefined)
      if (blob === undefined || blob.size === 0 || this.offset + blob.size > this.#bytes)
        return rows.change(name, () => undefined).catch(() => {})
      this.offset += blob.size
      this.#blobs.push(blob)
      this.#saved = { blobs: this.#blobs.length, bytes: this.offset }
    }
  }

  /** Takes the next bytes from the network. `part` is only a chunk here, and no stored part. */
  async add(part: Uint8Array<ArrayBuffer>): Promise<void> {
    this.#buffered.push(part)
    this.#bufferedBytes += part.length
    this.offset += part.length
    this.#timer ??= setTimeout(() => void this.save(), saveAfterMs)
    if (this.#bufferedBytes < bufferedBytesMax) return
    this.#seal()
    if (!this.#dependencies.isOnDisk) return
    // One part is written while the next arrives.
    await this.#saving.settled()
    void this.save()
  }

  /**
   * Stores the unsaved bytes as a part. It never rejects: a part that the disk refuses stays in
   * memory.
   */
  save(): Promise<void> {
    this.#stopTimer()
    return this.#saving.run(() => this.#save()).catch(() => {})
  }

  async blob(): Promise<Blob> {
    this.#stopTimer()
    await this.#saving.settled()
    this.#seal()
    return new Blob(this.#blobs)
  }

  /** Unpins the parts. Unless they are dropped, they serve the next attempt. */
  async end(isDropped: boolean): Promise<void> {
    const { rows, cache } = this.#dependencies
    for (const name of this.#pinnedParts) cache.inUse.delete(name)
    if (isDropped) await dropParts(rows, this.#path)
    else if (this.#pinnedParts.length > 0) await cache.trim().catch(() => {})
  }

  async #save(): Promise<void> {
    const { rows, cache, isOnDisk } = this.#dependencies
    const { blobs: from, bytes: offset } = this.#saved
    if (this.offset - offset < partBytesMin(this.#bytes)) return
    this.#seal()
    const path = this.#nameAt(offset)
    const unsaved = this.#blobs.slice(from)
    const blob = new Blob(unsaved)
    cache.inUse.add(path)
    this.#pinnedParts.push(path)
    const row = {
      path,
      bytes: blob.size,
      hash: '',
      usedAt: Date.now(),
      isSent: true,
      isKept: false
    }
    await rows.add({ ...row, kind: 'part' }, blob)
    const stored = isOnDisk ? (await rows.read(path))?.blob : undefined
    // One blob replaces those that were saved. If it is the stored one, their memory is freed.
    this.#blobs.splice(from, unsaved.length, stored?.size === blob.size ? stored : blob)
    this.#saved = { blobs: from + 1, bytes: offset + blob.size }
  }

  /** Turns the buffered bytes into a blob. */
  #seal(): void {
    if (this.#bufferedBytes > 0) this.#blobs.push(new Blob(this.#buffered))
    this.#buffered = []
    this.#bufferedBytes = 0
  }

  #stopTimer(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
  }

  #nameAt(offset: number): string {
    return `${this.#path}@${offset}`
  }
}

export async function dropParts(rows: RowCache, path: string): Promise<void> {
  for (const row of rows.all())
    if (row.kind === 'part' && row.path.startsWith(path))
      await rows.change(row.path, () => undefined).catch(() => {})
}
