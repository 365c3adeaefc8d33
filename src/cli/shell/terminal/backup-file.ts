/**
 * Reads the file of a backup, which may be compressed with gzip. There are two kinds: an app's
 * backup is a tar archive, and a single peer's backup begins with the text `dynamesh backup`.
 */
import { open, stat } from 'node:fs/promises'
import { pipeline } from 'node:stream'
import { createGunzip } from 'node:zlib'

const gzipMagic = Uint8Array.of(0x1f, 0x8b)
/** Where the first header of a tar archive says "ustar". */
const tarMagicAt = 257

/** Yields the file's content, decompressed. `onChunk` gets the size of each yielded chunk. */
export async function* bytesOf(
  file: string,
  onChunk?: (bytes: number) => void
): AsyncGenerator<Uint8Array> {
  await using handle = await open(file, 'r')
  const { buffer, bytesRead } = await handle.read(Buffer.alloc(gzipMagic.length))
  const start = buffer.subarray(0, bytesRead)
  const stream = handle.createReadStream({ autoClose: false })
  stream.unshift(start)
  // A failure of the pipeline reaches the loop below, which reads its last stream.
  const chunks = start.equals(gzipMagic)
    ? pipeline(stream, createGunzip(), () => undefined)
    : stream
  for await (const chunk of chunks as AsyncIterable<Uint8Array>) {
    onChunk?.(chunk.length)
    yield chunk
  }
}

/**
 * True for the backup of an app. It is always false for a pipe, because looking at a pipe's first
 * bytes would take them away from the later read.
 */
export async function isOfApp(file: string): Promise<boolean> {
  try {
    if (!(await stat(file)).isFile()) return false
    let start = Buffer.alloc(0)
    for await (const chunk of bytesOf(file)) {
      start = Buffer.concat([start, chunk])
      if (start.length >= 2 * tarMagicAt) break
    }
    // A peer's backup may have "ustar" at that offset by chance, so its beginning is checked too.
    return (
      start.indexOf('ustar', tarMagicAt) === tarMagicAt && start.indexOf('dynamesh backup') !== 0
    )
  } catch {
    // The file then counts as a peer's backup, whose check says what is wrong with it.
  }
  return false
}
