/** Reads the file of a backup, which may be compressed with gzip. */
import { open } from 'node:fs/promises'
import { pipeline } from 'node:stream'
import { createGunzip } from 'node:zlib'

const gzipStart = Uint8Array.of(0x1f, 0x8b)

export async function* bytesOf(
  file: string,
  tell?: (bytes: number) => void
): AsyncGenerator<Uint8Array> {
  await using handle = await open(file, 'r')
  const { buffer, bytesRead } = await handle.read(Buffer.alloc(gzipStart.length))
  const start = buffer.subarray(0, bytesRead)
  const stream = handle.createReadStream({ autoClose: false })
  stream.unshift(start)
  // A failure of the pipeline reaches the loop below, which reads its last stream.
  const chunks = start.equals(gzipStart)
    ? pipeline(stream, createGunzip(), () => undefined)
    : stream
  for await (const chunk of chunks as AsyncIterable<Uint8Array>) {
    tell?.(chunk.length)
    yield chunk
  }
}
