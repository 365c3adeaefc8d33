/** The public types of `dynamesh/files`. */
import type { StoreError } from '../dynamo/core/errors.ts'
import type { Problem } from '../store/api/parts.ts'
import type { Peer } from '../store/api/peer.ts'
import type { Live } from '../store/support/live.ts'
import type { FileReference } from './reference.ts'

/** The options of `openFiles`. */
export interface FilesOptions {
  /** Names the database in a browser, and a folder under Node.js. Give each user their own. */
  readonly storage: string
  /** Where `filesHandler` is mounted, such as `'/files'`. */
  readonly url: string
  /** The user, as the handler's `login` names them, in up to 512 bytes. */
  readonly user: string
  /**
   * Makes the files a part of this peer: its actions wait for them, and its sign-out counts and
   * deletes them. An upload waits up to 30 seconds for the peer's unsent writes.
   *
   * A page that has called `createPeer` must give this option, or gets `ERR_OPTIONS`. So does a
   * later `createPeer`, while files are open without it. With `null`, the files outlast the peer's
   * sign-out, until you call `files.forget()`.
   * @default none
   */
  readonly peer?: Peer | Pick<Peer, 'sync'> | null | undefined
  /** Gives headers for each request to the handler, such as a token. @default only cookies */
  readonly headers?: (() => Record<string, string> | Promise<Record<string, string>>) | undefined
  /** The largest file that `add` takes and `get` downloads. @default 1 GiB */
  readonly fileBytesMax?: number | undefined
  /** Bounds the cached files. Unsent and kept files do not count. @default 256 MiB */
  readonly cacheBytesMax?: number | undefined
}

/** An upload, a copy or a delete that the storage has not had yet. */
export interface UnsentFile {
  /** Which call has made it: `add`, `copy` or `delete`. */
  readonly kind: 'upload' | 'copy' | 'delete'
  /** As in its reference. */
  readonly path: string
  /** The size of the file, and 0 for a delete. */
  readonly bytes: number
  /** How far the upload that is under way has come. */
  readonly sentBytes: number
  /**
   * Why the server has refused it. The file then waits for `retry` or `discard`. One that lacked only
   * a grant is sent by itself after the next login.
   */
  readonly refusal: StoreError | undefined
}

/** A refused upload, copy or delete. */
export interface FileProblem extends Problem {
  readonly kind: 'file'
  /** The path of its reference, its size, and what was refused. */
  readonly file: Pick<UnsentFile, 'path' | 'bytes' | 'kind'>
}

/** What a device has still to send. */
export interface Uploads {
  /** The oldest first. */
  readonly unsent: readonly UnsentFile[]
  /** Why the last attempt failed, such as `ERR_NETWORK`. Another attempt follows by itself. */
  readonly error: StoreError | undefined
}

/** A file for a page to show. */
export interface FileView {
  /**
   * `'not uploaded yet'` and `'waiting for the network'` are temporary. Any state can become
   * `'deleted'`.
   */
  readonly state:
    | 'loading'
    | 'ready'
    | 'not uploaded yet'
    | 'waiting for the network'
    | 'deleted'
    | 'failed'
  /** The file, when it is ready. */
  readonly blob?: Blob
  /** Why it is not ready. */
  readonly error?: StoreError
}

/** The files of one user on one device. All tabs that open the same `storage` share them. */
export interface Files {
  /**
   * Resolves when the file is on this device's disk, also offline. The upload follows. Throws
   * `ERR_QUOTA` if the disk is full, and `ERR_VALUE_TOO_LARGE`. It copies the file, so the user may
   * change or delete the original.
   *
   * Give the `list` of the entry as `group`. Whoever may add an entry there may add a file. If only
   * actions write your entries, users may add none there. Then give the list of another collection,
   * in which the user's role has the access `'own'`, and send the reference in the action. Every
   * member whose role may read that collection can open those files.
   *
   * The file is encrypted if `group` is the list of an encrypted collection of the `peer`, or of its
   * model. The option `encrypt` overrides that. The cipher is AES-256-GCM with a random key, which
   * is part of the reference. The server then sees only the user, the group and the size, unless
   * you put the reference into an entry that is not encrypted.
   *
   * A JPEG, HEIC, AVIF, PNG, WebP, MP4 or MOV loses its GPS position, and so does the clip of a
   * motion photo. Its picture, its orientation and its other metadata stay. `keepLocation: true`
   * stores the bytes exactly.
   *
   * @example const photo = await files.add('board:42', new Blob(['…']), { encrypt: true })
   */
  add(
    group: string,
    blob: Blob,
    options?: { readonly encrypt?: boolean; readonly keepLocation?: boolean }
  ): Promise<FileReference>
  /**
   * The bytes, from this device or else from the storage. Throws `ERR_NOT_FOUND` if they are not
   * uploaded yet or, with `details.isDeleted`, are deleted. Also throws `ERR_NETWORK`,
   * `ERR_FORBIDDEN`, and `ERR_VALUE_MALFORMED` for wrong bytes.
   *
   * When a user may no longer read a group, her device drops its files, also the kept ones. Files
   * that she has not uploaded yet stay.
   *
   * @example const blob = await files.get(photo)
   */
  get(file: FileReference, options?: { readonly signal?: AbortSignal }): Promise<Blob>
  /**
   * Like `get`, as a live value that tries again until the file is there.
   *
   * @example files.live(photo).subscribe(({ state, blob }) => render(blob ?? state))
   */
  live(file: FileReference): Live<FileView>
  /**
   * Gets the file, and keeps it on this device until `release`. Like `live`, it waits for the
   * upload and for the network. `signal` ends that with `ERR_ABORTED`, and `close` with
   * `ERR_CLOSED`. Throws `ERR_NOT_FOUND` for a deleted file.
   *
   * @example await files.keep(photo)
   */
  keep(file: FileReference, options?: { readonly signal?: AbortSignal }): Promise<void>
  /**
   * Lets the cache drop a kept file again.
   *
   * @example await files.release(photo)
   */
  release(file: { readonly path: string }): Promise<void>
  /**
   * Copies a file to a group, and resolves to the reference of the copy, also offline. The storage
   * makes the copy later, without the bytes passing through this device. The copy is a file of its
   * own, and counts as the copying user's. It is encrypted only if its source is.
   *
   * When you move an entry to another team, copy its photo, and put the new reference into the
   * entry with the move's option `change`. Do not delete the old photo then, because a concurrent
   * edit can keep the entry in its old list. Under `startServer` with a `model`, the server deletes
   * it once no entry refers to it.
   *
   * @example const moved = await files.copy(photo, 'board:43')
   */
  copy(file: FileReference, group: string): Promise<FileReference>
  /**
   * Deletes a file for everybody. Resolves when that is on this device's disk, also offline. The
   * delete is sent later. If this device has called `copy` for the file, that copy is sent first.
   *
   * Under `startServer` with a `model`, a file of a collection's list first goes into a trash. Its
   * space is free at once, but it can still be read. After 30 days it is deleted, unless an entry or
   * a conflict of its team or user refers to it then. Encrypted entries do not count. Any other
   * delete is final at once, as is that of a file in `publicGroups`, and `mesh.files.delete`.
   *
   * With a model you seldom need this call, because a file goes into the trash by itself when its
   * entry is deleted or gets another file.
   *
   * Other devices drop their copies when they next read a deleted file online, so do not take files
   * out of the server's folder by hand. The user's role and the option `mayDelete` decide which
   * files she may delete. She may delete 10,000 files an hour, and further deletes wait.
   *
   * @example await files.delete(photo)
   */
  delete(file: { readonly path: string }): Promise<void>
  /**
   * The URL of a file for `<img>`, `<video>` or a link. It works once the file is uploaded, and not
   * offline. Throws `ERR_USAGE` for an encrypted file. It answers ranges, so a video can seek. It
   * answers 404 until the file is uploaded, and 410 once the file is deleted.
   *
   * Unless the file is in one of the `publicGroups`, only users who may read its group get it. An
   * `<img>` sends no header of yours, so your `login` must work with a cookie. No browser caches
   * such a file, so that Back shows nothing after a sign-out.
   *
   * @example const source = files.url(photo)
   */
  url(file: FileReference): string
  /**
   * The unsent files of all tabs, with their progress and refusals. An upload that breaks off goes
   * on where it stopped, also after a reload or in another tab. A refused file is also among the
   * session's problems.
   *
   * In an app with a server, `error` says when the server is away or full, or the login has ended,
   * and the files are sent later. A file that the user may not add is refused, and sent when she
   * may. A file that is too large for the server, or meets a proxy that takes no body of 256 KiB,
   * waits for a retry. A file beyond the user's or the team's space is refused with `ERR_QUOTA`,
   * and is also tried again when this device deletes a file.
   *
   * @example files.uploads().subscribe(({ unsent }) => render(unsent.length))
   */
  uploads(): Live<Uploads>
  /**
   * Sends a refused upload, copy or delete again.
   *
   * @example await files.retry(photo)
   */
  retry(file: { readonly path: string }): Promise<void>
  /**
   * Deletes a file from this device alone. An unsent one is lost. It also gives up an unsent copy,
   * with the delete of its source that waits for it, and a refused delete. An upload that is under
   * way ends.
   *
   * @example await files.discard(photo)
   */
  discard(file: { readonly path: string }): Promise<void>
  /**
   * Deletes all files from this device, and closes them in all tabs. Unless `force` is set, it
   * throws `ERR_UNSENT_WRITES` while some are unsent, or while the `peer` has other unsent work.
   * `peer.forget()` includes this call.
   *
   * @example await files.forget()
   */
  forget(options?: { readonly force?: boolean }): Promise<void>
  /**
   * Stops sending. Unsent files stay for another tab, or for the next start.
   *
   * @example await files.close()
   */
  close(): Promise<void>
}
