/**
 * Copies a file of a group from one relay to another. Relays do not talk to each other, so a
 * member's device *carries* the file: it downloads it from one *album*, which is the group's file
 * store at a relay, and uploads it to the other. The bytes pass through memory, and are not cached.
 */
import { hashOf } from '../../files/chunks.ts'
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import type { Album } from '../../relay-formats/album-port.ts'
import { fileName } from '../../relay-formats/album.ts'
import { keepsNoFiles } from '../../adapters/mailbox/http-album.ts'
import { PacedUpload, type UploadSteps } from './paced-upload.ts'

export class FileCarrier {
  readonly #target: Album
  readonly #upload: PacedUpload
  readonly #steps: UploadSteps

  constructor(target: Album, beforePart: UploadSteps['beforePart']) {
    this.#target = target
    this.#upload = new PacedUpload(target)
    this.#steps = { beforePart, onProgress: () => undefined }
  }

  /**
   * Resolves when the target has the file, or when each source has said that it lacks the file.
   * Before any download, the target is asked for the state of the upload. That tells whether it has
   * the file, and fails if its quota would refuse the file. So Ben downloads nothing that Ada has
   * carried already, or that he could not upload.
   */
  async carry(name: string, sources: readonly Album[], signal: AbortSignal): Promise<void> {
    if ((await this.#target.uploadState(name, signal)).isStored) return
    const failures: unknown[] = []
    for (const source of sources) {
      const blob = await download(source, name, signal).catch((error: unknown) => {
        const isAbsent = isStoreError(error) && error.code === 'ERR_NOT_FOUND'
        if (!isAbsent && !keepsNoFiles(error)) failures.push(error)
      })
      if (blob !== undefined) return this.#upload.send(name, blob, this.#steps, signal)
    }
    if (failures.length > 0) throw failures[0]
  }
}

/** Rejects unless the bytes fit the name. */
export async function download(album: Album, name: string, signal: AbortSignal): Promise<Blob> {
  const parts: Uint8Array<ArrayBuffer>[] = []
  await album.read(name, 0, part => parts.push(part), signal)
  const blob = new Blob(parts)
  if (fileName(await hashOf(blob), blob.size) === name) return blob
  throw new StoreError('ERR_VALUE_MALFORMED', 'A file at the relay does not match its name.')
}
