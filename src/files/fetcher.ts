/**
 * A read-through cache: gets a file's bytes from this device, or else downloads them. The app names
 * a file by its *reference*, which has the file's path, size and hash. No bytes are returned unless
 * they match that hash.
 *
 * Each file on the device has a *row* of metadata. A download collects its parts in a *spool*, from
 * which an interrupted one resumes. A *kept* file is one that the app has asked to keep offline.
 */
import { isStoreError, StoreError } from '../dynamo/core/errors.ts'
import type { Cache } from './cache.ts'
import type { Deletions } from './deletions.ts'
import { DownloadQueue } from './download-queue.ts'
import type { RowCache } from './row-cache.ts'
import { Hasher, hashOf, inMemory, storedBytes } from './chunks.ts'
import { isDeletedError, missingError, mustFit, type FileReference } from './reference.ts'
import type { Remote } from './remote.ts'
import { Spool } from './spool.ts'

/** A download up to this size is held in memory. A larger download stays on the disk. */
const memoryBytesMax = 64 * 2 ** 20
const downloadsMax = 4

export interface FetcherDependencies {
  readonly rows: RowCache
  readonly cache: Cache
  readonly remote: Remote
  readonly deletions: Deletions
  readonly fileBytesMax: number
}

export class Fetcher {
  readonly #dependencies: FetcherDependencies
  readonly #queue = new DownloadQueue(downloadsMax)
  /**
   * The paths of the last large downloads, which the cache must not evict. The blob that the app
   * gets for such a file reads from the disk, and would become unreadable.
   */
  readonly #pinned: string[] = []

  constructor(dependencies: FetcherDependencies) {
    this.#dependencies = dependencies
  }

  /** Resolves when the downloads that have been aborted have stored their parts. */
  ended(): Promise<unknown> {
    return this.#queue.ended()
  }

  /**
   * Gets a file's stored bytes. With `isKept`, the file also stays on the device until the app
   * releases it.
   */
  async obtain(file: FileReference, isKept: boolean, ended: AbortSignal): Promise<Blob> {
    // While this call is queued, another may download the same file.
    const whenDequeued = async (): Promise<Blob> =>
      (await this.#fromDevice(file, isKept)) ?? this.#fromRemote(file, isKept, ended)
    return (await this.#fromDevice(file, isKept)) ?? this.#queue.run(file.path, ended, whenDequeued)
  }

  /** Resolves to the file's bytes if this device has them all, and they match the hash. */
  async onDevice(file: FileReference): Promise<Blob | undefined> {
    // With `true`, `missingError` says that the file was deleted, and not that it is still to come.
    const { rows, deletions } = this.#dependencies
    if (deletions.has(file.path)) throw missingError(true)
    const { row, blob } = (await rows.read(file.path).catch(() => undefined)) ?? {}
    // A row with a `kind` stands for a copy, a delete or a part, and has no whole file as its blob.
    const isWhole = row?.kind === undefined && blob?.size === storedBytes(file)
    if (!isWhole || blob === undefined) return undefined
    return (await hashOf(blob).catch(() => undefined)) === file.hash ? blob : undefined
  }

  async #fromDevice(file: FileReference, isKept: boolean): Promise<Blob | undefined> {
    const found = await this.onDevice(file)
    // `deletions.check` below asks the server whether the file is deleted, and may drop it before
    // the app has read its blob. Under Node.js a stored blob is then unreadable, and in a browser
    // it keeps the file on the disk. So the app gets a copy in memory.
    const isCopied = !isKept && storedBytes(file) <= memoryBytesMax
    const blob = found && isCopied ? await inMemory(found).catch(() => undefined) : found
    if (blob === undefined) return undefined
    const touching = this.#dependencies.rows.change(file.path, row => ({
      ...row,
      isKept: isKept || row.isKept,
      ...(row.isSent && { usedAt: Date.now() })
    }))
    // This write may fail, as on a full disk. For a plain read it only notes the time of use, so
    // the failure is ignored. A caller who wants the file kept must learn of it.
    await (isKept ? touching : touching.catch(() => {}))
    this.#dependencies.deletions.check(file.path)
    return blob
  }

  async #fromRemote(file: FileReference, isKept: boolean, ended: AbortSignal): Promise<Blob> {
    const { rows, deletions, fileBytesMax } = this.#dependencies
    mustFit(file.size, fileBytesMax)
    const row = rows.get(file.path)
    // If the app has copied a file, and the server has yet to make that copy, the bytes are
    // downloaded from the copy's source.
    const source = row?.kind === 'copy' && !row.isSent ? (row.from ?? file.path) : file.path
    // Such a file cannot be kept offline yet. The error says "not uploaded yet", not "deleted".
    if (isKept && source !== file.path) throw missingError(false)
    const attempt = (): Promise<Blob> => this.#spooled(file, source, isKept, ended)
    try {
      return await attempt()
    } catch (error) {
      const isDeleted = isStoreError(error) && isDeletedError(error)
      if (isDeleted && !deletions.has(source)) await deletions.recordDelete(source)
      // The user may have lost her grant for this file's team or scope, of which the device may
      // have cached other files. So the server is asked again about the file, in the background.
      if (isStoreError(error) && error.code === 'ERR_FORBIDDEN') deletions.check(source)
      // The source is deleted because the app has moved the file, which is a copy and then a
      // delete. The server has made the copy meanwhile, so the bytes are now under the file's own
      // path.
      if (isDeleted && source !== file.path && rows.get(file.path)?.isSent === true)
        return this.#fromRemote(file, isKept, ended)
      // A resumed download does not match its hash. The stored parts of the earlier attempt may be
      // the damaged ones. They have been dropped, so one more attempt starts from the beginning.
      if (error instanceof HashMismatchError && error.isResumed) return attempt()
      throw error
    }
  }

  /** Downloads a file through a spool, and moves it into the cache. */
  async #spooled(
    file: FileReference,
    source: string,
    isKept: boolean,
    ended: AbortSignal
  ): Promise<Blob> {
    const { rows, cache, deletions } = this.#dependencies
    const bytes = storedBytes(file)
    const isOnDisk = bytes > memoryBytesMax
    const spool = new Spool({ rows, cache, isOnDisk }, file.path, bytes)
    let arePartsUseless = false
    try {
      const blob = await this.#download(file, source, spool, ended)
      if (deletions.has(file.path)) throw missingError(true)
      if (isOnDisk) this.#pin(file.path)
      const caching = cache.downloaded(file, blob, isKept)
      await (isKept ? caching : caching.catch(() => {}))
      // The blob of a large download reads from the spool's parts on the disk. So the parts are
      // dropped only if the cache has stored the whole file, and the app then gets that copy.
      const stored = isOnDisk ? (await rows.read(file.path))?.blob : blob
      arePartsUseless = stored?.size === bytes
      return stored?.size === bytes ? stored : blob
    } catch (error) {
      arePartsUseless = error instanceof HashMismatchError || deletions.has(file.path)
      throw error
    } finally {
      await spool.end(arePartsUseless)
    }
  }

  /**
   * Downloads and verifies a file. It resumes at once after each interruption, for as long as bytes
   * arrive.
   */
  async #download(
    file: FileReference,
    source: string,
    spool: Spool,
    ended: AbortSignal
  ): Promise<Blob> {
    await spool.resume()
    const bytes = storedBytes(file)
    const isResumed = spool.offset > 0
    let hasher: Hasher | undefined
    do {
      const { offset } = spool
      // A download in one go is hashed as it arrives, and need not be read again.
      const attemptHasher = offset === 0 ? new Hasher() : undefined
      hasher = attemptHasher
      if (offset === bytes && bytes > 0) break
      try {
        await this.#dependencies.remote.download(
          { path: source, bytes, offset },
          ended,
          async part => {
            await Promise.all([spool.add(part), attemptHasher?.add(part)])
          }
        )
      } catch (error) {
        hasher = undefined
        await spool.save()
        const code = isStoreError(error) ? error.code : undefined
        if (code === 'ERR_VALUE_MALFORMED') throw new HashMismatchError(isResumed)
        const hasProgressed = spool.offset !== offset
        if (code !== 'ERR_NETWORK' || !hasProgressed) throw error
      }
    } while (spool.offset < bytes)
    const blob = await spool.blob()
    const hash = await (hasher?.hash() ?? hashOf(blob).catch(() => undefined))
    if (hash !== file.hash) throw new HashMismatchError(isResumed)
    return blob
  }

  /** Protects a large download from eviction, and unpins the oldest such download. */
  #pin(path: string): void {
    const { inUse } = this.#dependencies.cache
    this.#pinned.push(path)
    if (this.#pinned.length > downloadsMax) inUse.delete(this.#pinned.shift() ?? '')
    for (const pinned of this.#pinned) inUse.add(pinned)
  }
}

class HashMismatchError extends StoreError {
  readonly isResumed: boolean

  constructor(isResumed: boolean) {
    super(
      'ERR_VALUE_MALFORMED',
      'The stored file does not match its reference. Restore it from a backup.'
    )
    this.isResumed = isResumed
  }
}
