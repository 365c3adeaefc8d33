/**
 * The durable queue of a device's uploads, copies and deletes. Each is one unsent *row*, which is
 * the device's metadata of one file (`device.ts`). `files.ts` calls this class to add, retry and
 * discard rows, and `sender.ts` sends them.
 *
 * There is no move. An app moves a file by a copy, and then a delete of the copy's *source*. These
 * fields of a row describe a copy:
 *
 * - `kind` is `'copy'` if the device lacks the bytes. A row without a `kind` has the whole file.
 * - `from` is the path that the server should copy.
 * - `unsentSources` lists the sources that were themselves unsent. If Ada, offline, adds A, copies
 *   A to B, and copies B to C, then C has `[A, B]`.
 * - `earlierSources` are older paths of the same bytes, in case the server has lost `from`.
 */
import { StoreError } from '../dynamo/core/errors.ts'
import { Mutex } from '../store/support/mutex.ts'
import { OptionReader } from '../store/support/option-reader.ts'
import type { Cache } from './cache.ts'
import {
  closedError,
  diskError,
  isDelete,
  isDeleting,
  isUnsentCopyOf,
  type Reason,
  type Row
} from './device.ts'
import type { Fetcher } from './fetcher.ts'
import { withoutLocation } from './photo-location.ts'
import type { RowCache } from './row-cache.ts'
import { encrypt, hashOf, randomHex, storedBytes } from './chunks.ts'
import {
  checkedPath,
  checkedReference,
  mustFit,
  safeType,
  type FileReference
} from './reference.ts'
import type { Remote } from './remote.ts'
import { dropParts } from './spool.ts'

/**
 * Makes the path of a new file. `group` is what the file belongs to, such as one board. There are
 * two steps, so that an invalid group is refused before a large file is hashed.
 */
export type PathOf = (group: unknown) => (stored: Pick<Row, 'bytes' | 'hash'>) => string

export interface FileQueueDependencies {
  readonly pathOf: PathOf
  /** True if the entries of this group are encrypted, so that its files should be too. */
  readonly isEncrypted: (group: string) => boolean
  readonly fileBytesMax: number
  readonly rows: RowCache
  readonly cache: Cache
  readonly fetcher: Fetcher
  readonly remote: Remote
  readonly closed: AbortSignal
}

type NewRow = Pick<
  Row,
  'path' | 'bytes' | 'hash' | 'kind' | 'from' | 'unsentSources' | 'earlierSources'
>

const earlierSourcesMax = 8

export class FileQueue {
  readonly #dependencies: FileQueueDependencies
  /** A copy and the delete of its source are taken in the order of their calls, awaited or not. */
  readonly #mutex = new Mutex()
  #lastQueuedMs: number

  constructor(dependencies: FileQueueDependencies) {
    this.#dependencies = dependencies
    const unsent = dependencies.rows.all().filter(({ isSent }) => !isSent)
    this.#lastQueuedMs = unsent.reduce((latest, { usedAt }) => Math.max(latest, usedAt), 0)
  }

  async add(group: unknown, blob: Blob, options: unknown): Promise<FileReference> {
    const reader = new OptionReader('add options', options, ['encrypt', 'keepLocation'])
    const isSecret = typeof group === 'string' && this.#dependencies.isEncrypted(group)
    const key = reader.boolean('encrypt', isSecret) ? randomHex(32) : undefined
    const keepsLocation = reader.boolean('keepLocation', false)
    reader.finish()
    if (typeof blob?.arrayBuffer !== 'function' || typeof blob.size !== 'number')
      throw new StoreError('ERR_VALUE_TYPE', 'A file must be a Blob or a File.')
    mustFit(blob.size, this.#dependencies.fileBytesMax)
    const pathOf = this.#dependencies.pathOf(group)
    const plain = keepsLocation ? blob : await withoutLocation(blob)
    const stored = key === undefined ? plain : await encrypt(plain, key)
    const hash = await hashOf(stored)
    const path = pathOf({ bytes: stored.size, hash })
    await this.enqueue({ path, hash }, stored)
    return { path, size: blob.size, type: safeType(blob.type), hash, ...(key && { key }) }
  }

  /**
   * Queues bytes that are already encrypted and hashed. It does nothing if the device has the file.
   */
  enqueue({ path, hash }: Pick<Row, 'path' | 'hash'>, stored: Blob): Promise<void> {
    return this.#store({ path, bytes: stored.size, hash }, stored)
  }

  /**
   * Queues a copy. If this device has the source's bytes, the copy gets them too, so that it can be
   * shown offline, and can be uploaded after a server's restore.
   */
  copy(reference: unknown, group: unknown): Promise<FileReference> {
    return this.#mutex.run(async () => {
      const { rows, fetcher } = this.#dependencies
      const file = checkedReference(reference)
      const path = this.#dependencies.pathOf(group)({ bytes: storedBytes(file), hash: file.hash })
      const source = rows.get(file.path)
      const blob = await fetcher.onDevice(file)
      const { from, unsentSources, earlierSources } = sourcesOfCopy(file.path, source)
      const row = { path, bytes: storedBytes(file), hash: file.hash, from, unsentSources }
      const storeWithoutBytes = (): Promise<void> =>
        this.#store({ ...row, kind: 'copy', earlierSources }, new Blob([]))
      if (blob === undefined) await storeWithoutBytes()
      else
        await this.#store(row, blob).catch((error: unknown) => {
          // If the disk refuses the bytes, the server can still copy a source that it has.
          if (source?.isSent !== true || diskError(error).code === 'ERR_CLOSED') throw error
          return storeWithoutBytes()
        })
      return { ...file, path }
    })
  }

  delete(file: unknown): Promise<void> {
    return this.#mutex.run(async () => {
      const { rows } = this.#dependencies
      const path = checkedPath(file)
      // The file's row is removed, and then the row of the delete is added. Another tab may cache
      // the file between those two steps, so they repeat until the delete is stored.
      do {
        await rows.change(path, row => (isDeleting(row) ? row : undefined))
        await this.#store({ path, bytes: 0, hash: '', kind: 'delete' }, new Blob([]))
      } while (await rows.read(path).then(found => found !== undefined && !isDelete(found.row)))
      await dropParts(rows, path)
    })
  }

  retry({ path }: { readonly path: string }): Promise<void> {
    return this.#dependencies.rows.change(path, row => {
      // A copy was refused because its source is deleted, but this device has the bytes. A retry
      // drops `from`, which turns the copy into a plain upload.
      const isUpload = row.refusal?.code === 'ERR_NOT_FOUND' && row.kind === undefined
      return { ...row, refusal: undefined, ...(isUpload && { from: undefined }) }
    })
  }

  discard(file: { readonly path: string }): Promise<void> {
    return this.#mutex.run(async () => {
      const { rows, remote, closed } = this.#dependencies
      const { path } = file
      await rows.current()
      const row = rows.get(path)
      const isUnsent = row?.isSent === false && !isDelete(row)
      if (isUnsent) await this.#keepSourceOf(row)
      await rows.change(path, now => (isDeleting(now) ? now : undefined))
      await dropParts(rows, path)
      if (isUnsent) remote.catalog?.abandon(path, closed)
    })
  }

  /**
   * Undoes a move whose copy is discarded. Say that Ada moves a photo from A to B, and the server
   * refuses B. When she discards B, the delete of A is cancelled, or she would lose the photo. If
   * the server never got A either, A is queued again, with the bytes that B has on this device.
   */
  async #keepSourceOf(copy: Row): Promise<void> {
    const { rows } = this.#dependencies
    const { bytes, hash, kind, unsentSources = [] } = copy
    const path = unsentSources.at(-1) ?? copy.from
    const isUnsentDelete = (row: Row | undefined): boolean => isDelete(row) && row?.isSent === false
    if (path === undefined || !isUnsentDelete(rows.get(path))) return
    await rows.change(path, source => (isUnsentDelete(source) ? undefined : source))
    // The delete of A has removed A's row, so that row is rebuilt from B's. If A was itself waiting
    // to be copied from a path Z, then B has inherited Z as its `from`, and A gets it back.
    // Otherwise B's `from` is A, and A needs no `from`.
    const from = path === copy.from ? undefined : copy.from
    const wasSourceSent = unsentSources.length === 0
    // With neither the bytes nor a path to copy from, A could not be sent.
    const hasNothingToSend = kind === 'copy' && from === undefined
    if (wasSourceSent || hasNothingToSend) return
    // A copy whose bytes the disk has lost can still be discarded.
    const found = await rows.read(copy.path).catch(() => undefined)
    const source = { path, bytes, hash, kind, from, unsentSources: unsentSources.slice(0, -1) }
    if (found !== undefined) await this.#store(source, found.blob)
  }

  /**
   * Stores an unsent row. Its `usedAt` always grows, so the queue keeps its order if the clock is
   * put back.
   */
  async #store(row: NewRow, blob: Blob): Promise<void> {
    if (this.#dependencies.closed.aborted) throw closedError()
    const usedAt = Math.max(Date.now(), this.#lastQueuedMs + 1)
    this.#lastQueuedMs = usedAt
    await this.#dependencies.cache.store({ ...row, usedAt, isSent: false, isKept: false }, blob)
  }
}

/** Says from where the server should make a copy of `path`. `source` is this device's row of it. */
function sourcesOfCopy(
  path: string,
  source: Row | undefined
): Pick<Row, 'from' | 'unsentSources' | 'earlierSources'> {
  // The source is itself unsent. If it is a copy that the server has not made yet, the server is
  // asked to copy that copy's own source.
  if (source?.isSent === false && !isDelete(source))
    return {
      from: source.from ?? path,
      unsentSources: [...(source.unsentSources ?? []), path],
      earlierSources: source.earlierSources
    }
  // The source may be a copy that was made. Its own sources then have the same bytes.
  const earlierSources =
    source?.isSent === true && source.from !== undefined
      ? [source.from, ...(source.earlierSources ?? [])].slice(0, earlierSourcesMax)
      : undefined
  return { from: path, earlierSources }
}

const lostCopy: Reason = {
  code: 'ERR_NOT_FOUND',
  message:
    'A restore has taken this copy and its source. It is made again if a device sends the source.'
}

const lateSource: Reason = {
  code: 'ERR_NOT_FOUND',
  message: 'The source of this copy is not on the server. The copy is made if a device sends it.'
}
/**
 * A copy waits this long for its source before it is listed as a problem. Another device that is
 * online has usually uploaded the source by then.
 */
const sourceWaitMs = 60_000

/**
 * The problem of an unsent row, if the user should see one. The source of a copy may never come,
 * after a restore or if its device is gone. So a copy that waits is listed as a problem while it is
 * still tried, and the user can give it up.
 */
export function problemOf({ refusal, isWaiting, sentAt, usedAt }: Row): Reason | undefined {
  if (refusal !== undefined || isWaiting !== true) return refusal
  // A copy that was sent before, and now waits for its source, was lost in a restore.
  if (sentAt !== undefined) return lostCopy
  return Math.abs(Date.now() - usedAt) > sourceWaitMs ? lateSource : undefined
}

/**
 * True if an unsent row is stuck, so that an app's actions should not wait for it. A row is stuck
 * if it is listed as a problem. The delete of a source is stuck too while a copy of that source is,
 * because the delete is sent only after the copy.
 */
export function waitsForOthers(row: Row, unsent: readonly Row[]): boolean {
  const isStuck = (other: Row): boolean => problemOf(other) !== undefined
  return (
    isStuck(row) ||
    (isDelete(row) && unsent.some(copy => isUnsentCopyOf(row, copy) && isStuck(copy)))
  )
}
