/**
 * Resumable uploads for the file storage that is a folder on the server's disk. A device sends a
 * file in several requests, each with one *part* of its bytes. The server collects them in a
 * partial file below `.parts`, whose length is the offset at which the device resumes.
 *
 * The partial file is flushed to the disk, and checked against the size and hash that the device
 * has announced, only when it is whole. So a power failure can damage a partial file. The check
 * then fails and the upload must begin again, but a wrong file is never stored.
 */
import { createHash } from 'node:crypto'
import { constants, createReadStream } from 'node:fs'
import { open, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { Writable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import {
  makePrivateFolder,
  syncFile,
  syncFolder
} from '../../../adapters/filesystem/make-folder.ts'
import type { StoreError } from '../../../dynamo/core/errors.ts'
import { HttpError } from '../../http/failures.ts'
import { chunkBytes } from '../../../files/chunks.ts'
import type { AnnouncedFile, Appending, ExtendedStorage } from './file-storage.ts'
import { fileAt, filesIn } from './folder-tree.ts'
import { publishOnce } from '../../../adapters/filesystem/atomic-files.ts'

export function folderParts(
  root: string
): Pick<ExtendedStorage, 'resume' | 'unfinished' | 'abandon'> {
  const parts = join(root, '.parts')
  const abandon = (path: string): Promise<void> => rm(join(parts, path), { force: true })
  const offsetOf = async (path: string): Promise<number> => (await fileAt(parts, path))?.bytes ?? 0

  const append: Appending['append'] = async (file, offset, body, write) => {
    const partialFile = join(parts, file.path)
    await makePrivateFolder(dirname(partialFile))
    // The part is written at its offset, and not appended. So if two processes receive the same
    // part at once, they write the same bytes to the same place.
    const handle = await open(partialFile, constants.O_WRONLY | constants.O_CREAT, 0o600)
    const writing = handle.createWriteStream({ start: offset, highWaterMark: chunkBytes })
    await pipeline(atMost(file.bytes - offset, body), writing)
    const reached = offset + writing.bytesWritten
    if (reached < file.bytes) return reached
    try {
      // The file is whole. If the caller has given a function `write`, that function gets the
      // bytes, and stores them. Otherwise the partial file is checked, and gets its final name.
      await (write === undefined ? publish(file, partialFile) : write(chunksOf(partialFile)))
    } finally {
      await abandon(file.path)
    }
    return reached
  }

  async function publish(file: AnnouncedFile, partialFile: string): Promise<void> {
    const read = checked(file, chunksOf(partialFile))
    // The file is read only so that `checked` can verify it, so the bytes are thrown away.
    const nowhere = new Writable({ write: (_part, _encoding, done) => done() })
    await Promise.all([pipeline(read, nowhere), flush(partialFile)])
    const target = join(root, file.path)
    await makePrivateFolder(dirname(target))
    await publishOnce(partialFile, target)
    await syncFolder(dirname(target))
  }

  return { resume: { offsetOf, append }, unfinished: user => filesIn(parts, { user }), abandon }
}

export async function* chunksOf(path: string): AsyncGenerator<Uint8Array> {
  yield* createReadStream(path, { highWaterMark: chunkBytes })
}

async function flush(path: string): Promise<void> {
  const file = await open(path, 'r+')
  try {
    await syncFile(file)
  } finally {
    await file.close()
  }
}

async function* atMost(bytes: number, body: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let received = 0
  for await (const part of body) {
    received += part.length
    if (received > bytes) throw mismatch()
    yield part
  }
}

/**
 * Passes the body on, and throws unless it has the announced size and hash. That hash is the
 * SHA-256 of the SHA-256 digests of the file's chunks (`chunks.ts`).
 */
export async function* checked(
  { bytes, hash }: AnnouncedFile,
  body: AsyncIterable<Uint8Array>
): AsyncGenerator<Uint8Array> {
  const whole = createHash('sha256')
  let chunk = createHash('sha256')
  let received = 0
  for await (const part of atMost(bytes, body)) {
    for (let rest = part; rest.length > 0;) {
      const taken = rest.subarray(0, chunkBytes - (received % chunkBytes))
      chunk.update(taken)
      received += taken.length
      rest = rest.subarray(taken.length)
      if (received % chunkBytes === 0 || received === bytes) {
        whole.update(chunk.digest())
        chunk = createHash('sha256')
      }
    }
    yield part
  }
  if (received < bytes) throw new HttpError(400, 'ERR_ABORTED', 'The file did not arrive whole.')
  if (whole.digest('hex') !== hash) throw mismatch()
}

function mismatch(): StoreError {
  return new HttpError(422, 'ERR_VALUE_MALFORMED', 'The bytes do not match their size and hash.')
}
