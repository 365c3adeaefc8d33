/**
 * The bytes of a backup: a line that names the format, a head, blocks, and an empty block as the
 * end. In format 1 the blocks have only copies. Format 2 adds blocks of revocations and of graves.
 *
 * Head and blocks are frames: a length (4 bytes, big-endian), a protobuf message, and a SHA-256
 * that also covers all frames before. So damage, and frames that are missing or out of order, are
 * found before a copy is used. It does not protect against forgery.
 */
import { concatBytes, equalBytes } from '../../core/bytes/bytes.ts'
import { encodeUtf8 } from '../../core/bytes/codec.ts'
import { StoreError } from '../../core/errors.ts'
import { sha256 } from '../../core/bytes/hash.ts'
import { backupBlockCopiesMax, frameBytesMax, nameBytesMax } from '../../core/limits.ts'
import {
  bool,
  codecOf,
  list,
  needed,
  part,
  rowCodec,
  text,
  uint,
  word
} from '../../protocol/wire/fields.ts'
import {
  graveCodec,
  parts,
  type Grave,
  type KeyCopy,
  type Revocation
} from '../../protocol/wire/messages.ts'
import { chunksOf } from './backup-source.ts'
import type { BackupSource } from '../api/device.ts'

export interface BackupHead {
  readonly cluster: string
  /** When the export began, by the wall clock and in cluster time. */
  readonly wallMs: number
  readonly clusterMs: number
  /** An estimate. */
  readonly copies: number
}

export interface BackupEntry extends KeyCopy {
  readonly kind: 'replica' | 'unsent' | 'kept'
  /** True for each part of a large copy after the first; see `record-parts.ts`. */
  readonly isContinued: boolean
}

export interface BackupBlock {
  readonly entries: readonly BackupEntry[]
  readonly revocations: readonly Revocation[]
  readonly graves: readonly Grave[]
}

const firstLine = encodeUtf8('dynamesh backup 2\n')
const readableLines = [encodeUtf8('dynamesh backup 1\n'), firstLine]
const emptyBlock: BackupBlock = { entries: [], revocations: [], graves: [] }
const headCodec = rowCodec('a head', {
  cluster: needed(text(1, nameBytesMax)),
  wallMs: uint(2),
  clusterMs: uint(3),
  copies: uint(4)
})
const entryCodec = codecOf('a copy', {
  ...parts.KeyCopy,
  kind: word<BackupEntry['kind']>(3, ['replica', 'unsent', 'kept']),
  isContinued: bool(4)
})
const blockCodec = rowCodec('a block', {
  entries: list(part(1, 'Entry', entryCodec), backupBlockCopiesMax),
  revocations: list(
    part(2, 'Revocation', codecOf('a revocation', parts.Revocation)),
    backupBlockCopiesMax
  ),
  graves: list(part(3, 'Grave', graveCodec), backupBlockCopiesMax)
})

export function copiesIn(entries: readonly BackupEntry[]): number {
  return entries.filter(({ isContinued }) => !isContinued).length
}

function nextSum(sum: Uint8Array, body: Uint8Array): Uint8Array {
  return sha256(concatBytes(sum, body)).slice()
}

export class BackupWriter {
  #sum = firstLine

  head(head: BackupHead): Uint8Array<ArrayBuffer> {
    return new Uint8Array(concatBytes(firstLine, this.#frame(headCodec.encode(head))))
  }

  /** An empty block ends the backup. */
  block(
    entries: readonly BackupEntry[],
    others: Partial<Omit<BackupBlock, 'entries'>> = {}
  ): Uint8Array<ArrayBuffer> {
    return this.#frame(blockCodec.encode({ ...emptyBlock, ...others, entries }))
  }

  #frame(body: Uint8Array): Uint8Array<ArrayBuffer> {
    this.#sum = nextSum(this.#sum, body)
    const frame = new Uint8Array(4 + body.length + this.#sum.length)
    new DataView(frame.buffer).setUint32(0, body.length)
    frame.set(body, 4)
    frame.set(this.#sum, 4 + body.length)
    return frame
  }
}

/**
 * The checked blocks of a backup, each with the head. The first is empty.
 *
 * @throws `ERR_BACKUP_CORRUPT`; `ERR_OPTIONS` for a source that gives no bytes; `ERR_IO` when it
 * fails
 */
export async function* readBackup(
  source: BackupSource
): AsyncGenerator<BackupBlock & { readonly head: BackupHead }> {
  const chunks = chunksOf(source)
  const input = new FrameReader(chunks)
  try {
    const start = await input.firstLine()
    if (!readableLines.some(line => equalBytes(start, line)))
      throw new StoreError('ERR_BACKUP_CORRUPT', foreignStart(start), {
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

/** How files begin, with a character for each byte, and what then happened to the backup. */
const FOREIGN_STARTS: readonly (readonly [RegExp, string])[] = [
  [
    /^\x1f\x8b/,
    'The backup is compressed with gzip. Unpack it first: ' +
      'with gunzip, or through a DecompressionStream.'
  ],
  [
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

function foreignStart(start: Uint8Array): string {
  const text = String.fromCharCode(...start)
  const found = FOREIGN_STARTS.find(([pattern]) => pattern.test(text))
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

class FrameReader {
  readonly #chunks: AsyncIterator<Uint8Array, void>
  #rest: Uint8Array = new Uint8Array(0)
  #sum = firstLine
  #offset = 0

  constructor(chunks: AsyncIterator<Uint8Array, void>) {
    this.#chunks = chunks
  }

  /** The checksums begin with it. */
  async firstLine(): Promise<Uint8Array> {
    this.#sum = await this.take(firstLine.length)
    return this.#sum
  }

  async frame(): Promise<Uint8Array> {
    const length = new DataView((await this.take(4)).buffer).getUint32(0)
    if (length > frameBytesMax) this.fail('is damaged')
    const body = await this.take(length)
    this.#sum = nextSum(this.#sum, body)
    return equalBytes(await this.take(this.#sum.length), this.#sum) ? body : this.fail('is damaged')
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
