/**
 * Creates folders, and flushes folders and files, so that they survive a power failure. Flushing a
 * file is not enough for that: its name is an entry of its folder, which must be flushed too.
 *
 * Nothing here guards against another process that removes a folder at the same time.
 */
import { fsync } from 'node:fs'
import { mkdir, open, stat, type FileHandle } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import { promisify } from 'node:util'

/**
 * Creates a folder and its missing parents. It creates them one by one, because the recursive
 * `mkdir` of Node.js loops for ever where folders cannot be created, such as below `/proc`. Each
 * new folder is made durable before the next. A power failure could otherwise lose it, with all
 * acknowledged writes below it.
 *
 * @throws the error of the file system, with its code
 */
export async function makeFolder(folder: string, mode = 0o777): Promise<void> {
  const path = resolve(folder)
  try {
    await makeOne(path, mode)
  } catch (error) {
    if (codeOf(error) !== 'ENOENT' || dirname(path) === path) throw error
    await makeFolder(dirname(path), mode)
    await makeOne(path, mode)
  }
}

/**
 * Creates a folder that only its owner may open. Even the names in it can tell who the app's users
 * are.
 */
export const makePrivateFolder = (folder: string): Promise<void> => makeFolder(folder, 0o700)

async function makeOne(path: string, mode: number): Promise<void> {
  try {
    await mkdir(path, mode)
  } catch (error) {
    if (codeOf(error) !== 'EEXIST' || !(await stat(path)).isDirectory()) throw error
    return
  }
  await syncFolder(dirname(path))
}

/**
 * Flushes a folder, so that the new names in it are durable. It does nothing on Windows, which has
 * no such call. It also does nothing if this process may not read the folder, because a flush needs
 * to open it for reading.
 */
export async function syncFolder(path: string): Promise<void> {
  if (process.platform === 'win32') return
  const folder = await open(path, 'r').catch((error: unknown) => {
    if (codeOf(error) === 'EACCES') return undefined
    throw error
  })
  try {
    if (folder !== undefined) await syncFile(folder)
  } finally {
    await folder?.close()
  }
}

/**
 * Makes what was written durable. It calls `fsync` on the file descriptor, because
 * `FileHandle.sync` throws under Yarn's Plug'n'Play.
 */
export function syncFile({ fd }: FileHandle): Promise<void> {
  return promisify(fsync)(fd)
}

function codeOf(error: unknown): unknown {
  return error instanceof Error && 'code' in error ? error.code : undefined
}
