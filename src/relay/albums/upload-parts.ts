/**
 * Stores the bytes of one unfinished upload in the relay's bucket, for `uploads.ts`. A file is
 * stored in chunks of 1 MiB. On a slow link a request brings far less, and an object in a bucket
 * cannot be appended to. So the bytes of each request are first an object of their own, a *part*.
 * The parts are joined when their chunk is complete.
 *
 * A file's `name` has its hash and its size. `id` names its *album*, which is the group's file
 * store at this relay. The *stamp* is the upload's unique id, which is in the path of each of its
 * objects.
 */
import { concatBytes, toHex } from '../../dynamo/core/bytes/bytes.ts'
import type { HashFunction } from '../../dynamo/core/bytes/hash.ts'
import { bytesOfName, fileName, hashedChunkBytes } from '../../relay-formats/album.ts'
import type { AlbumHost } from './host.ts'
import { chunkBytesOf, chunkCountOf, dataPath, partsPrefix, stampOfPath } from './objects.ts'

/**
 * When a chunk has this many parts, they are merged, so tiny parts cannot make a million objects.
 */
const partsMax = 32

/** The range of the file's bytes that a part has. */
type Part = readonly [start: number, end: number]

const byStartThenLongest = ([startA, endA]: Part, [startB, endB]: Part): number =>
  startA - startB || endB - endA

/** Parses the path of a part, which ends with `.START-END`. */
function partAt(path: string): Part {
  const [start = 0, end = 0] = path.slice(path.lastIndexOf('.') + 1).split('-')
  return [Number(start), Number(end)]
}

/**
 * True if these chunks are the file that `name` names. A file's hash is the SHA-256 of the
 * concatenated hashes of its chunks.
 */
export function matchesName(
  name: string,
  chunkHashes: readonly Uint8Array[],
  sha256: HashFunction
): boolean {
  return fileName(toHex(sha256(concatBytes(...chunkHashes))), bytesOfName(name)) === name
}

export class Upload {
  readonly #id: string
  readonly #name: string
  readonly #stamp: string
  readonly #host: AlbumHost
  readonly #chunkHashes: Uint8Array[] = []
  /** The parts of the unfinished chunk. They follow the complete chunks without a gap. */
  #parts: readonly Part[] = []

  constructor(id: string, name: string, stamp: string, host: AlbumHost) {
    this.#id = id
    this.#name = name
    this.#stamp = stamp
    this.#host = host
  }

  /** How many bytes are stored, which is where the next part must begin. */
  get offset(): number {
    const chunksEnd = this.#chunkHashes.length * hashedChunkBytes
    const [, partsEnd] = this.#parts.at(-1) ?? []
    return partsEnd ?? Math.min(chunksEnd, bytesOfName(this.#name))
  }

  get isComplete(): boolean {
    return this.offset === bytesOfName(this.#name)
  }

  get isIntact(): boolean {
    return matchesName(this.#name, this.#chunkHashes, this.#host.sha256)
  }

  /** Finds the chunks and parts that an earlier process has stored for this upload. */
  async recover(): Promise<void> {
    const { bucket, sha256 } = this.#host
    for (let index = 0; index < chunkCountOf(this.#name); index++) {
      const chunk = await bucket.read(dataPath(this.#id, this.#stamp, index))
      if (chunk?.length !== chunkBytesOf(this.#name, index)) break
      this.#chunkHashes.push(sha256(chunk))
    }
    const stored = (await bucket.list(partsPrefix(this.#id)))
      .filter(({ name }) => stampOfPath(name) === this.#stamp)
      .map(({ name }) => partAt(name))
    // A crash during a merge leaves a long part beside the short ones that it replaces.
    stored.sort(byStartThenLongest)
    for (const [start, end] of stored)
      if (start === this.offset) this.#parts = [...this.#parts, [start, end]]
  }

  /** Stores the bytes that follow `offset`. If earlier parts have vanished, `offset` goes back. */
  async append(bytes: Uint8Array): Promise<void> {
    const index = this.#chunkHashes.length
    const start = index * hashedChunkBytes
    const end = this.offset + bytes.length
    const chunkBytes = chunkBytesOf(this.#name, index)
    const completesChunk = end >= start + chunkBytes
    if (!completesChunk && this.#parts.length < partsMax) return this.#addPart(bytes)
    // The parts are replaced by one object: a longer part, or the complete chunk.
    const replacedParts = this.#parts
    const joined = await this.#joinedWith(bytes)
    const hasLostPart = joined === undefined
    if (hasLostPart) this.#parts = []
    else if (joined.length < chunkBytes) {
      await this.#host.bucket.replace(this.#pathOf([start, end]), joined)
      this.#parts = [[start, end]]
    } else {
      const chunk = joined.subarray(0, chunkBytes)
      await this.#host.bucket.replace(dataPath(this.#id, this.#stamp, index), chunk)
      this.#chunkHashes.push(this.#host.sha256(chunk))
      this.#parts = []
    }
    if (replacedParts.length > 0)
      await this.#host.bucket.delete(replacedParts.map(part => this.#pathOf(part)))
    // The bytes beyond the chunk's end begin the next chunk.
    if (!hasLostPart && joined.length > chunkBytes) await this.append(joined.subarray(chunkBytes))
  }

  async #addPart(bytes: Uint8Array): Promise<void> {
    const part: Part = [this.offset, this.offset + bytes.length]
    await this.#host.bucket.replace(this.#pathOf(part), bytes)
    this.#parts = [...this.#parts, part]
  }

  /** Joins the stored parts and the new bytes. Resolves to `undefined` if a part has vanished. */
  async #joinedWith(bytes: Uint8Array): Promise<Uint8Array | undefined> {
    if (this.#parts.length === 0) return bytes
    const read = await Promise.all(
      this.#parts.map(part => this.#host.bucket.read(this.#pathOf(part)))
    )
    const isWhole = this.#parts.every(([start, end], at) => read[at]?.length === end - start)
    return isWhole ? concatBytes(...read.filter(each => each !== undefined), bytes) : undefined
  }

  #pathOf([start, end]: Part): string {
    return `${partsPrefix(this.#id)}${this.#stamp}.${start}-${end}`
  }
}
