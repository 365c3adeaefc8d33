/** Writes a file that only its owner may read. It gets its name when it is whole and on the disk. */
import { randomUUID } from 'node:crypto'
import { open, rename, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import { syncFile, syncFolder } from '../../../adapters/filesystem/make-folder.ts'
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import { reason } from './named-file.ts'

export type Write = (chunk: Uint8Array) => Promise<void>
/** Passes all bytes of the file to `write`. */
export type Copy<Summary> = (write: Write) => Promise<Summary>

export async function save<Summary>(file: string, copy: Copy<Summary>): Promise<Summary> {
  const partial = `${file}.${randomUUID()}.partial`
  try {
    await using handle = await open(partial, 'wx', 0o600)
    const summary = await copy(chunk =>
      handle.appendFile(chunk).catch((error: unknown) => failed(file, error))
    )
    await syncFile(handle)
    await handle.close()
    await rename(partial, file)
    // Without this, a power cut could bring back the file that was replaced, or none.
    await syncFolder(dirname(file))
    return summary
  } catch (error) {
    await rm(partial).catch(() => undefined)
    return failed(file, error)
  }
}

function failed(file: string, error: unknown): never {
  throw isStoreError(error)
    ? error
    : new StoreError('ERR_IO', `${file} cannot be written: ${reason(error)}.`, { cause: error })
}
