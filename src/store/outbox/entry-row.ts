/** The row of an entry: `o` and the entry's number. */
import { pooledCopy, pooledBytes } from '../../core/pooled-bytes.ts'
import { Writer } from '../../core/codec.ts'
import { identifierBytes, type RequestId } from '../../core/identifiers.ts'
import { frameBytesMax, valueBytesMax } from '../../core/limits.ts'
import { readDot, writeDot } from '../../core/versions/context-codec.ts'
import { writeSeen } from '../../core/versions/record-codec.ts'
import { readSeen } from '../../core/versions/seen-reading.ts'
import type { StorageRow } from '../../ports/storage.ts'
import { prefixes } from '../../protocol/machine/storage-layout.ts'
import {
  bool,
  bytes,
  codecOf,
  hex,
  list,
  needed,
  nested,
  optionalBytes,
  rowCodec,
  uint,
  word
} from '../../protocol/wire/fields.ts'
import { Entry, Receipt, refusalReasons, stages } from './entry.ts'

const numberBytes = 6

const fields = {
  key: needed(bytes(1, frameBytesMax)),
  seen: needed(nested(2, 'Seen', writeSeen, readSeen)),
  value: optionalBytes(3, valueBytesMax),
  request: hex<RequestId>(4, identifierBytes.request),
  isUpdate: bool(5),
  expiresAtMs: uint(6),
  madeAtMs: uint(7),
  follows: list(hex<RequestId>(8, identifierBytes.request)),
  stage: word(9, stages),
  mayBeStored: bool(10),
  /** The place in `refusalReasons`, counted from 1. */
  reason: uint(11, refusalReasons.length),
  dot: nested(12, 'Dot', writeDot, readDot),
  stamp: uint(13),
  wallTime: uint(14),
  wallMs: uint(15),
  clusterMs: uint(16),
  echo: nested(17, 'Dot', writeDot, readDot),
  isRepeated: bool(18),
  series: list(hex<RequestId>(19, identifierBytes.request))
}
const entryRow = rowCodec('an entry of the outbox', fields)
/** Rows are encoded one at a time and then copied, so small ones share a buffer. */
const scratch = {
  codec: codecOf('an entry of the outbox', fields),
  out: new Writer(),
  bytesMax: 64 * 1024
} as const

export function entryKey({ number }: Entry): Uint8Array {
  const key = pooledBytes(1 + numberBytes)
  key.set(prefixes.outbox)
  for (let at = numberBytes, rest = number; rest > 0; at--, rest = Math.floor(rest / 256))
    key[at] = rest % 256
  return key
}

export function encodeEntry(entry: Entry): Uint8Array {
  const {
    key,
    seen,
    value,
    request,
    isUpdate,
    expiresAtMs,
    madeAtMs,
    follows,
    series,
    stage,
    mayBeStored,
    receipt
  } = entry
  const { stamp = 0, wallTime = 0, wallMs = 0, clusterMs = 0, isRepeated = false } = receipt ?? {}
  const reason = entry.reason === undefined ? 0 : refusalReasons.indexOf(entry.reason) + 1
  const row = {
    key,
    seen,
    value,
    request,
    isUpdate,
    expiresAtMs,
    madeAtMs,
    follows,
    series,
    stage,
    mayBeStored,
    reason,
    dot: receipt,
    stamp,
    wallTime,
    wallMs,
    clusterMs,
    echo: receipt === undefined ? entry.echo : undefined,
    isRepeated
  }
  if (entry.bytes > scratch.bytesMax) return entryRow.encode(row)
  scratch.out.reset()
  scratch.codec.write(scratch.out, row)
  return pooledCopy(scratch.out.view())
}

/** `undefined` for a row that is no entry. */
export function decodeEntry({ key, value }: StorageRow): Entry | undefined {
  const row = entryRow.decode(value.slice())
  if (row === undefined || key.length !== 1 + numberBytes) return undefined
  const isAcknowledged = row.stage === 'held' || row.stage === 'delivered'
  if (isAcknowledged !== (row.dot !== undefined) || (row.stage === 'refused') !== row.reason > 0)
    return undefined
  const number = key.subarray(1).reduce((sum, byte) => sum * 256 + byte, 0)
  const entry = new Entry(number, row, row.madeAtMs)
  entry.follows = row.follows
  entry.series = row.series
  entry.stage = row.stage
  entry.echo = row.echo
  entry.mayBeStored = row.mayBeStored
  entry.reason = refusalReasons[row.reason - 1]
  // Its caller has gone with the run that stored it.
  entry.isAccepted = true
  if (row.dot === undefined) return entry
  entry.receipt = new Receipt(row.dot, row.stamp, row.wallTime)
  entry.receipt.isRepeated = row.isRepeated
  // After a read, the row no longer says whether the owners had known the request.
  entry.mayBeOtherAttempt = entry.isUpdate
  entry.receipt.wallMs = row.wallMs
  entry.receipt.clusterMs = row.clusterMs
  return entry
}
