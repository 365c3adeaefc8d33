/**
 * The resume token of a change feed, and its encoding. A *cursor* is no offset in one owner's log,
 * because any owner must be able to resume it. It lists *states* that the reader's list has been
 * in, each as a hash of the whole list (`sum`) and a time. An owner resumes the reader by finding
 * one of those hashes in its own history, and sending what has changed since.
 *
 * One state would not be enough. Say that the owner Ada got the writes x and y in that order, and
 * Ben got y first. A reader who has seen only x at Ada has a state that Ben was never in. So the
 * cursor holds the newest state and a few ever older ones, and Ben resumes from the state before x.
 */
import { concatBytes, equalBytes } from '../../core/bytes/bytes.ts'
import { crc32 } from '../../core/bytes/crc32.ts'
import { pooledBytes } from '../../core/bytes/pooled-bytes.ts'
import { cursorStatesMax, keyBytesMax } from '../../core/limits.ts'
import type { ListState } from '../wire/messages.ts'

/**
 * The states, newest first. With an empty cursor the reader gets the whole list, which is called a
 * *reset*.
 */
export type Cursor = readonly ListState[]

/** Where a reader resumes. */
export interface Position {
  /** During a reset: the state in which the reset began. */
  readonly cursor: Cursor
  /** During a reset: the last item that the reader has. */
  readonly last: Uint8Array | undefined
}

const numberBytes = 6
const numberMax = 256 ** numberBytes - 1
const stateBytes = 2 * numberBytes
const checksumBytes = 4
/**
 * This is added to the age of each state, so that no ratio of ages divides by zero, and states that
 * are much younger than this count as about equally old.
 */
const ageMsMin = 100

/** The cursor of a reader that has reached another state. */
export function advanced(cursor: Cursor, state: ListState): Cursor {
  const states = [state, ...cursor.filter(({ sum }) => sum !== state.sum)]
  if (states.length <= cursorStatesMax) return states
  // The cursor is too long, so one state is dropped, but never the newest or the oldest. It is the
  // one whose two neighbours have the most similar ages, as a ratio. Of the ages 1, 2, 3, 4 and 60
  // seconds, 3 goes. So the cursor keeps many recent states, and a few that reach far back.
  const ages = states.map(({ atMs }) => Math.max(state.atMs - atMs, 0) + ageMsMin)
  const ageRatios = ages.slice(2).map((older, index) => older / (ages[index] as number))
  return states.toSpliced(ageRatios.indexOf(Math.min(...ageRatios)) + 1, 1)
}

/**
 * Encodes a cursor. `prefix` is the start that all keys of the list share, and so names the list.
 * The checksum covers it, so that the cursor of another list counts as damaged.
 */
export function encodeCursor(prefix: Uint8Array, cursor: Cursor): Uint8Array {
  if (cursor.length === 0) return new Uint8Array(0)
  const states = pooledBytes(cursor.length * stateBytes)
  for (const [index, { sum, atMs }] of cursor.entries()) {
    writeNumber(states, index * stateBytes, numberBytes, sum)
    writeNumber(states, index * stateBytes + numberBytes, numberBytes, Math.min(atMs, numberMax))
  }
  return concatBytes(states, checksumOf(prefix, states))
}

/** Damaged bytes give the empty cursor. */
export function decodeCursor(prefix: Uint8Array, bytes: Uint8Array): Cursor {
  const states = bytes.subarray(0, -checksumBytes)
  const count = states.length / stateBytes
  if (
    !Number.isInteger(count) ||
    count > cursorStatesMax ||
    !equalBytes(checksumOf(prefix, states), bytes.subarray(states.length))
  )
    return []
  const numberAt = (start: number): number =>
    states.subarray(start, start + numberBytes).reduce((number, byte) => number * 256 + byte, 0)
  return Array.from({ length: count }, (_, index) => ({
    sum: numberAt(index * stateBytes),
    atMs: numberAt(index * stateBytes + numberBytes)
  }))
}

/**
 * Encodes where a reader resumes. Usually that is just its cursor. During a reset the layout is: a
 * cursor of one state, the last item received, and a second checksum over both. That checksum
 * differs from a cursor's, so a reader that has only a part of the list is never mistaken for one
 * that has all of it.
 */
export function encodePosition(prefix: Uint8Array, { cursor, last }: Position): Uint8Array {
  if (last === undefined) return encodeCursor(prefix, cursor)
  const body = concatBytes(encodeCursor(prefix, cursor.slice(0, 1)), last)
  return concatBytes(body, checksumOf(concatBytes(RESET, prefix), body))
}

/** Damaged bytes give the empty cursor, so that the reader begins with a reset. */
export function decodePosition(prefix: Uint8Array, bytes: Uint8Array): Position {
  const body = bytes.subarray(0, -checksumBytes)
  const cursor = decodeCursor(prefix, body.subarray(0, stateBytes + checksumBytes))
  const last = body.slice(stateBytes + checksumBytes)
  const isInReset =
    cursor.length > 0 &&
    last.length > 0 &&
    prefix.length + last.length <= keyBytesMax &&
    equalBytes(checksumOf(concatBytes(RESET, prefix), body), bytes.subarray(body.length))
  return isInReset ? { cursor, last } : { cursor: decodeCursor(prefix, bytes), last: undefined }
}

/** This byte makes the checksum of a position in a reset differ from that of a cursor. */
const RESET = Uint8Array.of(1)

function checksumOf(prefix: Uint8Array, states: Uint8Array): Uint8Array {
  const checksum = new Uint8Array(checksumBytes)
  writeNumber(checksum, 0, checksumBytes, crc32(concatBytes(prefix, states)) >>> 0)
  return checksum
}

/** The most significant byte comes first. */
function writeNumber(bytes: Uint8Array, start: number, length: number, number: number): void {
  for (let at = start + length - 1, rest = number; at >= start; at--) {
    bytes[at] = rest % 256
    rest = Math.floor(rest / 256)
  }
}
