/**
 * The port for the *remote*, which is the place to which a device sends its files. It is
 * implemented for an app's file server, the *handler* (`app/files/handler-remote.ts`), and for a
 * group's relays (`groups/files/album-remote.ts`). A *row* is the device's metadata of one file.
 * The signal `ended` cancels a call.
 */
import { assert } from '../dynamo/core/errors.ts'
import type { Row } from './device.ts'
import type { FileReference } from './reference.ts'

export interface Remote {
  /** Uploads the bytes that the remote lacks. Resolves when the remote has stored the whole file. */
  upload(row: Row, blob: Blob, hooks: UploadHooks, ended: AbortSignal): Promise<UploadResult>
  /** Passes the file's bytes from `offset` on to `onPart`. The caller checks their hash. */
  download(range: FileRange, ended: AbortSignal, onPart: OnPart): Promise<void>
  /** A group's relays have no catalog, because nobody copies or deletes a group's file. */
  readonly catalog?: Catalog
}

export interface UploadHooks {
  /** Is awaited before the first byte is sent. `offset` counts the bytes that the remote has. */
  readonly beforeSending: (offset: number) => Promise<void>
  readonly onProgress: (sentBytes: number) => void
}

export interface UploadResult extends FileState {
  /** Is set if the remote had the whole file before this attempt. */
  readonly wasStored?: true
}

export interface FileRange {
  readonly path: string
  /** The size of the whole file. */
  readonly bytes: number
  readonly offset: number
}

export type OnPart = (part: Uint8Array<ArrayBuffer>) => Promise<void>

/**
 * The calls of a remote that keeps metadata for each path: who may read the file, and whether it
 * was deleted. With a catalog, a device also copies, deletes and revalidates its files.
 */
export interface Catalog {
  /**
   * Asks whether the remote has a file that this device's user has added. Rejects if the remote
   * would refuse an upload of that file.
   */
  stateOfOwn(row: Row, ended: AbortSignal): Promise<FileState>
  /** Asks whether the remote has a file of any user. */
  state(path: string, ended: AbortSignal): Promise<FileState>
  /** Like `state`, and also tells whether the device's user may still read the file. */
  stateForUser(path: string, ended: AbortSignal): Promise<FileState>
  /**
   * Copies `row.from` to `row.path`. A handler that does not support copying answers with
   * `isStored: false`.
   */
  copy(row: Row, ended: AbortSignal): Promise<FileState>
  delete(path: string, ended: AbortSignal): Promise<FileState>
  /** True if this device's user has added the file. */
  isOwn(path: string): boolean
  /** Tells that an entry of `list` has had this own file, and has it no more (`unseen-drops.ts`). */
  reportDrop(path: string, list: string, ended: AbortSignal): Promise<void>
  /** Frees the reserved space of an unfinished upload at once. The remote does so later anyway. */
  abandon(path: string, ended: AbortSignal): void
  /** The URL from which a browser can load the file by itself. */
  publicUrl(file: FileReference): string
}

/**
 * What the remote has of a file. For a deleted file it stores a tombstone, and then both `isStored`
 * and `isDeleted` are true.
 */
export interface FileState {
  readonly isStored: boolean
  readonly isDeleted?: boolean
  /** The device's user may not read the file. `isStored` is then true only for her own files. */
  readonly isForbidden?: boolean
  /** Answers a delete that the server has noted, and carries out if the file stays unused. */
  readonly isInTrash?: true
}

/**
 * Returns the catalog, which must exist. Only the calls `copy`, `delete` and `url` of an app's
 * files use this. A group's files, which have no catalog, offer none of these calls.
 */
export function catalogOf({ catalog }: Remote): Catalog {
  assert(catalog !== undefined, 'only files with a catalog are copied, deleted or linked to')
  return catalog
}
