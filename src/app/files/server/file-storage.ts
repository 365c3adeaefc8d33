/**
 * The port for the server's file storage. A path is `user/group/id`, and is written once.
 *
 * A *group* is the unit of access, such as one board. Its *subgroups* are the groups that
 * a grant for it covers (`isSelected`). In a path, each name is escaped as a *segment*
 * (`files/reference.ts`). The *handler* is the server's HTTP endpoint for files.
 */
import { unfolded } from '../../../files/reference.ts'
import type { SignedPart } from '../handler-remote.ts'

/** What a device says of a file before it sends the bytes. */
export interface AnnouncedFile {
  readonly path: string
  readonly bytes: number
  readonly hash: string
}

/** A file in a storage. */
export interface StoredFile {
  /** `user/group/id`, the same path as in the file's reference. */
  readonly path: string
  /** Its size in the storage, where an encrypted file is a little larger. */
  readonly bytes: number
  /** When it was uploaded or copied, in milliseconds since 1970 by the storage's clock. */
  readonly storedAt: number
}

/** The result of `folderStorage` or `s3Storage`. */
export interface FileStorage {
  /** True if the whole file is there for good. */
  readonly has: (path: string) => Promise<boolean>
  /** The size in bytes of each file of a user, by the file's path. */
  readonly sizes: (user: string) => Promise<Map<string, number>>
  /** The bytes, a URL that has them, or `undefined`. */
  readonly read: (path: string) => Promise<ReadableStream<Uint8Array> | URL | undefined>
  /** A storage either takes the bytes from the handler, or signs a URL that takes them. */
  readonly upload:
    | { readonly write: (file: AnnouncedFile, body: AsyncIterable<Uint8Array>) => Promise<void> }
    | {
        readonly sign: (
          file: AnnouncedFile
        ) => Promise<{ url: string; headers: Record<string, string> }>
      }
  /** Deletes the files of all users in a group, and leaves no tombstones. */
  readonly deleteGroup: (group: string) => Promise<void>
  /** Without these calls, a storage only takes and gives whole files. */
  readonly extended?: ExtendedStorage
}

/** Which files a listing has. Its names are segments of a path. */
export interface Selection {
  readonly group: string
  readonly hasSubgroups: boolean
  /** True if the subgroups of `board:4` include `board:4/a`. */
  readonly isPastSlash?: boolean
  /** Only paths that sort after this one. */
  readonly after: string
}

/** An upload that the handler takes in several requests. */
export interface Appending {
  /** How many bytes have arrived. */
  readonly offsetOf: (path: string) => Promise<number>
  /**
   * Appends `body` to the unfinished upload, and returns the new offset. When the last byte has
   * arrived, the whole file is stored. If `write` is given, it gets the whole file and does the
   * storing.
   */
  readonly append: (
    file: AnnouncedFile,
    offset: number,
    body: AsyncIterable<Uint8Array>,
    write?: (whole: AsyncIterable<Uint8Array>) => Promise<void>
  ) => Promise<number>
}

/** An upload that S3 takes in several requests. */
export interface Multipart {
  /**
   * Returns signed URLs for the next parts that S3 lacks, and as `offset` the number of bytes that
   * it has. If it lacks none, this completes the upload. `'not allowed'` means that the S3 key may
   * not use multipart uploads.
   */
  readonly signParts: (
    file: AnnouncedFile
  ) => Promise<{ readonly parts: readonly SignedPart[]; readonly offset: number } | 'not allowed'>
}

/** What it takes to delete, list and copy files, and to transfer them in parts. */
export interface ExtendedStorage {
  readonly sizeOf: (path: string) => Promise<number | undefined>
  /** The bytes from `start` up to `end`, which the file must have. */
  readonly readRange: (
    path: string,
    start: number,
    end: number
  ) => Promise<ReadableStream<Uint8Array>>
  /** In the order of the paths. */
  readonly list: (selection: Selection) => AsyncIterable<StoredFile>
  readonly copy: (from: string, to: string) => Promise<void>
  /** Leaves a permanent tombstone, and then takes the bytes away. */
  readonly delete: (path: string) => Promise<void>
  readonly isDeleted: (path: string) => Promise<boolean>
  /** Takes away the deleted files of a user that the storage has kept for an undo. */
  readonly eraseDeleted?: (user: string) => Promise<void>
  /**
   * The markers of finished uploads. They tell why a file is missing. A restore from an older
   * backup loses the marker together with the file, and the device then uploads the file again. If
   * an operator has removed the file by hand, the marker is still there, and the device does not
   * bring the file back.
   */
  readonly arrivals?: {
    readonly has: (path: string) => Promise<boolean>
    readonly add: (path: string) => Promise<void>
  }
  readonly resume: Appending | Multipart
  /** The uploads that were begun in parts, of one user or of all. */
  readonly unfinished: (user?: string) => AsyncIterable<StoredFile>
  /** Drops the parts of an upload. */
  readonly abandon: (path: string) => Promise<void>
}

/** The least part that S3 takes. A file of 4 GiB then has fewer than 1,000. */
export const s3PartBytes: number = 5 * 2 ** 20
/** No user's folder has a name with a dot, so these two names cannot clash with one. */
export const tombstonesFolder = '.deleted'
export const arrivalsFolder = '.arrived'

/**
 * True if a listing includes the group with this segment. `board` has the subgroups `board/a` and
 * `board:4`, and `board:4` has `board:4:b`, and not `board:42`. As for grants, a slash behind a
 * colon is part of a name, so `photos:ada` does not have the files of the user `ada/work`.
 */
export function isSelected(selection: Selection, segment: string): boolean {
  const { group, hasSubgroups, isPastSlash = false } = selection
  if (segment === group) return true
  // A long segment is split across folders, and `unfolded` joins it.
  const whole = unfolded(group)
  // `_2f` and `_3a` are the escapes of `/` and `:`.
  const separators = whole.includes('_3a') && !isPastSlash ? ['_3a'] : ['_2f', '_3a']
  const starts = /_(2f|3a)$/.test(whole) ? [whole] : separators.map(each => whole + each)
  return hasSubgroups && starts.some(start => unfolded(segment).startsWith(start))
}
