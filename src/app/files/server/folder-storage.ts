/**
 * Files in a folder of the server. A file gets its name only when it is whole and flushed.
 *
 * A file's path begins with its user, and then its group. Two subfolders hold empty marker files
 * under the same paths: a *tombstone* says that the file was deleted, and an *arrival* that its
 * upload has finished. An arrival tells why a file is missing. A restore from an older backup loses
 * the arrival together with the file, and the device then uploads the file again. If an operator
 * has removed the file by hand, the arrival is still there, and the device does not bring the file
 * back.
 */
import { open, rm, writeFile, type FileHandle } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { makePrivateFolder, syncFolder } from '../../../adapters/filesystem/make-folder.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { chunkBytes } from '../../../files/chunks.ts'
import { isUserSegment, missingError } from '../../../files/reference.ts'
import {
  deleteOldDrafts,
  namesIn,
  unlessMissing,
  atomicWriteIn,
  publishOnce
} from '../../../adapters/filesystem/atomic-files.ts'
import { arrivalsFolder, isSelected, tombstonesFolder, type FileStorage } from './file-storage.ts'
import { checked, folderParts, chunksOf } from './folder-parts.ts'
import { fileAt, filesIn } from './folder-tree.ts'
import { registerOriginal } from './wrapped-storage.ts'

/** A property under this key survives `{ ...storage }`, and several copies of this file share it. */
const folderKey = Symbol.for('dynamesh.storage-folder')

/** The absolute path of a `folderStorage`, also of a wrapped one. */
export const folderOfStorage = (storage: FileStorage): string | undefined =>
  (storage as { [folderKey]?: string })[folderKey]

/**
 * Keeps files in a folder, which is made if it is missing.
 *
 * To let a virus scanner see each file before it is stored, pass `{ ...folder, upload: { write }
 * }` as the `storage`, with a `write` that wraps `folder.upload.write`. It gets the whole file,
 * also a copy and a file that came in parts. If it throws, `onError` is told, and the device tries
 * again later.
 *
 * Back up and restore the subfolder `.arrived` with the files. If files are lost and their markers
 * there are not, delete those markers, and devices send the files again. A backup has the bytes of
 * files that were deleted after it was made. If you can save `.deleted` of a lost storage, put it
 * into the restored one, so that those files stay deleted.
 *
 * @example const storage = folderStorage('uploads')
 */
export function folderStorage(folder: string): FileStorage {
  if (typeof folder !== 'string' || folder === '')
    throw new StoreError('ERR_OPTIONS', 'folderStorage needs the path of a folder.')
  const root = resolve(folder)
  const tombstones = join(root, tombstonesFolder)
  const arrivals = join(root, arrivalsFolder)
  const sizeOf = async (path: string): Promise<number | undefined> =>
    (await fileAt(root, path))?.bytes
  const readRange = async (path: string, start: number, end: number) => {
    const file = await open(join(root, path)).catch(unlessMissing)
    // The file has gone since the caller read its size. No tombstone is looked up here, so `false`
    // gives the error for a missing file, and not the one for a deleted file.
    if (file === undefined) throw missingError(false)
    return streamOf(file, start, end)
  }
  // An app may wrap these calls, for example to scan uploads for viruses. `registerOriginal`
  // remembers the unwrapped calls, so that the files' HTTP handler can notice a wrapper. The
  // handler then avoids the fast paths in `extended`, which would bypass it.
  return registerOriginal({
    ...{ [folderKey]: root },
    has: async path => {
      if ((await sizeOf(path)) === undefined) return false
      // A caller takes `true` to mean that the file is safe. But the process that wrote the file
      // may have died before it flushed the folder's entry for it, so that is flushed now.
      await syncFolder(dirname(join(root, path)))
      return true
    },
    sizes: async user => {
      await deleteOldDrafts(root)
      const sizes = new Map<string, number>()
      for await (const { path, bytes } of filesIn(root, { user })) sizes.set(path, bytes)
      return sizes
    },
    read: async path => {
      const bytes = await sizeOf(path)
      return bytes === undefined ? undefined : readRange(path, 0, bytes)
    },
    upload: {
      // A full disk is a fault of the server: `onError` hears of it, and the device tries again.
      write: (file, body) =>
        atomicWriteIn(root, join(root, file.path), checked(file, body), publishOnce)
    },
    deleteGroup: async group => {
      for (const user of await namesIn(root))
        if (isUserSegment(user))
          await rm(join(root, user, group), { recursive: true, force: true }).catch(unlessMissing)
    },
    extended: {
      ...folderParts(root),
      sizeOf,
      readRange,
      list: selection =>
        filesIn(root, { isWanted: group => isSelected(selection, group), after: selection.after }),
      // This copies the bytes. A hard link would have the modification time of its source, so the
      // sweep for unused files would take it for an old file.
      copy: (from, to) =>
        atomicWriteIn(root, join(root, to), chunksOf(join(root, from)), publishOnce),
      delete: async path => {
        const tombstone = join(tombstones, path)
        const writeTombstone = async (): Promise<void> => {
          await makePrivateFolder(dirname(tombstone))
          await writeFile(tombstone, '', { mode: 0o600 })
          await syncFolder(dirname(tombstone))
        }
        const removeBytes = (): Promise<void> => rm(join(root, path), { force: true })
        await writeTombstone().catch(async (error: unknown) => {
          const { code } = error as NodeJS.ErrnoException
          if (code !== 'ENOSPC' && code !== 'EDQUOT') throw error
          // On a full disk, only the file itself can free the space for its tombstone.
          await removeBytes()
          await writeTombstone()
        })
        await removeBytes()
        await rm(join(arrivals, path), { force: true })
      },
      isDeleted: async path => (await fileAt(tombstones, path)) !== undefined,
      arrivals: {
        has: async path => (await fileAt(arrivals, path)) !== undefined,
        add: async path => {
          await makePrivateFolder(dirname(join(arrivals, path)))
          await writeFile(join(arrivals, path), '', { mode: 0o600 })
        }
      }
    }
  })
}

/**
 * Streams a range of a file, and closes it. It avoids `Readable.toWeb`, which can throw after its
 * reader has cancelled, where nobody can catch it.
 */
function streamOf(file: FileHandle, start: number, end: number): ReadableStream<Uint8Array> {
  let position = start
  const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
    try {
      const buffer = Buffer.allocUnsafe(Math.min(chunkBytes / 4, end - position))
      const { bytesRead } = await file.read(buffer, 0, buffer.length, position)
      if (bytesRead === 0 && position < end) throw new Error('The file has become shorter.')
      position += bytesRead
      controller.enqueue(buffer.subarray(0, bytesRead))
      if (position < end) return
      controller.close()
    } catch (error) {
      controller.error(error)
    }
    await file.close()
  }
  return new ReadableStream({ pull, cancel: () => file.close() }, { highWaterMark: 0 })
}
