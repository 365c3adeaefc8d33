/** Writes a command's output file atomically and durably. Only the file's owner may read it. */
import { atomicWrite } from '../../../adapters/filesystem/atomic-write.ts'
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import { reason } from './named-file.ts'

export type Write = (chunk: Uint8Array) => Promise<void>
/** Passes all bytes of the file to `write`. */
export type Copy<Summary> = (write: Write) => Promise<Summary>

export async function save<Summary>(file: string, copy: Copy<Summary>): Promise<Summary> {
  const fail = (error: unknown): never => failed(file, error)
  const summary = Promise.withResolvers<Summary>()
  await atomicWrite(file, async draft => {
    summary.resolve(await copy(chunk => draft.appendFile(chunk).catch(fail)))
  }).catch(fail)
  return summary.promise
}

function failed(file: string, error: unknown): never {
  throw isStoreError(error)
    ? error
    : new StoreError('ERR_IO', `${file} cannot be written: ${reason(error)}.`, { cause: error })
}
