/**
 * The stored form of an entry of the *outbox*, the device's queue of its own writes. An entry is
 * one such write, and `entry.ts` and `entry-state.ts` describe the fields. The row's key is `o` and
 * the entry's sequence number, in big-endian order.
 *
 * What else the row holds depends on the entry's *stage*:
 * - A `held` write is acknowledged, but not yet by a durable peer. A `delivered` one is as safe as
 *   the cluster can make it. Both have a *receipt*, with the dot and the times of the write.
 * - A `waiting` or `refused` write has no receipt, but a *rank* and a *batch*. It is sent only when
 *   no write of a lower rank waits. The batch identifies a call of `peer.batch` whose deletes must
 *   wait for its puts, and is 0 for other writes.
 *
 * Until a write has its real dot, the device shows it under a placeholder, a *provisional* dot.
 * Such a dot is never stored, so a row that has one is rejected.
 */
import { pooledCopy, pooledBytes } from '../../../dynamo/core/bytes/pooled-bytes.ts'
import { Writer } from '../../../dynamo/core/bytes/codec.ts'
import { identifierBytes, type RequestId } from '../../../dynamo/core/identifiers.ts'
import { frameBytesMax, valueBytesMax } from '../../../dynamo/core/limits.ts'
import { readDot, writeDot } from '../../../dynamo/core/versions/context-codec.ts'
import { writeSeen } from '../../../dynamo/core/versions/record-codec.ts'
import { readSeen } from '../../../dynamo/core/versions/seen-reading.ts'
import type { StorageRow } from '../../../dynamo/ports/storage.ts'
import { prefixes } from '../../../dynamo/protocol/machine/storage-layout.ts'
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
  word,
  type ValuesOf
} from '../../../dynamo/protocol/wire/fields.ts'
import { textOf, utf8 } from '../../support/text.ts'
import { OutboxEntry } from './entry.ts'
import {
  Delivered,
  Held,
  isStoredStage,
  Receipt,
  refusalReasons,
  Refused,
  storedStages,
  Waiting,
  type EntryState
} from './entry-state.ts'
import { hasProvisionalDots } from './provisional.ts'
import { isProvisional } from './provisional-actor.ts'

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
  stage: word(9, storedStages),
  mayBeStoredElsewhere: bool(10),
  /** The index in `refusalReasons`, counted from 1. */
  reason: uint(11, refusalReasons.length),
  dot: nested(12, 'Dot', writeDot, readDot),
  // An entry has either a receipt, or a rank, a batch and two positions, so they share four fields.
  // A row with a dot has the receipt.
  stampOrRank: uint(13),
  wallTimeOrBatch: uint(14),
  wallMsOrMadeAfter: uint(15),
  clusterMsOrRefusedAfter: uint(16),
  /** The write's dot, if a read or a feed has shown the write before it was acknowledged. */
  echo: nested(17, 'Dot', writeDot, readDot),
  /**
   * True if the write was sent again, and the owners had it already. Such an acknowledgement does
   * not say what the key holds now, so the flag stays set until a read shows that.
   */
  isUnreadRepetition: bool(18),
  series: list(hex<RequestId>(19, identifierBytes.request)),
  /** The validation error. It is only in the row of a write that a model has rejected. */
  words: optionalBytes(20, frameBytesMax),
  eventTag: optionalBytes(21, frameBytesMax)
}
const entryRow = rowCodec('an entry of the outbox', fields)
/** A buffer that is used again for each small row: the row is encoded into it, and copied out. */
const scratch = {
  codec: codecOf('an entry of the outbox', fields),
  out: new Writer(),
  bytesMax: 64 * 1024
} as const

export function entryKey({ number }: OutboxEntry): Uint8Array {
  const key = pooledBytes(1 + numberBytes)
  key.set(prefixes.outbox)
  for (let at = numberBytes, rest = number; rest > 0; at--, rest = Math.floor(rest / 256))
    key[at] = rest % 256
  return key
}

export function encodeEntry(entry: OutboxEntry): Uint8Array {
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
    state,
    receipt,
    echo
  } = entry
  const {
    stamp: stampOrRank = entry.rank,
    wallTime: wallTimeOrBatch = entry.batch,
    wallMs: wallMsOrMadeAfter = entry.madeAfter,
    clusterMs: clusterMsOrRefusedAfter = entry.refusedAfter,
    isUnreadRepetition = false
  } = receipt ?? {}
  const reason = state.stage === 'refused' ? refusalReasons.indexOf(state.reason) + 1 : 0
  const row: ValuesOf<typeof fields> = {
    key,
    seen,
    value,
    request,
    isUpdate,
    expiresAtMs,
    madeAtMs,
    follows,
    series,
    // A *draft*, the early version of a write that still waits for a read (`drafts.ts`), is stored
    // as `waiting`. If the page ends, the next run sends it like any write.
    stage: isStoredStage(state.stage) ? state.stage : 'waiting',
    mayBeStoredElsewhere: entry.mayBeStoredElsewhere || entry.isMarkedEarly,
    reason,
    words: state.stage === 'refused' ? state.validationError : undefined,
    dot: receipt,
    stampOrRank,
    wallTimeOrBatch,
    wallMsOrMadeAfter,
    clusterMsOrRefusedAfter,
    echo,
    isUnreadRepetition,
    eventTag: entry.eventTag === undefined ? undefined : utf8(entry.eventTag)
  }
  if (entry.bytes > scratch.bytesMax) return entryRow.encode(row)
  scratch.out.reset()
  scratch.codec.write(scratch.out, row)
  return pooledCopy(scratch.out.view())
}

/** `undefined` for a row that the outbox cannot have written. */
export function decodeEntry({ key, value }: StorageRow): OutboxEntry | undefined {
  const row = entryRow.decode(value.slice())
  if (row === undefined || key.length !== 1 + numberBytes) return undefined
  const state = stateOf(row)
  if (state === undefined || hasProvisionalDots(row.seen.context)) return undefined
  const number = key.subarray(1).reduce((sum, byte) => sum * 256 + byte, 0)
  const eventTag = row.eventTag && textOf(row.eventTag)
  const entry = new OutboxEntry(number, { ...row, eventTag }, row.madeAtMs)
  entry.state = state
  entry.mayBeStoredElsewhere = row.mayBeStoredElsewhere
  entry.follows = row.follows
  entry.series = row.series
  if (row.dot === undefined) {
    entry.rank = row.stampOrRank
    entry.batch = row.wallTimeOrBatch
    entry.madeAfter = row.wallMsOrMadeAfter
    entry.refusedAfter = row.clusterMsOrRefusedAfter
  }
  return entry
}

/** `undefined` if the row's fields do not fit its stage. */
function stateOf(row: ValuesOf<typeof fields>): EntryState | undefined {
  const { stage, dot } = row
  const reason = refusalReasons[row.reason - 1]
  if ((stage === 'refused') !== (reason !== undefined)) return undefined
  if (stage === 'waiting' || stage === 'refused') {
    if (dot !== undefined) return undefined
    // The argument `true` marks the write as *accepted*: a failure to send it can no longer be
    // reported by rejecting the app's call. That holds for each loaded write, because its call has
    // ended with the run that stored it.
    const waiting = new Waiting(true)
    waiting.echo = row.echo
    return reason === undefined ? waiting : new Refused(reason, waiting, row.words)
  }
  if (dot === undefined || isProvisional(dot)) return undefined
  const receipt = new Receipt(dot, row.stampOrRank, row.wallTimeOrBatch)
  receipt.wallMs = row.wallMsOrMadeAfter
  receipt.clusterMs = row.clusterMsOrRefusedAfter
  receipt.isUnreadRepetition = row.isUnreadRepetition
  // Say that Ada retries an update, and her function computes another value than it did at first.
  // The owners keep the first value, and answer with its dot. If her next edit covered that dot, it
  // would replace a value that she has never seen. This flag prevents that. The row does not always
  // say whether the write was such a retry, so every loaded update gets the flag.
  receipt.mayBeOfOtherAttempt = row.isUpdate
  return stage === 'held' ? new Held(receipt) : new Delivered(receipt)
}
