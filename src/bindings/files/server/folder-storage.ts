/** Files in a folder of the server. A file gets its name only when it is whole and flushed. */
import { createHash } from 'node:crypto'
import { link, open, rm, stat, type FileHandle } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { syncFolder } from '../../../adapters/filesystem/make-folder.ts'
import { StoreError } from '../../../core/errors.ts'
import { Refusal } from '../../http/failures.ts'
import { pieceBytes } from '../pieces.ts'
import { nameOf } from '../reference.ts'
import { deleteOldDrafts, namesIn, unlessMissing, writeWhole } from '../whole-file.ts'
import type { Announced, FileStorage } from './file-storage.ts'

/**
 * Keeps files in a folder, which is made if it is missing.
 *
 * @example const storage = folderStorage('uploads')
 */
export function folderStorage(folder: string): FileStorage {
  if (typeof folder !== 'string' || folder === '')
    throw new StoreError('ERR_OPTIONS', 'folderStorage needs the path of a folder.')
  const root = resolve(folder)
  const sizeOf = async (path: string): Promise<number | undefined> =>
    (await stat(join(root, path)).catch(unlessMissing))?.size
  return {
    has: async path => {
      if ((await sizeOf(path)) === undefined) return false
      // The process that wrote the file may have died before it flushed the name.
      await syncFolder(dirname(join(root, path)))
      return true
    },
    sizes: async user => {
      await deleteOldDrafts(root)
      const sizes = new Map<string, number>()
      for (const group of await namesIn(join(root, user)))
        for (const id of nameOf(group) ? await namesIn(join(root, user, group)) : [])
          sizes.set(`${user}/${group}/${id}`, (await sizeOf(join(user, group, id))) ?? 0)
      return sizes
    },
    read: async path => {
      const file = await open(join(root, path)).catch(unlessMissing)
      return file && streamOf(file)
    },
    upload: {
      // A full disk is a fault of the server: `onError` hears of it, and the device tries again.
      write: (file, body) => writeWhole(root, join(root, file.path), checked(file, body), linkOnce)
    },
    deleteGroup: async group => {
      for (const user of await namesIn(root))
        if (nameOf(user)) await rm(join(root, user, group), { recursive: true, force: true })
    }
  }
}

/** `Readable.toWeb` can throw after its reader has cancelled, where nobody can catch it. */
function streamOf(file: FileHandle): ReadableStream<Uint8Array> {
  return new ReadableStream<Uint8Array>(
    {
      pull: async controller => {
        try {
          const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(pieceBytes / 4))
          if (bytesRead > 0) return controller.enqueue(buffer.subarray(0, bytesRead))
          controller.close()
        } catch (error) {
          controller.error(error)
        }
        await file.close()
      },
      cancel: () => file.close()
    },
    { highWaterMark: 0 }
  )
}

/** Unlike `rename`, `link` replaces no file. */
async function linkOnce(draft: string, target: string): Promise<void> {
  await link(draft, target).catch((error: unknown) => {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error
  })
}

/** Passes the body on, and throws unless it has the size and the hash that `pieces.ts` gives. */
async function* checked(
  { bytes, hash }: Announced,
  body: AsyncIterable<Uint8Array>
): AsyncGenerator<Uint8Array> {
  const whole = createHash('sha256')
  let [piece, received] = [createHash('sha256'), 0]
  for await (const part of body) {
    if (received + part.length > bytes) throw mismatch()
    for (let rest = part; rest.length > 0;) {
      const taken = rest.subarray(0, pieceBytes - (received % pieceBytes))
      piece.update(taken)
      received += taken.length
      rest = rest.subarray(taken.length)
      if (received % pieceBytes === 0 || received === bytes) {
        whole.update(piece.digest())
        piece = createHash('sha256')
      }
    }
    yield part
  }
  if (received < bytes) throw new Refusal(400, 'ERR_ABORTED', 'The file did not arrive whole.')
  if (whole.digest('hex') !== hash) throw mismatch()
}

function mismatch(): StoreError {
  return new Refusal(422, 'ERR_VALUE_MALFORMED', 'The bytes do not match their size and hash.')
}
