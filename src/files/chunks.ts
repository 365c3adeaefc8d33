/**
 * Hashes and encrypts a file in chunks of 1 MiB, because Web Crypto takes no stream. So a large
 * file is never in memory, and never blocks the main thread.
 *
 * The hash of a file is SHA-256 of the SHA-256 of each chunk. It is part of the *reference* that an
 * app stores for the file. An encrypted chunk is AES-256-GCM with its number as the nonce, which is
 * safe because a key is used for one file. GCM does not detect that the last chunks are missing,
 * but the file's hash does.
 */
import { concatBytes, fromHex, toHex } from '../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../dynamo/core/errors.ts'
import type { FileReference } from './reference.ts'

export const chunkBytes: number = 1024 * 1024
const tagBytes = 16

export const randomHex = (bytes: number): string =>
  toHex(crypto.getRandomValues(new Uint8Array(bytes)))

export function storedBytes({ size, key }: Pick<FileReference, 'size' | 'key'>): number {
  return key === undefined ? size : size + Math.ceil(size / chunkBytes) * tagBytes
}

/**
 * Copies a blob into memory. A stored blob is backed by a file on the disk. If that file is
 * deleted, the blob becomes unreadable under Node.js, and in a browser it keeps the file on the
 * disk. The copy has neither problem.
 */
export async function inMemory(blob: Blob): Promise<Blob> {
  return new Blob([await blob.arrayBuffer()])
}

export async function hashOf(blob: Blob): Promise<string> {
  return hashOfAll(await mapChunks(blob, chunkBytes, sha256))
}

/** Hashes a file while it is downloaded, so that it need not be read again. */
export class Hasher {
  readonly #chunk = new Uint8Array(chunkBytes)
  readonly #hashes: Promise<Uint8Array>[] = []
  #filled = 0

  async add(part: Uint8Array): Promise<void> {
    for (let rest = part; rest.length > 0;) {
      const taken = rest.subarray(0, chunkBytes - this.#filled)
      this.#chunk.set(taken, this.#filled)
      this.#filled += taken.length
      rest = rest.subarray(taken.length)
      if (this.#filled === chunkBytes) await this.#endChunk()
    }
  }

  async hash(): Promise<string> {
    if (this.#filled > 0) await this.#endChunk()
    return hashOfAll(await Promise.all(this.#hashes))
  }

  /**
   * Starts to hash the filled chunk, while the next ones arrive. Web Crypto's `digest` copies its
   * input at once, so `#chunk` can be filled again before the hash is done.
   */
  async #endChunk(): Promise<void> {
    this.#hashes.push(sha256(this.#chunk.subarray(0, this.#filled)))
    this.#filled = 0
    // Backpressure: at most four digests are in flight.
    await this.#hashes.at(-4)
  }
}

async function hashOfAll(hashes: readonly Uint8Array[]): Promise<string> {
  return toHex(await sha256(new Uint8Array(concatBytes(...hashes))))
}

export function encrypt(blob: Blob, key: string): Promise<Blob> {
  return cipher('encrypt', blob, key, chunkBytes)
}

export function decrypt(blob: Blob, key: string): Promise<Blob> {
  return cipher('decrypt', blob, key, chunkBytes + tagBytes).catch((cause: unknown) => {
    throw new StoreError('ERR_DECRYPTION', 'The key of the reference does not open the file.', {
      cause
    })
  })
}

async function cipher(
  direction: 'encrypt' | 'decrypt',
  blob: Blob,
  hex: string,
  bytes: number
): Promise<Blob> {
  const raw = new Uint8Array(fromHex(hex) ?? [])
  const key = await crypto.subtle.importKey('raw', raw, 'AES-GCM', false, [direction])
  const chunks = await mapChunks(blob, bytes, async (chunk, index) => {
    const iv = new DataView(new ArrayBuffer(12))
    iv.setUint32(8, index)
    // Each result becomes a `Blob`, because a browser can move blobs to its disk, and so need not
    // hold the whole file in memory.
    return new Blob([await crypto.subtle[direction]({ name: 'AES-GCM', iv }, key, chunk)])
  })
  return new Blob(chunks)
}

async function sha256(bytes: BufferSource): Promise<Uint8Array> {
  return new Uint8Array(await crypto.subtle.digest('SHA-256', bytes))
}

async function mapChunks<Result>(
  blob: Blob,
  bytes: number,
  map: (chunk: ArrayBuffer, index: number) => Promise<Result>
): Promise<Result[]> {
  const results: Result[] = []
  for (let start = 0; start < blob.size; start += bytes)
    results.push(await map(await blob.slice(start, start + bytes).arrayBuffer(), results.length))
  return results
}
