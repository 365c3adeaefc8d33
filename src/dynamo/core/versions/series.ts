/**
 * A *series* is the offline edits of one key that replace each other in the outbox, in one run of a
 * device. Only the last one is sent, but a copy of the device's folder may hold any of them as
 * unsent. Their request ids are too many to remember, so one name stands for them all.
 *
 * That name has the form of a request id: 16 digits for the series, 8 for a place in it, and a
 * mark. It travels among the superseded writes, which peers of every release store and pass on. A
 * write has arrived if a record names its series at the same or a later place. A series ends when
 * it is sent, so no other writer can name a place that is yet to come.
 */
import { toHex, wordAsHex } from '../bytes/bytes.ts'
import { encodeUtf8 } from '../bytes/codec.ts'
import { sha256 } from '../bytes/hash.ts'
import { writerOf, type RequestId } from '../identifiers.ts'

/** "seri" in ASCII. */
const mark = '73657269'
const placeMax = 0xffff_ffff

export function isSeries(name: RequestId): boolean {
  return name.endsWith(mark)
}

/** The name of the series that begins with this request. */
export function seriesOf(request: RequestId): RequestId {
  return nameAt(toHex(sha256(encodeUtf8(`dynamesh series ${request}`)).subarray(0, 8)), 0)
}

/**
 * The name of the edit that follows after `laterMs`, or `undefined` if the series has no place
 * left. Places count time and not edits, so a machine that resumes from a snapshot of its memory
 * does not take the places that it has used in its other life.
 */
export function nextInSeries(name: RequestId, laterMs: number): RequestId | undefined {
  const place = Number.parseInt(name.slice(16, 24), 16) + Math.max(laterMs, 1)
  return place > placeMax ? undefined : nameAt(writerOf(name), place)
}

function nameAt(series: string, place: number): RequestId {
  return `${series}${wordAsHex(place)}${mark}` as RequestId
}
