/**
 * Reads a file of an *album*, which is a group's file store at a relay, chunk by chunk. A file's
 * name has its hash, so the bytes are checked against that name on the way. Albums can share a
 * file, and `home` is the album that stores the file's bytes.
 *
 * The reader is a closure and not a generator, because a suspended generator keeps its last chunk
 * in memory, and hundreds of downloads may be waiting.
 */
import type { HashFunction } from '../../dynamo/core/bytes/hash.ts'
import { hashedChunkBytes } from '../../relay-formats/album.ts'
import type { Neighbour } from './host.ts'
import { chunkBytesOf, chunkCountOf } from './objects.ts'
import { matchesName } from './upload-parts.ts'

/**
 * Returns a function that gives the next bytes from `offset` on, and `undefined` at the end. It
 * gives `'damaged'` if a chunk is missing or has the wrong size, or if the file does not match its
 * hash. That hash covers all chunks, so the relay can check it only if the download begins in the
 * first chunk. The downloading device always checks it.
 */
export function checkedChunks(
  home: Pick<Neighbour, 'chunk'>,
  name: string,
  offset: number,
  sha256: HashFunction
): () => Promise<Uint8Array | 'damaged' | undefined> {
  const first = Math.floor(offset / hashedChunkBytes)
  const count = chunkCountOf(name)
  const hashes: Uint8Array[] = []
  let nextIndex = first
  return async () => {
    const index = nextIndex++
    if (index >= count) return undefined
    const chunk = await home.chunk(name, index)
    if (chunk?.length !== chunkBytesOf(name, index)) return 'damaged'
    if (first === 0) hashes.push(sha256(chunk))
    if (hashes.length === count && !matchesName(name, hashes, sha256)) return 'damaged'
    return chunk.subarray(index === first ? offset % hashedChunkBytes : 0)
  }
}

/** Reads the whole file, and resolves to true if its bytes match its name. */
export async function isIntactAt(
  home: Pick<Neighbour, 'chunk'>,
  name: string,
  sha256: HashFunction
): Promise<boolean> {
  const next = checkedChunks(home, name, 0, sha256)
  for (;;) {
    const chunk = await next()
    if (chunk === undefined || chunk === 'damaged') return chunk === undefined
  }
}
