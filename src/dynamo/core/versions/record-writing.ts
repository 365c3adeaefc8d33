/** Writes records in the form that `record-codec.ts` describes and reads. */
import { Writer } from '../bytes/codec.ts'
import { writeContext, writeDot } from './context-codec.ts'
import { StoreError } from '../errors.ts'
import { valueBytesMax } from '../limits.ts'
import type { Sibling, StoredRecord } from './record.ts'
import { bytesAtHand } from './record-excerpts.ts'
import { decodeRecord, writeSuperseded } from './record-codec.ts'

const RECORD_BYTES_MIN = 128

/**
 * A record that is only passed on, as from the disk to the wire. It is written as the bytes that it
 * has, and is decoded only if somebody looks into it. It must not be given to the store, because a
 * copy of it, as for another tab, would lack its members.
 */
export class EncodedRecord implements StoredRecord {
  readonly bytes: Uint8Array
  #decoded: StoredRecord | undefined

  constructor(bytes: Uint8Array) {
    this.bytes = bytes
  }

  get context(): StoredRecord['context'] {
    return (this.#decoded ??= decodeRecord(this.bytes)).context
  }

  get siblings(): StoredRecord['siblings'] {
    return (this.#decoded ??= decodeRecord(this.bytes)).siblings
  }
}

/**
 * Writes the fields of a record into the current message.
 *
 * @throws `ERR_VALUE_TOO_LARGE` for a value beyond `valueBytesMax`, which the decoder would refuse
 */
export function writeRecord(out: Writer, record: StoredRecord): void {
  if (record instanceof EncodedRecord) return out.raw(record.bytes)
  const { context, siblings } = record
  out.message(1, nested => writeContext(nested, context))
  for (const sibling of siblings) {
    // The second argument guesses the sibling's size: its value, and about 48 bytes of other
    // fields. After a good guess, the writer need not move the bytes to fit their length in front.
    const start = out.begin(
      2,
      48 + (sibling.value instanceof Uint8Array ? sibling.value.length : 0)
    )
    writeSibling(out, sibling)
    out.end(start)
  }
}

/** About as many bytes as {@link writeRecord} writes. */
export function recordBytesGuess(record: StoredRecord): number {
  if (record instanceof EncodedRecord) return record.bytes.length
  return 72 * record.siblings.length + bytesAtHand(record)
}

/** The bytes of a record, as a copy of their own. */
export function encodeRecord(record: StoredRecord): Uint8Array {
  const out = new Writer(sizeGuess(record))
  writeRecord(out, record)
  return out.take(0)
}

function writeSibling(out: Writer, sibling: Sibling): void {
  const { value } = sibling
  if (value !== undefined && value.length > valueBytesMax) throw valueTooLarge(value.length)
  out.message(1, nested => writeDot(nested, sibling.dot))
  out.hex(2, sibling.request)
  out.uint(3, sibling.wallTime)
  // `true` writes the field even for an empty value, which would otherwise read as a tombstone.
  if (value instanceof Uint8Array) out.bytes(4, value, true)
  // A record may have only the size of a large value, whose bytes are stored or sent separately.
  else if (value !== undefined) out.uint(5, value.length)
  out.uint(6, sibling.clusterMs)
  for (const write of sibling.superseded) out.message(7, nested => writeSuperseded(nested, write))
  out.uint(8, sibling.expiresAtMs ?? 0)
}

/**
 * The first size of the buffer in `encodeRecord`. It is more generous than `recordBytesGuess`, and
 * also counts the context and the superseded writes.
 */
function sizeGuess(record: StoredRecord): number {
  const dots = record.context.vector.size + record.context.loose.length
  return record.siblings.reduce(
    (bytes, { value, superseded }) =>
      bytes + (value?.length ?? 0) + superseded.length * 48 + RECORD_BYTES_MIN,
    RECORD_BYTES_MIN + dots * 26
  )
}

function valueTooLarge(bytes: number): StoreError {
  return new StoreError(
    'ERR_VALUE_TOO_LARGE',
    `A value of ${bytes} bytes exceeds ${valueBytesMax}.`
  )
}
