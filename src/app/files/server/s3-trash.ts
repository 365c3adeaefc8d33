/**
 * Soft deletes for an app's uploaded files, if those are stored in an S3 bucket. The continuous
 * backup does not copy that bucket, so it could not bring a deleted file back. Instead, the file is
 * moved to a trash folder in the same bucket. It stays there for as long as backups are kept, and
 * `dynamesh undo` can restore it. No HTTP route serves a file from the trash.
 */
import { isStoreError } from '../../../dynamo/core/errors.ts'
import type { FileStorage } from './file-storage.ts'
import type { S3Bucket } from '../../../adapters/buckets/s3-bucket.ts'
import { timeOf } from '../../../adapters/buckets/s3-xml.ts'

/** No user's folder has a name with a dot, so this name cannot clash with one. */
const folder = '.trash/'
const clockKey = '.clock'

export class S3Trash {
  readonly #bucket: S3Bucket

  constructor(bucket: S3Bucket) {
    this.#bucket = bucket
  }

  /**
   * Wraps a storage, so that a delete first copies the file to the trash. If `keeps` is false, a
   * delete copies nothing. Erasing a user empties her part of the trash in either case. The deletes
   * are among a storage's optional `extended` calls, so a storage without those is returned as it
   * is.
   */
  around(storage: FileStorage, keeps: boolean): FileStorage {
    const { extended } = storage
    if (extended === undefined) return storage
    return {
      ...storage,
      extended: {
        ...extended,
        delete: async path => {
          if (keeps) await this.#keep(path)
          await extended.delete(path)
        },
        eraseDeleted: async user => {
          for await (const { key } of this.#list(`${folder}${user}/`))
            await this.#bucket.delete(key)
        }
      }
    }
  }

  has(path: string): Promise<boolean> {
    return this.#bucket.has(folder + path)
  }

  restore(path: string, to: string): Promise<void> {
    return this.#bucket.copy(folder + path, to)
  }

  /**
   * Deletes the files whose retention has ended. A file must be old both by this machine's clock
   * and by the bucket's. Otherwise a server that started with a date far in the future would empty
   * the trash.
   */
  async prune(retentionMs: number, signal: AbortSignal): Promise<void> {
    let bucketNowMs: number | undefined
    for await (const { key, storedAtMs } of this.#list(folder)) {
      if (signal.aborted) return
      if (storedAtMs + retentionMs > Date.now()) continue
      bucketNowMs ??= await this.#nowMs()
      if (storedAtMs + retentionMs <= bucketNowMs) await this.#bucket.delete(key)
    }
  }

  async #keep(path: string): Promise<void> {
    if (!(await this.#bucket.has(path))) return
    try {
      await this.#bucket.copy(path, folder + path)
    } catch (error) {
      // The delete goes on without a copy in two cases: the file cannot be copied at all, or
      // another machine has deleted it meanwhile.
      if (!cannotBeCopied(error) && (await this.#bucket.has(path))) throw error
    }
  }

  /** Reads the bucket's clock, by writing an empty object and listing its time. */
  async #nowMs(): Promise<number> {
    await this.#bucket.putEmpty(clockKey)
    for await (const { storedAtMs } of this.#list(clockKey)) return storedAtMs
    return 0
  }

  async *#list(prefix: string): AsyncIterable<{ key: string; storedAtMs: number }> {
    for await (const object of this.#bucket.list(prefix, 'Contents'))
      yield { key: this.#bucket.keyOf(object), storedAtMs: timeOf(object, 'LastModified') }
  }
}

/**
 * True for errors of a copy that must not prevent the delete: the file is archived, the server
 * cannot copy, or the bucket is full. An outage is not among them: it is temporary, so the delete
 * fails and can be tried again.
 */
function cannotBeCopied(error: unknown): boolean {
  const { status, s3Code } = isStoreError(error) ? error.details : {}
  return status === 507 || /^(InvalidObjectState|NotImplemented)$|Quota/.test(String(s3Code))
}
