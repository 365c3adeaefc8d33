/**
 * Names the segments of a mailbox, in the same way on a device and at a relay. A mailbox is a
 * group's log at a relay, and a *segment* is one encrypted, signed batch of edits in it.
 *
 * A mailbox's *listing* is the names of its segments, oldest first. A name has the segment's
 * number, 128 bits of its SHA-256 and its size, such as
 * `00000007-9f86d081884c7d659a2feaa0c55ad015-1430`.
 *
 * The signed header of the newest segment, the *head*, has the digest of the names before it. So
 * one signature authenticates the whole mailbox, and a relay cannot leave a segment out.
 */
import { toHex, wordAsHex } from '../dynamo/core/bytes/bytes.ts'
import { encodeUtf8 } from '../dynamo/core/bytes/codec.ts'
import { sha256 } from '../dynamo/core/bytes/hash.ts'
import { mailboxSegmentBytesMax, mailboxSegmentsMax } from '../dynamo/core/limits.ts'

export const digestBytes = 16

const namePattern = /^[\da-f]{8}-[\da-f]{32}-[1-9]\d{0,7}$/

const shortHash = (bytes: Uint8Array): string => toHex(sha256(bytes).subarray(0, digestBytes))

/**
 * A name includes a hash, because a relay that was restored from a backup can use a number twice.
 */
export function segmentName(number: number, segment: Uint8Array): string {
  return `${wordAsHex(number)}-${shortHash(segment)}-${segment.length}`
}

export function isSegmentName(text: string): boolean {
  return namePattern.test(text) && segmentBytesOf(text) <= mailboxSegmentBytesMax
}

export function segmentNumberOf(name: string): number {
  return Number.parseInt(name.slice(0, 8), 16)
}

export function segmentBytesOf(name: string): number {
  return Number(name.slice(name.lastIndexOf('-') + 1))
}

/** True if these are the bytes that the name stands for. */
export function isIntact(name: string, segment: Uint8Array): boolean {
  return segmentName(segmentNumberOf(name), segment) === name
}

/** True if the names are well formed and not too many, and their numbers ascend. */
export function isListing(names: readonly string[]): boolean {
  const numbers = names.map(segmentNumberOf)
  return (
    names.length <= mailboxSegmentsMax &&
    names.every(isSegmentName) &&
    numbers.every((number, index) => number > (numbers[index - 1] ?? 0))
  )
}

export function listingDigest(names: readonly string[]): string {
  return shortHash(encodeUtf8(names.join(',')))
}

export function nextSegmentNumber(names: readonly string[]): number {
  const head = names.at(-1)
  return head === undefined ? 1 : segmentNumberOf(head) + 1
}

/**
 * Returns the name of the newest segment, or `''` for an empty listing. Its signed header has the
 * digest of all names before it, so two listings with the same head are equal.
 */
export function headOf(names: readonly string[]): string {
  return names.at(-1) ?? ''
}
