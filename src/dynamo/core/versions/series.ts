/**
 * Deduplication of coalesced writes. A *series* is the offline edits of one key that replace each
 * other in the outbox, in one run of a device. Only the last edit is sent. But a backup of the
 * device's folder may hold an earlier one as unsent, and sends it when it is restored. That edit
 * must not come back as a sibling. The request ids of all the edits are too many to remember, so
 * one high-water mark stands for them all.
 *
 * That marker is encoded as a request id: 16 digits for the series, 8 for a sequence number, and a
 * tag. It is put into the list of superseded writes, which all peers store and forward. A write has
 * arrived if a record lists its series with the same or a higher sequence number. A series ends
 * when it is sent, and the device's next edit begins a new one. So by the time that any other
 * writer can see the marker and list it, no further number of that series will be used.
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
 * The marker of the edit that follows after `laterMs`, or `undefined` if the sequence numbers are
 * used up. They count time rather than edits, so a machine that resumes from a memory snapshot does
 * not reuse the numbers that it had used after that snapshot.
 */
export function nextInSeries(marker: RequestId, laterMs: number): RequestId | undefined {
  const sequence = Number.parseInt(marker.slice(16, 24), 16) + Math.max(laterMs, 1)
  return sequence > sequenceMax ? undefined : markerOf(writerOf(marker), sequence)
}

function markerOf(series: string, sequence: number): RequestId {
  return `${series}${wordAsHex(sequence)}${tag}` as RequestId
}
