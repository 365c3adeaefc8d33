/**
 * Records and contexts as bytes: protobuf messages in their canonical form, on the wire and on disk
 * alike. Equal records are equal bytes.
 *
 *     message Dot     { bytes actor = 1; uint64 counter = 2; }
 *     message Context { bytes actors = 1; repeated uint64 counters = 2;
 *                       repeated uint64 stamps = 3; repeated Dot loose = 4; }
 *     message Sibling { Dot dot = 1; bytes request = 2; uint64 wall_time = 3;
 *                       optional bytes value = 4; uint64 value_bytes = 5; uint64 cluster_time = 6;
 *                       repeated SupersededWrite superseded = 7; uint64 expires_at = 8; }
 *     message SupersededWrite { bytes request = 1; Dot dot = 2; }
 *     message Record  { Context context = 1 (always there); repeated Sibling siblings = 2; }
 *
 * `context-codec.ts` encodes a `Context`. Its first three fields are a version vector, in which an
 * actor's *stamp* is the logical time of its last activity. *Loose* dots are writes that lie beyond
 * a gap in that vector.
 *
 * A sibling with neither `value` nor `value_bytes` is a tombstone, whereas an empty `value` is a
 * value of no bytes. A value may also be *elsewhere*, in a storage row of its own or at another
 * peer. Then `value_bytes` gives only its size.
 *
 * Decoded values are views of the input buffer, so copy a record that must outlive that buffer.
 */
import { covers, type CausalContext } from './causal-context.ts'
import { Reader, type Writer } from '../bytes/codec.ts'
import { dotBytesMax, readContext, readDot, writeContext, writeDot } from './context-codec.ts'
import { compareDots, type Dot } from './dot.ts'
import { StoreError } from '../errors.ts'
import { identifierBytes, type RequestId } from '../identifiers.ts'
import { frameBytesMax, supersededWritesMax, valueBytesMax } from '../limits.ts'
import {
  expiring,
  nothingSuperseded,
  type Seen,
  type Sibling,
  type StoredRecord,
  type SupersededWrite,
  type ValueSize,
  type WholeRecord
} from './record.ts'
import { isWhole } from './record-values.ts'

// The `REPEATED_` lists name the fields of a message that may occur more than once. The reader
// refuses a repetition of any other field.
const REPEATED_SIBLINGS = [2] as const
const REPEATED_SUPERSEDED = [7] as const
const SUPERSEDED_BYTES_MAX = 64
const SIBLING_BYTES_MAX = valueBytesMax + 128 + supersededWritesMax * SUPERSEDED_BYTES_MAX

/** Reads a record with all its values to the end of its message. Values are views of the input. */
export function readWholeRecord(reader: Reader): WholeRecord {
  const record = readRecord(reader)
  if (!isWhole(record)) throw malformed('it lacks a value')
  return record
}

/** Reads a record of which some values may be elsewhere. */
export function readRecord(reader: Reader): StoredRecord {
  let context: CausalContext | undefined
  const siblings: Sibling[] = []
  for (
    let field = reader.field(REPEATED_SIBLINGS);
    field !== 0;
    field = reader.field(REPEATED_SIBLINGS)
  ) {
    if (field === 1) context = readContext(reader.message(frameBytesMax))
    else if (field === 2) siblings.push(readSibling(reader.message(SIBLING_BYTES_MAX)))
    else reader.unknown(field)
  }
  if (context === undefined) throw malformed('a record lacks its context')
  checkSiblings(context, siblings)
  // The array is copied to its exact size. V8's `push` has reserved space for 16 more elements, and
  // a watched list would keep that space for each of its items.
  return { context, siblings: siblings.slice() }
}

/** The record in `bytes`. Values are views of `bytes`. */
export function decodeRecord(bytes: Uint8Array): StoredRecord {
  return readRecord(new Reader(bytes))
}

/**
 * Writes a `Seen` into the current message. That is what a caller has read of a key: its context
 * (field 1), and the latest writes with their request ids (field 2).
 */
export function writeSeen(out: Writer, { context, writes }: Seen): void {
  out.message(1, nested => writeContext(nested, context))
  for (const write of writes) out.message(2, nested => writeSuperseded(nested, write))
}

/** Checks the length of a list of superseded writes. All empty lists share one array. */
export function namedWrites(
  writes: readonly SupersededWrite[],
  most: number
): readonly SupersededWrite[] {
  if (writes.length > most) throw malformed(`more than ${most} superseded writes are named`)
  return writes.length === 0 ? nothingSuperseded : writes
}

export function writeSuperseded(out: Writer, { request, dot }: SupersededWrite): void {
  out.hex(1, request)
  out.message(2, nested => writeDot(nested, dot))
}

/**
 * Reads a nested `SupersededWrite` message. The caller has just read its field number from `outer`.
 */
export function readSuperseded(outer: Reader): SupersededWrite {
  const reader = outer.message(SUPERSEDED_BYTES_MAX)
  let request: RequestId | undefined
  let dot: Dot | undefined
  for (let field = reader.field(); field !== 0; field = reader.field()) {
    if (field === 1) request = reader.hex(identifierBytes.request) as RequestId
    else if (field === 2) dot = readDot(reader.message(dotBytesMax))
    else reader.unknown(field)
  }
  if (dot === undefined || request === undefined)
    throw malformed('a superseded write lacks its dot or its request')
  return { request, dot }
}

function readSibling(reader: Reader): Sibling {
  let dot: Dot | undefined
  let request: RequestId | undefined
  let wallTime = 0
  let clusterMs = 0
  let expiresAtMs = 0
  let value: ValueSize | undefined
  const superseded: SupersededWrite[] = []
  for (
    let field = reader.field(REPEATED_SUPERSEDED);
    field !== 0;
    field = reader.field(REPEATED_SUPERSEDED)
  ) {
    if (field === 1) dot = readDot(reader.message(dotBytesMax))
    else if (field === 2) request = reader.hex(identifierBytes.request) as RequestId
    else if (field === 3) wallTime = reader.uint()
    else if (field === 4) value = reader.bytes(valueBytesMax)
    else if (field === 5 && value === undefined) value = { length: reader.uint(valueBytesMax) }
    else if (field === 6) clusterMs = reader.uint()
    else if (field === 7) superseded.push(readSuperseded(reader))
    else if (field === 8) expiresAtMs = reader.uint()
    else reader.unknown(field)
  }
  if (dot === undefined || request === undefined)
    throw malformed('a sibling lacks its dot or its request')
  return {
    dot,
    request,
    wallTime,
    clusterMs,
    value,
    superseded: namedWrites(superseded, supersededWritesMax),
    ...expiring(expiresAtMs)
  }
}

function checkSiblings(context: CausalContext, siblings: readonly Sibling[]): void {
  let last: Dot | undefined
  for (const { dot } of siblings) {
    if (last !== undefined && compareDots(last, dot) >= 0)
      throw malformed('siblings are out of order')
    if (!covers(context, dot)) throw malformed('a sibling is not in the context of its record')
    last = dot
  }
}

export function malformed(what: string): StoreError {
  return new StoreError('ERR_WIRE_MALFORMED', `The bytes are not a valid record: ${what}.`)
}
