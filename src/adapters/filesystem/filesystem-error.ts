/**
 * Turns file system and LevelDB failures into typed errors that say what to do.
 *
 * LevelDB reports only text that ends in the operating system's message. It is mapped back to the
 * errno name that an operator looks for.
 */
import { StoreError, type WriteOutcome } from '../../dynamo/core/errors.ts'
import { lockedError } from '../rows/lifecycle.ts'

/** The operating system's messages for disk errors, on Linux, macOS and Windows. */
const ERRNO_BY_TEXT: readonly (readonly [text: string, errno: string])[] = [
  ['no space left on device', 'ENOSPC'],
  ['there is not enough space on the disk', 'ENOSPC'],
  ['disk quota exceeded', 'EDQUOT'],
  ['file too large', 'EFBIG'],
  ['permission denied', 'EACCES'],
  ['access is denied', 'EACCES'],
  ['operation not permitted', 'EPERM'],
  ['read-only file system', 'EROFS'],
  ['input/output error', 'EIO'],
  ['too many open files', 'EMFILE'],
  ['no such file or directory', 'ENOENT'],
  ['not a directory', 'ENOTDIR'],
  ['being used by another process', 'EBUSY']
]

/** The errno names that mean that no space is left. */
const FULL: ReadonlySet<string> = new Set(['ENOSPC', 'EDQUOT', 'EFBIG'])

/** Actions that begin by taking the folder's lock. */
const OPENING: ReadonlySet<string> = new Set(['open', 'repair'])

/**
 * The typed error for `error`, met while doing `action` on the storage in `folder`. `outcome` says
 * whether a failed write may have been stored all the same.
 */
export function filesystemError(
  error: unknown,
  action: string,
  folder: string,
  outcome: WriteOutcome = 'none'
): StoreError {
  if (error instanceof StoreError) return error
  const root = rootCause(error)
  const code = codeOf(root)
  if (code === 'LEVEL_LOCKED')
    return lockedError(folder, 'this or another process has it open', error)
  if (code === 'LEVEL_CORRUPTION') return damaged(action, folder, error)
  const errno = errnoOf(root)
  // On Windows, the files of a database that another process has open cannot be read or linked. So
  // the opening fails with `EBUSY` before it gets as far as LevelDB's lock.
  if (errno === 'EBUSY' && OPENING.has(action))
    return lockedError(folder, 'another process has its files open', error)
  const details = { folder, action, errno, engineCode: code }
  if (errno !== undefined && FULL.has(errno)) {
    const message = `There is no room left for the storage ${folder} (${errno} on ${action}). Free some space on its disk; nothing acknowledged is lost.`
    return new StoreError('ERR_QUOTA', message, { details, cause: error, outcome })
  }
  const message = `The storage ${folder} failed on ${action} (${errno ?? textOf(root)}). Check the disk and the folder's permissions.`
  return new StoreError('ERR_IO', message, { details, cause: error, outcome })
}

function damaged(action: string, folder: string, cause: unknown): StoreError {
  const message = `The storage ${folder} is damaged (found on ${action}). Run "npx dynamesh salvage --data ${folder}": it tells what can be saved before it does anything.`
  return new StoreError('ERR_RECORD_CORRUPT', message, {
    details: { folder, action },
    cause,
    outcome: 'indeterminate'
  })
}

/** The result of `action`, or `undefined` if the file or folder does not exist. */
export async function unlessMissing<Value>(action: Promise<Value>): Promise<Value | undefined> {
  try {
    return await action
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return undefined
    throw error
  }
}

/** LevelDB's library wraps the original error in `cause`, so this follows that chain. */
function rootCause(error: unknown): unknown {
  let root = error
  for (let depth = 0; depth < 8 && root instanceof Error && root.cause !== undefined; depth++)
    root = root.cause
  return root
}

function errnoOf(error: unknown): string | undefined {
  const code = codeOf(error)
  // An errno name such as ENOSPC. The codes of Node.js and LevelDB have an underscore.
  if (code !== undefined && /^E[A-Z0-9]+$/.test(code)) return code
  const text = textOf(error).toLowerCase()
  return ERRNO_BY_TEXT.find(([words]) => text.includes(words))?.[1]
}

function codeOf(error: unknown): string | undefined {
  return error instanceof Error && 'code' in error && typeof error.code === 'string'
    ? error.code
    : undefined
}

function textOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}
