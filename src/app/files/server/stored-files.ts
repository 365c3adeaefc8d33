/**
 * What the routes of the files handler, and the app's own server code, do with stored files: look
 * them up, read, list, copy and delete them. A file's path is `user/group/id`, where a *group* is
 * the unit of access, such as one board. A delete leaves a *tombstone*, so that no device uploads
 * the file again.
 *
 * The *storage* is a folder or a bucket. It has a few plain calls, such as `read` and `upload`, and
 * an app may wrap those in functions of its own, for example to scan each file for viruses. The
 * further calls in `storage.extended` would bypass such a wrapper. So this class asks `wraps`
 * (`wrapped-storage.ts`) before it uses them, and calls the wrapper if there is one.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import { OptionReader } from '../../../store/support/option-reader.ts'
import { decrypt, hashOf, randomHex, storedBytes } from '../../../files/chunks.ts'
import {
  checkedPath,
  checkedReference,
  groupOf,
  isPath,
  missingError,
  segmentOf,
  segmentOfUser,
  userOf,
  type FileReference
} from '../../../files/reference.ts'
import type { FileState } from '../../../files/remote.ts'
import { FileMutex } from './file-mutex.ts'
import {
  isSelected,
  type AnnouncedFile,
  type ExtendedStorage,
  type FileStorage,
  type Selection,
  type StoredFile
} from './file-storage.ts'
import { Usage } from './usage.ts'
import { wraps, wrapsUpload } from './wrapped-storage.ts'

/** The options of `deleteGroup`. */
export interface FileGroupOptions {
  /**
   * Includes the groups that a grant for this one covers: for `board:4` that is `board:4:7`, and
   * neither `board:42` nor `board:4/notes`.
   * @default false
   */
  readonly subgroups?: boolean | undefined
  /**
   * With `subgroups`, includes `board:4/notes` too. Use it only if the names in your groups cannot
   * have a slash, since `photos:ada` then includes the files of the user `ada/work`.
   * @default false
   */
  readonly pastSlash?: boolean | undefined
}

/** The options of `list`. */
export interface FileListOptions extends FileGroupOptions {
  /** The `next` of the page before. @default the first page */
  readonly after?: string | undefined
  /** The most files of a page, up to 10,000. @default 1,000 */
  readonly limit?: number | undefined
}

/** A page of a group's files. */
export interface FilePage {
  /** In the order of their paths. */
  readonly files: readonly StoredFile[]
  /** Pass it as `after` for the next page. `undefined` on the last one. */
  readonly next: string | undefined
}

/** What `deleteGroup` has deleted. */
export interface DeletedFiles {
  /** How many files. */
  readonly files: number
  /** Their size in the storage. */
  readonly bytes: number
}

const deletesAtOnce = 8

export class StoredFiles {
  readonly storage: FileStorage
  readonly usage: Usage
  readonly mutex: FileMutex = new FileMutex()

  constructor(storage: FileStorage, userBytesMax: number) {
    this.storage = storage
    this.usage = new Usage(storage, userBytesMax)
  }

  get extended(): ExtendedStorage {
    if (this.storage.extended !== undefined) return this.storage.extended
    throw new StoreError('ERR_USAGE', 'This needs a storage from folderStorage or s3Storage.')
  }

  /**
   * The state of a file, for a device that only looks at it, and is not uploading it. It finds out
   * whether the file exists by asking for its size, unless the storage has no such call or the app
   * has wrapped `has`. The storage's `has` costs more, because it also makes sure that the file is
   * durable. Only an upload needs that, because its device may then drop the only other copy.
   */
  async stateOf(path: string): Promise<FileState> {
    const { storage } = this
    if (storage.extended === undefined || wraps(storage, 'has')) return this.#sureStateOf(path)
    return this.#unlessDeleted(path, (await storage.extended.sizeOf(path)) !== undefined)
  }

  /** The state of a file by the storage's own `has`, which the app may have wrapped. */
  async #sureStateOf(path: string): Promise<FileState> {
    return this.#unlessDeleted(path, await this.storage.has(path))
  }

  /**
   * Completes a file's state by looking for its tombstone. The caller has looked for the bytes
   * first, and that order matters. A delete writes the tombstone before it removes the bytes. So if
   * a delete has taken the bytes, this finds its tombstone, and does not report the file as
   * missing.
   */
  async #unlessDeleted(path: string, isStored: boolean): Promise<FileState> {
    if ((await this.storage.extended?.isDeleted(path)) !== true) return { isStored }
    // A deleted file has bytes if an upload was under way during the delete, or if a backup has
    // brought them back.
    if (isStored) await this.#remove(path)
    // A deleted file is also reported as stored, so that a device which ignores `isDeleted` does
    // not send it again either.
    return { isStored: true, isDeleted: true }
  }

  /**
   * The state of a file, for the device that uploads it. That device sends the file again if a
   * restore has lost it. But it must not bring back a file that the app has taken out of the folder
   * or the bucket by hand. So each finished upload leaves a marker in `arrivals`, which counts as
   * stored. A restore rolls the marker back with its file, while a removal by hand leaves it.
   */
  async stateOfUpload(path: string): Promise<FileState> {
    const { arrivals } = this.storage.extended ?? {}
    const [state, hasArrived] = await Promise.all([this.#sureStateOf(path), arrivals?.has(path)])
    // A full disk takes no marker, and the file is stored all the same. The next request tries
    // again.
    if (state.isStored && !state.isDeleted && !hasArrived) await arrivals?.add(path).catch(() => {})
    return hasArrived === true ? { ...state, isStored: true } : state
  }

  /** The bytes, or their URL, by the `read` of the storage. Throws `ERR_NOT_FOUND`. */
  async read(path: string): Promise<ReadableStream<Uint8Array> | URL> {
    // The argument of `missingError` says whether the file was deleted, or is not uploaded yet.
    if ((await this.storage.extended?.isDeleted(path)) === true) throw missingError(true)
    const found = await this.storage.read(path)
    if (found === undefined) throw missingError(false)
    return found
  }

  async get(given: unknown): Promise<Blob> {
    const file = checkedReference(given)
    // An app may look at the reference's `size` to decide whether the file fits into memory. But a
    // user has written that reference, and may have lied. So the real size is compared before any
    // read.
    const bytes = await this.sizeOf(file.path)
    if (bytes !== storedBytes(file)) throw mismatchError()
    await this.mustBeReadable(file.path)
    const body = bytes === 0 ? null : await this.extended.readRange(file.path, 0, bytes)
    const stored = await new Response(body).blob()
    if ((await hashOf(stored)) !== file.hash) throw mismatchError()
    const plain = file.key === undefined ? stored : await decrypt(stored, file.key)
    return new Blob([plain], { type: file.type })
  }

  /**
   * Throws if the app's wrapper of `read` withholds the file. It is called before the bytes are
   * read or copied by a call of `extended`, which bypasses that wrapper.
   */
  async mustBeReadable(path: string): Promise<void> {
    const found = wraps(this.storage, 'read') ? await this.read(path) : undefined
    if (!(found instanceof URL)) await found?.cancel()
  }

  async copyBytes(from: string, file: AnnouncedFile): Promise<void> {
    const { storage, extended } = this
    const { upload } = storage
    await this.mustBeReadable(from)
    if (!wrapsUpload(storage)) return extended.copy(from, file.path)
    // A wrapper of `sign` sees no bytes, but it may refuse the file.
    if ('sign' in upload) return upload.sign(file).then(() => extended.copy(from, file.path))
    const found = await this.read(from)
    const body = found instanceof URL ? await extended.readRange(from, 0, file.bytes) : found
    await upload.write(file, body).finally(() => void body.cancel().catch(() => {}))
  }

  /** Throws `ERR_NOT_FOUND`. */
  async sizeOf(path: string): Promise<number> {
    const { sizeOf, isDeleted } = this.extended
    const [bytes, isGone] = await Promise.all([sizeOf(path), isDeleted(path)])
    if (isGone || bytes === undefined) throw missingError(isGone)
    return bytes
  }

  async delete(file: unknown): Promise<void> {
    const path = checkedPath(file)
    await this.mutex.run(path, async () => {
      await this.#remove(path)
      await this.extended.abandon(path)
    })
  }

  async copy(given: unknown, group: unknown): Promise<FileReference> {
    const file = checkedReference(given)
    const path = `${userOf(file.path)}/${segmentOf(group, 'group')}/${randomHex(16)}`
    const bytes = await this.sizeOf(file.path)
    await this.copyBytes(file.path, { path, bytes, hash: file.hash })
    this.usage.stored(path, bytes)
    return { ...file, path }
  }

  async list(group: unknown, options: unknown): Promise<FilePage> {
    const reader = new OptionReader('list options', options, [
      'subgroups',
      'pastSlash',
      'after',
      'limit'
    ])
    const limit = reader.integer('limit', 1000, 1, 10_000)
    const after = reader.text('after', '', 4096)
    if (after !== '' && !isPath(after))
      reader.problem('ERR_OPTIONS', 'after must be the next of a page')
    const files: StoredFile[] = []
    for await (const file of this.extended.list(selectionOf(group, reader, after))) {
      if (files.length === limit) return { files, next: files.at(-1)?.path }
      files.push(file)
    }
    return { files, next: undefined }
  }

  /** The files of a user, with those that are half uploaded. */
  async pathsOf(user: string): Promise<readonly string[]> {
    const segment = segmentOfUser(user)
    const paths = new Set<string>()
    for await (const { path } of this.storage.extended?.unfinished(segment) ?? []) paths.add(path)
    for (const path of (await this.storage.sizes(segment)).keys()) paths.add(path)
    return [...paths]
  }

  async eraseDeleted(user: string): Promise<void> {
    await this.usage.trash?.empty(segmentOfUser(user))
    await this.storage.extended?.eraseDeleted?.(segmentOfUser(user))
  }

  async deleteGroup(group: unknown, options: unknown): Promise<DeletedFiles> {
    const reader = new OptionReader('deleteGroup options', options, ['subgroups', 'pastSlash'])
    // `board:${id}` with an empty id must not delete the files of all boards.
    if (reader.get('subgroups') === true && /[:/]$/.test(String(group)))
      reader.problem('ERR_OPTIONS', 'with subgroups, the group must not end in a colon or a slash')
    const selection = selectionOf(group, reader, '')
    const deleted = { files: 0, bytes: 0 }
    // A storage without `extended` cannot list its files, so the result counts none.
    if (this.storage.extended === undefined && !selection.hasSubgroups) {
      await this.storage.deleteGroup(selection.group).finally(() => this.usage.reset())
      return deleted
    }
    for await (const upload of this.extended.unfinished())
      if (isSelected(selection, groupOf(upload.path))) await this.delete(upload)
    // `deletesAtOnce` copies of `work` take files from this one iterator. A failure in one of them
    // closes the iterator, which stops the others too.
    const files = wraps(this.storage, 'deleteGroup')
      ? this.#deletedByWrapper(selection)
      : this.extended.list(selection)
    const work = async (): Promise<void> => {
      for await (const { path, bytes } of files) {
        await this.#remove(path)
        deleted.files += 1
        deleted.bytes += bytes
      }
    }
    for (const worker of await Promise.allSettled(Array.from({ length: deletesAtOnce }, work)))
      if (worker.status === 'rejected') throw worker.reason
    return deleted
  }

  /**
   * Calls the app's wrapper of `deleteGroup`, which may archive the files or keep some. Then yields
   * the files that it has deleted, so that they get tombstones.
   */
  async *#deletedByWrapper(selection: Selection): AsyncGenerator<StoredFile> {
    const files: StoredFile[] = []
    for await (const file of this.extended.list(selection)) files.push(file)
    for (const group of new Set([selection.group, ...files.map(({ path }) => groupOf(path))]))
      await this.storage.deleteGroup(group)
    for (const file of files) if (!(await this.storage.has(file.path))) yield file
  }

  async #remove(path: string): Promise<void> {
    await this.extended.delete(path)
    this.usage.deleted(path)
  }
}

function mismatchError(): StoreError {
  return new StoreError(
    'ERR_VALUE_MALFORMED',
    'The stored file does not match its reference. If nobody has changed the reference, restore the file from a backup.'
  )
}

function selectionOf(group: unknown, reader: OptionReader, after: string): Selection {
  const hasSubgroups = reader.boolean('subgroups', false)
  const isPastSlash = reader.boolean('pastSlash', false)
  reader.finish()
  return { group: segmentOf(group, 'group'), hasSubgroups, isPastSlash, after }
}
