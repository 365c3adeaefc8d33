/**
 * Keeps an outdated offline edit from coming back as a sibling.
 *
 * Ada is offline, and sets a key to 1, 2 and 3. Each edit replaces the one before in her outbox, so
 * only 3 is sent. Such edits of one key, in one run of a device, are a *series*. Now say that her
 * device's folder was backed up while 2 was unsent. When that backup is restored, it sends 2, whose
 * request id the owners have never seen. They must not store it beside 3.
 *
 * The request ids of all edits are too many to remember. So the edits of a series are numbered, and
 * the one that is sent carries its number as a high-water mark, the series *marker*. If a key's
 * record lists a series with some number, the owners treat each edit of that series up to that
 * number as already superseded, and do not store it. So Ada's 3 keeps her 2 out.
 *
 * The marker is encoded as a request id: 16 digits for the series, 8 for the sequence number, and a
 * tag. It is put into the list of superseded writes, which all peers store and forward.
 *
 * Ben may read Ada's write, and then list her marker in a write of his own. That cannot suppress an
 * edit that Ada makes later. Her series ended when it was sent, before Ben could see it, so her
 * next edit belongs to a new series.
 */
import { toHex, wordAsHex } from '../bytes/bytes.ts'
import { encodeUtf8 } from '../bytes/codec.ts'
import { sha256 } from '../bytes/hash.ts'
import { writerOf, type RequestId } from '../identifiers.ts'

/** The suffix of a series marker: "seri" in ASCII. */
const tag = '73657269'
const sequenceMax = 0xffff_ffff

export function isSeries(marker: RequestId): boolean {
  return marker.endsWith(tag)
}

/** The first marker of the series that begins with this request. */
export function seriesOf(request: RequestId): RequestId {
  return markerOf(toHex(sha256(encodeUtf8(`dynamesh series ${request}`)).subarray(0, 8)), 0)
}

/**
 * Returns the marker of the next edit, which is made `laterMs` after the edit with `marker`, or
 * `undefined` if the sequence numbers are used up. The numbers count milliseconds, and not edits. A
 * virtual machine that resumes from a memory snapshot would otherwise repeat numbers that it had
 * used after that snapshot, and its new edits would be dropped as already superseded.
 */
export function nextInSeries(marker: RequestId, laterMs: number): RequestId | undefined {
  const sequence = Number.parseInt(marker.slice(16, 24), 16) + Math.max(laterMs, 1)
  return sequence > sequenceMax ? undefined : markerOf(writerOf(marker), sequence)
}

function markerOf(series: string, sequence: number): RequestId {
  return `${series}${wordAsHex(sequence)}${tag}` as RequestId
}
