/**
 * Hashes and encrypts a file in pieces of 1 MiB, because Web Crypto takes no stream. So a large
 * file is never in memory, and never holds the main thread.
 *
 * The hash of a file is SHA-256 of the SHA-256 of each piece. An encrypted piece is AES-256-GCM
 * with its number as the nonce, which is safe because a key is used for one file. The hash in the
 * reference keeps pieces from being cut off.
 */
import { concatBytes, fromHex, toHex } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { FileReference } from './reference.ts'

export const pieceBytes: number = 1024 * 1024
const tagBytes = 16

export const randomHex = (bytes: number): string =>
  toHex(crypto.getRandomValues(new Uint8Array(bytes)))

export function storedBytes({ size, key }: Pick<FileReference, 'size' | 'key'>): number {
  return key === undefined ? size : size + Math.ceil(size / pieceBytes) * tagBytes
}

/** A copy that does not depend on the file from which `blob` is read. */
export async function inMemory(blob: Blob): Promise<Blob> {
  return new Blob([await blob.arrayBuffer()])
}

export async function hashOf(blob: Blob): Promise<string> {
  return hashOfAll(await mapPieces(blob, pieceBytes, sha256))
}

/** Hashes a file while it is downloaded, so that it need not be read again. */
export class Hasher {
  readonly #piece = new Uint8Array(pieceBytes)
  readonly #hashes: Promise<Uint8Array>[] = []
  #filled = 0

  async add(part: Uint8Array): Promise<void> {
    for (let rest = part; rest.length > 0;) {
      const taken = rest.subarray(0, pieceBytes - this.#filled)
      this.#piece.set(taken, this.#filled)
      this.#filled += taken.length
      rest = rest.subarray(taken.length)
      if (this.#filled === pieceBytes) await this.#endPiece()
    }
  }

  async hash(): Promise<string> {
    if (this.#filled > 0) await this.#endPiece()
    return hashOfAll(await Promise.all(this.#hashes))
  }

  /** `digest` copies its input at once. It works on one piece while the next ones arrive. */
  async #endPiece(): Promise<void> {
    this.#hashes.push(sha256(this.#piece.subarray(0, this.#filled)))
    this.#filled = 0
    await this.#hashes.at(-4)
  }
}

async function hashOfAll(hashes: readonly Uint8Array[]): Promise<string> {
  return toHex(await sha256(new Uint8Array(concatBytes(...hashes))))
}

export function encrypt(blob: Blob, key: string): Promise<Blob> {
  return cipher('encrypt', blob, key, pieceBytes)
}

export function decrypt(blob: Blob, key: string): Promise<Blob> {
  return cipher('decrypt', blob, key, pieceBytes + tagBytes).catch((cause: unknown) => {
    throw new StoreError('ERR_DECRYPTION', 'The key of the reference does not open the file.', {
      cause
    })
  })
}

async function cipher(
  way: 'encrypt' | 'decrypt',
  blob: Blob,
  hex: string,
  bytes: number
): Promise<Blob> {
  const raw = new Uint8Array(fromHex(hex) ?? [])
  const key = await crypto.subtle.importKey('raw', raw, 'AES-GCM', false, [way])
  const pieces = await mapPieces(blob, bytes, async (piece, index) => {
    const iv = new DataView(new ArrayBuffer(12))
    iv.setUint32(8, index)
    // A browser moves blobs to its disk when they are many.
    return new Blob([await crypto.subtle[way]({ name: 'AES-GCM', iv }, key, piece)])
  })
  return new Blob(pieces)
}

async function sha256(bytes: BufferSource): Promise<Uint8Array> {
  return new Uint8Array(await crypto.subtle.digest('SHA-256', bytes))
}

async function mapPieces<Result>(
  blob: Blob,
  bytes: number,
  map: (piece: ArrayBuffer, index: number) => Promise<Result>
): Promise<Result[]> {
  const results: Result[] = []
  for (let start = 0; start < blob.size; start += bytes)
    results.push(await map(await blob.slice(start, start + bytes).arrayBuffer(), results.length))
  return results
}
