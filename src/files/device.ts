/**
 * The port for local file storage: what `dynamesh/files` needs of a browser or of Node.js.
 *
 * A device has a *row* of metadata and a *blob* of bytes for each file. The rows are both its cache
 * and its queue of uploads, copies and deletes for the *remote*, the server or relay that keeps the
 * files.
 */
import { isStoreError, StoreError, type ErrorCode } from '../dynamo/core/errors.ts'

/** The metadata of a file on this device. The key of an encrypted file is never stored with it. */
export interface Row {
  readonly path: string
  readonly bytes: number
  readonly hash: string
  /** When the file was added. Once the file is sent, this is when it was last read. */
  readonly usedAt: number
  readonly isSent: boolean
  /** When this device sent the file. A row that 0.3.0 has stored lacks this field. */
  readonly sentAt?: number | undefined
  /**
   * True if the file may have reached the remote long before `sentAt`: the answer to an earlier
   * upload was lost, and `sentAt` is only the time of the retry.
   */
  readonly isUndated?: boolean | undefined
  /** True if the app has pinned the file with `keep`, so the cache must not evict it. */
  readonly isKept: boolean
  /**
   * Why the remote has refused this upload, copy or delete, which then waits for `retry` or
   * `discard`.
   */
  readonly refusal?: Reason | undefined
  /**
   * Is set if the row's blob is not a whole file.
   * - A `'copy'` has an empty blob, because the device lacked the bytes of its source.
   * - A `'delete'` has an empty blob and an empty hash.
   * - A `'part'` has some bytes of an unfinished download.
   * - A `'note'` has an empty blob, and says that an entry has had the file (`unseen-drops.ts`).
   */
  readonly kind?: 'copy' | 'delete' | 'part' | 'note' | undefined
  /** The keys of a note's entries, by `toMapKey`. */
  readonly namedBy?: readonly string[] | undefined
  /** The path of the file that this one is a copy of. */
  readonly from?: string | undefined
  /**
   * The chain of this copy's sources that were still unsent when it was made, with the direct
   * source last. It serves to undo a move. Say that Ada, offline, adds a photo and then moves it,
   * which is a copy and a delete. The delete removes the photo's own row. If she then discards the
   * move, that row is rebuilt from this list.
   */
  readonly unsentSources?: readonly string[] | undefined
  /**
   * Other files with the same bytes, which the remote can copy if it has lost `from`. Say that this
   * device has copied A to B and B to C, and the server has made both copies. If the device now
   * copies C, then `from` is C, and this list is B, A.
   */
  readonly earlierSources?: readonly string[] | undefined
  /** True for a copy whose source another device has yet to upload. */
  readonly isWaiting?: boolean | undefined
}

export const isDelete = (row: Row | undefined): boolean => row?.kind === 'delete'
/** True for a delete that is sent or will be sent, so the file counts as deleted. */
export const isDeleting = (row: Row | undefined): boolean =>
  isDelete(row) && row?.refusal === undefined

export const sourcesOf = ({ from, unsentSources = [] }: Row): readonly string[] =>
  from === undefined ? [] : [from, ...unsentSources]

/**
 * True if `row` is an unsent copy of `source`. A move is a copy and a delete, so the delete of a
 * file waits for the file's unsent copies.
 */
export const isUnsentCopyOf = (source: Pick<Row, 'path'>, row: Row): boolean =>
  !row.isSent && [...sourcesOf(row), ...(row.earlierSources ?? [])].includes(source.path)

/**
 * A server that is restored from a backup loses the uploads, copies and deletes made since that
 * backup. A device then repeats those that it has sent within this time. If the backup is older
 * than that, the earlier ones are not repeated.
 */
export const recentMs: number = 30 * 86_400_000

/** The size limit of one part of an upload. Only a file that is sent whole can be larger. */
export const partBytesMax: number = 8 * 2 ** 20

/** An error in a form that can be stored, and sent to other tabs. */
export interface Reason {
  readonly code: ErrorCode
  readonly message: string
}

/**
 * What the tabs broadcast to each other. After `'changed'`, a tab reads all rows again, and after
 * `'row'` that one. `'forgotten'` is a sign-out. `'deleted'` and `'forbidden'` say that the file is
 * gone, or that the user may no longer read it. `'progress'` and `'failed'` report on the sending.
 */
export type TabMessage =
  | { readonly kind: 'changed'; readonly isDiskFull?: true }
  | { readonly kind: 'forgotten' }
  | { readonly kind: 'row' | 'deleted' | 'forbidden'; readonly path: string }
  | { readonly kind: 'progress'; readonly path: string; readonly sentBytes: number }
  | { readonly kind: 'failed'; readonly reason: Reason }

export interface Upload {
  readonly url: string
  readonly headers: Record<string, string>
  readonly withCookies: boolean
  readonly blob: Blob
  readonly signal: AbortSignal
  readonly onProgress: (sentBytes: number) => void
}

/** The rows and blobs of a device. Each change is atomic, and is durable when it resolves. */
export interface Device {
  rows(): Promise<Row[]>
  read(path: string): Promise<{ readonly row: Row; readonly blob: Blob } | undefined>
  /** Does nothing if the path has a row. */
  add(row: Row, blob: Blob): Promise<void>
  /** Does nothing if the path has no row. A result of `undefined` deletes the file. */
  change(path: string, change: (row: Row) => Row | undefined): Promise<void>
  /** Deletes everything, unless `check` throws. */
  clear(check: (rows: readonly Row[]) => void): Promise<void>
  /** Runs `send` while no other tab does. Its signal aborts if another tab takes over. */
  withSendLock(send: (stolen: AbortSignal) => Promise<void>, signal: AbortSignal): Promise<void>
  /** Broadcasts to the other tabs. */
  broadcast(message: TabMessage): void
  /**
   * Sends an HTTP PUT. It is part of the port because each platform reports progress in its own
   * way.
   */
  put(upload: Upload): Promise<{ readonly status: number; readonly text: string }>
  close(): void
}

export type OpenDevice = (
  storage: string,
  onMessage: (message: TabMessage) => void
) => Promise<Device>

export function closedError(): StoreError {
  return new StoreError('ERR_CLOSED', 'These files were closed or forgotten. Open them again.')
}

/** Gives a code to an error of the device's disk. An error that has a code passes unchanged. */
export function diskError(cause: unknown): StoreError {
  if (isStoreError(cause)) return cause
  const { name, code } = Object(cause) as { name?: unknown; code?: unknown }
  return name === 'QuotaExceededError' || code === 'ENOSPC' || code === 'EDQUOT'
    ? new StoreError('ERR_QUOTA', 'The disk has no room for the file. Free some space.', { cause })
    : new StoreError('ERR_IO', 'A file could not be read or written. See the cause.', { cause })
}
