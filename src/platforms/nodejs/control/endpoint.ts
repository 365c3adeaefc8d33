/**
 * Finds the *control socket* of a data folder, by which commands reach its running peer.
 *
 * The socket lies in the folder itself, and only the system user who owns the socket can open it.
 * So whoever may read the data may use the peer, and nobody else. Windows has a named pipe instead.
 *
 * The folder's path may be too long for a socket, or its file system may not support sockets, like
 * a Windows drive in WSL. The socket then lies in the system's temporary folder, and the file
 * `control.path` in the data folder has its path.
 */
import { createHash } from 'node:crypto'
import { chmod, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, dirname, join, resolve } from 'node:path'
import process from 'node:process'

/** Longest path of a socket in bytes that all systems take (macOS: 104 with the ending zero). */
export const socketPathBytesMax = 100

const SOCKET = 'control.sock'
const POINTER = 'control.path'

/** A place to listen at, and how to clean up afterwards. */
export interface ControlEndpoint {
  readonly path: string
  release(): Promise<void>
}

/**
 * Prepares the endpoint of `folder`. The caller must have locked the folder, because any socket
 * that is there is taken for a dead process's, and removed. `takesSockets` is false if listening in
 * the folder has failed, so that the socket must lie elsewhere.
 */
export async function claimEndpoint(folder: string, takesSockets = true): Promise<ControlEndpoint> {
  if (process.platform === 'win32') return { path: pipeName(folder), release: async () => {} }
  const pointer = join(folder, POINTER)
  await removeStale(folder)
  const direct = join(folder, SOCKET)
  if (takesSockets && Buffer.byteLength(direct) <= socketPathBytesMax)
    return { path: direct, release: () => rm(direct, { force: true }) }
  const temporary = await mkdtemp(join(tmpdir(), 'dynamesh-'))
  await chmod(temporary, 0o700)
  const path = join(temporary, SOCKET)
  await writeFile(pointer, path, { mode: 0o600 })
  return {
    path,
    release: async () => {
      await rm(pointer, { force: true })
      await rm(temporary, { force: true, recursive: true })
    }
  }
}

/** Where to reach the peer of `folder`. */
export async function findEndpoint(folder: string): Promise<string> {
  if (process.platform === 'win32') return pipeName(folder)
  return (await readPointer(folder)) ?? join(folder, SOCKET)
}

async function removeStale(folder: string): Promise<void> {
  const previous = await readPointer(folder)
  if (previous !== undefined && isTemporaryFolder(dirname(previous)))
    await rm(dirname(previous), { force: true, recursive: true })
  await rm(join(folder, POINTER), { force: true })
  await rm(join(folder, SOCKET), { force: true })
}

/**
 * True for a folder that {@link claimEndpoint} may have made. `removeStale` deletes the folder that
 * the pointer file names, so a damaged or forged pointer must not lead it to any other.
 */
function isTemporaryFolder(folder: string): boolean {
  return (
    dirname(resolve(folder)) === resolve(tmpdir()) &&
    basename(resolve(folder)).startsWith('dynamesh-')
  )
}

async function readPointer(folder: string): Promise<string | undefined> {
  try {
    return await readFile(join(folder, POINTER), 'utf8')
  } catch {
    return undefined
  }
}

function pipeName(folder: string): string {
  return `\\\\.\\pipe\\dynamesh-${createHash('sha256').update(folder.toLowerCase()).digest('hex').slice(0, 32)}`
}
