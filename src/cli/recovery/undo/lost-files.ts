/**
 * Brings back, for `dynamesh undo`, the files that the entries of a backup name, and that the app's
 * folder or bucket no longer has.
 *
 * The path of a deleted file can never be used again: the app's storage has a tombstone for it, and
 * devices remember the delete. So the file's bytes come back under a new path, and the restored
 * entry is changed to name that path. The new path is derived from the old one, so a second undo
 * finds the file that the first has brought back.
 *
 * The planning calls `movesIn` for each entry, which only records what is lost. `bringBack` then
 * writes the files. An app's bucket keeps deleted files in a *trash* for a while, which is the
 * first place to look.
 */
import { hash as hashOf } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { chown, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import process from 'node:process'
import { unlessMissing } from '../../../adapters/filesystem/filesystem-error.ts'
import { referencesIn } from '../../../files/reference.ts'
import { moveUploads, type FilesBucket } from '../../../app/server/files-bucket.ts'
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import { folderStorage, type FileStorage } from '../../../entry/files-server.ts'
import { appNames } from '../../../platforms/nodejs/app-folder/layout.ts'
import type { SavedFile } from '../../../platforms/nodejs/backup/file-chunks.ts'
import { entriesOf } from '../app-backup/unpack.ts'
import type { ErasedUsers } from '../../data/entries/erased-users.ts'
import { reason } from '../../shell/terminal/named-file.ts'
import type { Terminal } from '../../shell/terminal/terminal.ts'

export interface FileLocations {
  /**
   * The app's bucket, if it has one. The files are then stored in the bucket, and only pass through
   * the folder `uploads` on their way there.
   */
  readonly bucket?: FilesBucket | undefined
  /** The folder of the running app. */
  readonly uploads: string | undefined
  /** A copy of that folder from the time of the backup. */
  readonly savedUploads: string | undefined
  /** For the path of each upload, the archive that has it. */
  readonly archived: ReadonlyMap<string, string>
  /** The uploads in the continuous backup. */
  readonly streamed: ReadonlyMap<string, SavedFile>
}

export interface Reference {
  readonly path: string
  readonly hash: string
}

export class LostFiles {
  /** The files that will come back: for each path in the backup, the new path and the hash. */
  readonly coming: Map<string, Reference> = new Map()
  /** The paths that cannot be brought back. */
  readonly missing: Set<string> = new Set()
  /** The paths that went with the erasure of their user. */
  readonly erased: Set<string> = new Set()
  readonly #locations: FileLocations
  readonly #erasedUsers: ErasedUsers
  readonly #storage: FileStorage | undefined
  /** For each file that the bucket has kept, the path under which it was last deleted. */
  readonly #inTrash = new Map<string, string>()

  constructor(locations: FileLocations, erasedUsers: ErasedUsers) {
    this.#erasedUsers = erasedUsers
    this.#locations = locations
    this.#storage = locations.uploads === undefined ? undefined : folderStorage(locations.uploads)
  }

  /** Records the lost files that `value` names. Gives the new path of each file that needs one. */
  async movesIn(value: unknown): Promise<ReadonlyMap<string, string>> {
    const moves = new Map<string, string>()
    for (const file of referencesIn(value)) {
      const path = await this.#pathOf(file)
      if (path !== file.path) moves.set(file.path, path)
    }
    return moves
  }

  /**
   * Stores the files in `coming`: from the bucket's trash, or else from an archive, the continuous
   * backup or the saved folder.
   */
  async bringBack(terminal: Terminal): Promise<void> {
    const { archived, streamed, savedUploads = '', bucket, uploads = '' } = this.#locations
    const toCopy = [...this.coming.keys()].filter(path => !this.#inTrash.has(path))
    const total = this.coming.size
    let done = 0
    const reportProgress = (): void => terminal.redraw(`bringing back: ${++done} of ${total} files`)
    for (const [saved, { path }] of this.coming) {
      const deleted = this.#inTrash.get(saved)
      if (deleted !== undefined) await bucket?.trash.restore(deleted, path).then(reportProgress)
    }
    const write = async (from: string, bytes: number, body: AsyncIterable<Uint8Array>) => {
      await this.#write(from, bytes, body)
      reportProgress()
    }
    // An archive is a stream, so each archive is read once, and its other entries are drained.
    for (const archive of new Set(toCopy.flatMap(path => archived.get(path) ?? [])))
      for await (const { header, body } of entriesOf(archive, terminal)) {
        const path = header.name.slice(appNames.uploads.length + 1)
        if (this.coming.has(path) && archived.get(path) === archive)
          await write(path, header.size, body)
        else await body.pipeTo(new WritableStream())
      }
    // Last come the files of the continuous backup and of the saved folder.
    for (const path of toCopy.filter(candidate => !archived.has(candidate))) {
      const saved = streamed.get(path)
      const file = join(savedUploads, path)
      if (saved !== undefined) await write(path, saved.bytes, saved.read())
      else await write(path, (await stat(file)).size, createReadStream(file))
    }
    // The copies were written to the app's folder. If the app stores its files in a bucket, they
    // are moved on into that bucket.
    if (bucket && toCopy.length > 0) await moveUploads(uploads, bucket, undefined, () => {})
  }

  /**
   * Returns the path under which a file is stored now, or will come back, and records a lost file
   * in `coming`, `missing` or `erased`. A file that cannot return keeps its saved path.
   */
  async #pathOf({ path: saved, hash }: Reference): Promise<string> {
    const { bucket } = this.#locations
    const stored = (bucket ?? this.#storage)?.extended
    let path = saved
    // A file that an earlier undo brought back may have been deleted again. So this follows the
    // chain of new paths, each of which has the hash of the previous path as its file name.
    while ((await stored?.isDeleted(path)) === true) {
      if (await bucket?.trash.has(path)) this.#inTrash.set(saved, path)
      path = `${dirname(path)}/${hashOf('sha256', path).slice(0, 32)}`
    }
    if ((await stored?.sizeOf(path)) !== undefined) return path
    if (await this.#erasedUsers.hadFile(saved)) {
      this.erased.add(saved)
      return saved
    }
    const canReturn =
      this.#inTrash.has(saved) || (this.#storage !== undefined && (await this.#isSaved(saved)))
    if (!canReturn) {
      this.missing.add(saved)
      return saved
    }
    this.coming.set(saved, { path, hash })
    return path
  }

  async #isSaved(path: string): Promise<boolean> {
    const { archived, streamed, savedUploads } = this.#locations
    if (archived.has(path) || streamed.has(path)) return true
    if (savedUploads === undefined) return false
    return (await unlessMissing(stat(join(savedUploads, path))))?.isFile() === true
  }

  async #write(from: string, bytes: number, body: AsyncIterable<Uint8Array>): Promise<void> {
    const file = this.coming.get(from)
    const upload = this.#storage?.upload
    if (file === undefined || upload === undefined || !('write' in upload)) return
    try {
      await upload.write({ ...file, bytes }, body)
      await this.#chownToApp(file.path)
    } catch (cause) {
      // A file that does not match its hash counts as missing. Whoever may write an entry may put
      // any hash there, and must not keep the other files from coming back.
      if (isStoreError(cause) && cause.code === 'ERR_VALUE_MALFORMED') {
        this.coming.delete(from)
        this.missing.add(from)
        return
      }
      const message = `The file ${from} cannot be brought back: ${reason(cause)}. No entry was changed.`
      throw new StoreError('ERR_IO', message, { cause })
    }
  }

  /** After an undo by root, the app must be able to read the file, and to add others beside it. */
  async #chownToApp(path: string): Promise<void> {
    const { uploads = '' } = this.#locations
    if (process.getuid?.() !== 0) return
    let owner = await stat(uploads)
    // If root owns `uploads` too, the owner of the folder above it is taken for the app's user.
    if (owner.uid === 0) owner = await stat(dirname(uploads))
    const foldersAndFile = path.split('/').map((_, at, all) => join(...all.slice(0, at + 1)))
    for (const name of [...foldersAndFile, '.drafts', '.'])
      await chown(join(uploads, name), owner.uid, owner.gid).catch(() => undefined)
  }
}
