/**
 * The interface of a *bucket*, the object storage that holds a server's continuous backup or a
 * relay's mailboxes, and the settings of such a backup.
 */
import { isStoreError, type StoreError } from '../../dynamo/core/errors.ts'

/** A bucket of S3, or a folder. Its errors say what to do. */
export interface Bucket {
  /** Where the bucket is, for messages. It contains no secret. */
  readonly location: string
  /** Stores all of the object or none. Resolves to false, and changes nothing, if the name is taken. */
  create(name: string, bytes: Uint8Array): Promise<boolean>
  replace(name: string, bytes: Uint8Array): Promise<void>
  read(name: string): Promise<Uint8Array | undefined>
  /** The objects below a prefix that ends in a slash, in any order. */
  list(prefix: string): Promise<readonly BucketObject[]>
  delete(names: readonly string[]): Promise<void>
  /**
   * The folders directly below a prefix, each as a prefix. The result may be incomplete, because a
   * bucket of S3 reads only the first page of its listing.
   */
  folders?(prefix: string): Promise<readonly string[]>
  /** Ends the calls that are under way, and refuses further ones. */
  close?(): void
}

export interface BucketObject {
  readonly name: string
  /** When the object was stored, by the bucket's clock. */
  readonly storedAtMs: number
  /** True if the listing shows that a restore cannot use it: it is archived, or has no bytes. */
  readonly isUnreadable?: boolean
}

/** True for the error of a write that has found the disk or the bucket full. */
export function isFullError(error: unknown): error is StoreError {
  if (!isStoreError(error)) return false
  const { s3Code } = error.details
  return error.code === 'ERR_QUOTA' || (typeof s3Code === 'string' && fullS3Codes.test(s3Code))
}

/**
 * Matches the error codes for a full bucket. Amazon's buckets have no size limit, so each other S3
 * server has made up its own code.
 */
export const fullS3Codes: RegExp = /Full|Quota/

/** The timings of a continuous backup. */
export interface StreamTimes {
  /**
   * How long the server collects its writes before it uploads them to the bucket. It uploads them
   * sooner if a caller waits for the backup.
   */
  readonly delayMs: number
  /**
   * A server that has sent nothing for this long counts as lost, and another may take over its
   * backup.
   */
  readonly takeoverMs: number
  /** How long the backup keeps its history before it is pruned. */
  readonly retentionMs: number
}

export const streamTimesDefault: StreamTimes = {
  delayMs: 1500,
  takeoverMs: 45_000,
  retentionMs: 7 * 86_400_000
}

/** The option `backup`, checked. */
export interface BackupSettings extends StreamTimes {
  readonly bucket: Bucket
  readonly secret: string
  /** The option as JSON, with which a command on this machine reads the same bucket. */
  readonly asOptions: () => Promise<object>
  /**
   * The environment variables with which a command opens the bucket of the app's files. That bucket
   * keeps deleted files for a while, so `dynamesh undo` can bring them back from there.
   */
  readonly filesVariables?: Readonly<Record<string, string | undefined>> | undefined
}
