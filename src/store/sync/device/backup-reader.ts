/** Reads and checks the bytes of a backup (`backup-format.ts`), and says how a bad one was damaged. */
import { equalBytes } from '../../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { frameBytesMax } from '../../../dynamo/core/limits.ts'
import type { BackupSource } from '../../api/device.ts'
import {
  blockCodec,
  emptyBlock,
  firstLine,
  headCodec,
  nextChecksum,
  readableLines,
  type BackupBlock,
  type BackupHead
} from './backup-format.ts'
import { chunksOf } from './backup-source.ts'

/**
 * Yields each block of a backup once its checksum is verified, together with the backup's head. An
 * empty block is yielded first, so that the caller gets the head even of a backup without data.
 *
 * @throws `ERR_BACKUP_CORRUPT`; `ERR_OPTIONS` for a source that gives no bytes; `ERR_IO` when the
 * source fails
 */
export async function* readBackup(
  source: BackupSource
): AsyncGenerator<BackupBlock & { readonly head: BackupHead }> {
  const chunks = chunksOf(source)
  const input = new FrameReader(chunks)
  try {
    const start = await input.firstLine()
    if (!readableLines.some(line => equalBytes(start, line)))
      throw new StoreError('ERR_BACKUP_CORRUPT', diagnoseStart(start), {
        details: { offset: start.length }
      })
    const head = headCodec.decode(await input.frame()) ?? input.fail('has a malformed head')
    yield { head, ...emptyBlock }
    for (let body = await input.frame(); body.length > 0; body = await input.frame())
      yield { head, ...(blockCodec.decode(body) ?? input.fail('has a malformed block')) }
    if (await input.hasMore()) input.fail('goes on after its end')
  } finally {
    await chunks.return()
  }
}

/**
 * The signatures of other file formats, with a character for each byte, and the message that says
 * what has happened to the backup.
 */
const MAGIC_NUMBERS: readonly (readonly [RegExp, string])[] = [
  [
    /^\x1f\x8b/,
    'The backup is compressed with gzip. Unpack it first: ' +
      'with gunzip, or through a DecompressionStream.'
  ],
  [
    // zip, Zstandard, xz, bzip2 and 7z.
    /^(PK\x03\x04|\x28\xb5\x2f\xfd|\xfd7zXZ|BZh|7z\xbc\xaf)/,
    'The backup is compressed or in an archive. Unpack it first.'
  ],
  [
    /^dynamesh backup \d\r/,
    'The backup was copied as text, which changed its line ends to CRLF and damaged it. ' +
      'Copy the original again in binary mode; in git, mark it as binary.'
  ],
  [
    /^(\xff\xfe|\xfe\xff|\xef\xbb\xbf|\0?d\0y\0)/,
    'The backup was saved as text (UTF-16, or with a byte order mark), which damaged it. ' +
      'An editor does that, and so does ">" in PowerShell. ' +
      'Use the original, or take a new one straight into a file.'
  ]
]

function diagnoseStart(start: Uint8Array): string {
  const text = String.fromCharCode(...start)
  const found = MAGIC_NUMBERS.find(([pattern]) => pattern.test(text))
  const format = /^dynamesh backup (\d+)/.exec(text)?.[1]
  if (found === undefined && format !== undefined)
    return (
      `The backup has format ${format}, which this version does not read. ` +
      'Restore it with the version that wrote it.'
    )
  return (
    found?.[1] ??
    'This is not a backup, or its start is damaged: ' +
      'it does not begin with "dynamesh backup". Use another copy.'
  )
}

/**
 * Cuts the bytes of a backup into *frames*. A frame is a length in 4 bytes, a body, and a checksum
 * that also covers the checksum before it. After the first line come a frame with the head, a frame
 * for each block, and an empty frame that marks the end.
 */
class FrameReader {
  readonly #chunks: AsyncIterator<Uint8Array, void>
  #rest: Uint8Array = new Uint8Array(0)
  #checksum = firstLine
  #offset = 0

  constructor(chunks: AsyncIterator<Uint8Array, void>) {
    this.#chunks = chunks
  }

  /** Reads the line that names the format. The chain of checksums begins with it. */
  async firstLine(): Promise<Uint8Array> {
    this.#checksum = await this.take(firstLine.length)
    return this.#checksum
  }

  async frame(): Promise<Uint8Array> {
    const length = new DataView((await this.take(4)).buffer).getUint32(0)
    if (length > frameBytesMax) this.fail('is damaged')
    const body = await this.take(length)
    this.#checksum = nextChecksum(this.#checksum, body)
    return equalBytes(await this.take(this.#checksum.length), this.#checksum)
      ? body
      : this.fail('is damaged')
  }

  async take(length: number): Promise<Uint8Array> {
    // The buffer grows with what arrives, because a damaged length may claim anything.
    let bytes = new Uint8Array(Math.min(length, 65_536))
    for (let filled = 0; filled < length;) {
      if (!(await this.hasMore())) this.fail('is cut short')
      const taken = this.#rest.subarray(0, length - filled)
      if (filled + taken.length > bytes.length) {
        const grown = new Uint8Array(Math.min(length, 2 * (filled + taken.length)))
        grown.set(bytes)
        bytes = grown
      }
      bytes.set(taken, filled)
      filled += taken.length
      this.#offset += taken.length
      this.#rest = this.#rest.subarray(taken.length)
    }
    return bytes
  }

  async hasMore(): Promise<boolean> {
    while (this.#rest.length === 0) {
      const { done, value } = await this.#chunks.next()
      if (done === true) return false
      this.#rest = value
    }
    return true
  }

  fail(what: string): never {
    const offset = this.#offset
    throw new StoreError(
      'ERR_BACKUP_CORRUPT',
      `The backup ${what} (near byte ${offset}). Use another copy.`,
      { details: { offset } }
    )
  }
}
