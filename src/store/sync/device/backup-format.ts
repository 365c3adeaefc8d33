/**
 * The file format of a backup: a line that names the format, a head, blocks, and an empty block as
 * the end. In format 1 the blocks have only *copies*, each of which is a key with its record.
 * Format 2 adds blocks of revocations and of graves.
 *
 * Head and blocks are frames: a length (4 bytes, big-endian), a protobuf message, and a SHA-256
 * that also covers all frames before. So damage, and frames that are missing or out of order, are
 * found before a copy is used. It does not protect against forgery.
 *
 * A *grave* is the record that outlasts a garbage-collected tombstone, so that the deleted value is
 * not resurrected.
 */
import { concatBytes, toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { encodeUtf8 } from '../../../dynamo/core/bytes/codec.ts'
import { sha256 } from '../../../dynamo/core/bytes/hash.ts'
import { backupBlockCopiesMax, nameBytesMax } from '../../../dynamo/core/limits.ts'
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
} from '../../../dynamo/protocol/wire/fields.ts'
import {
  graveCodec,
  parts,
  type Grave,
  type KeyCopy,
  type Revocation
} from '../../../dynamo/protocol/wire/messages.ts'

export interface BackupHead {
  /** The cluster's name, or its {@link aliasOf}. */
  readonly cluster: string
  /** When the export began, by the wall clock and in cluster time. */
  readonly wallMs: number
  readonly clusterMs: number
  /** An estimate of how many copies the backup has, or {@link unknownCopies}. */
  readonly copies: number
}

/**
 * A member that has not finished its first sync may lack most of its group's data. It marks its
 * backup as incomplete by giving this as the head's `copies`. The head has no flag for that,
 * because a new field would need a new format of backups.
 */
export const unknownCopies = 0

export interface BackupEntry extends KeyCopy {
  /**
   * Where the exporting peer had the copy: in its `'replica'`, in its outbox as an `'unsent'`
   * write, or in its cache (`'kept'`).
   */
  readonly kind: 'replica' | 'unsent' | 'kept'
  /** True for each part of a large copy after the first; see `record-parts.ts`. */
  readonly isContinued: boolean
}

export interface BackupBlock {
  readonly entries: readonly BackupEntry[]
  readonly revocations: readonly Revocation[]
  readonly graves: readonly Grave[]
}

export const firstLine = encodeUtf8('dynamesh backup 2\n')
export const readableLines = [encodeUtf8('dynamesh backup 1\n'), firstLine]
export const emptyBlock: BackupBlock = { entries: [], revocations: [], graves: [] }
export const headCodec = rowCodec('a head', {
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
export const blockCodec = rowCodec('a block', {
  entries: list(part(1, 'Entry', entryCodec), backupBlockCopiesMax),
  revocations: list(
    part(2, 'Revocation', codecOf('a revocation', parts.Revocation)),
    backupBlockCopiesMax
  ),
  graves: list(part(3, 'Grave', graveCodec), backupBlockCopiesMax)
})

/** A name by which a cluster knows its own backup, and which tells others nothing. */
export function aliasOf(cluster: string): string {
  return `alias-${toHex(sha256(encodeUtf8(`dynamesh backup alias 1 ${cluster}`)).subarray(0, 16))}`
}

export function copiesIn(entries: readonly BackupEntry[]): number {
  return entries.filter(({ isContinued }) => !isContinued).length
}

export function nextChecksum(checksum: Uint8Array, body: Uint8Array): Uint8Array {
  return sha256(concatBytes(checksum, body)).slice()
}

export class BackupWriter {
  #checksum = firstLine

  head(head: BackupHead): Uint8Array<ArrayBuffer> {
    return new Uint8Array(concatBytes(firstLine, this.#frame(headCodec.encode(head))))
  }

  /** Encodes a block. An empty one ends the backup. */
  block(
    entries: readonly BackupEntry[],
    others: Partial<Omit<BackupBlock, 'entries'>> = {}
  ): Uint8Array<ArrayBuffer> {
    return this.#frame(blockCodec.encode({ ...emptyBlock, ...others, entries }))
  }

  #frame(body: Uint8Array): Uint8Array<ArrayBuffer> {
    this.#checksum = nextChecksum(this.#checksum, body)
    const frame = new Uint8Array(4 + body.length + this.#checksum.length)
    new DataView(frame.buffer).setUint32(0, body.length)
    frame.set(body, 4)
    frame.set(this.#checksum, 4 + body.length)
    return frame
  }
}
