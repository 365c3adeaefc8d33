/**
 * The layout of mailboxes in a bucket. A *mailbox* is a group's log of encrypted *segments*. Each
 * segment is one immutable object, `mailboxes/S/ID.STAMP.PAYER.NAME`:
 *
 * - `ID` is the mailbox's id, and the shard `S` is its first digit.
 * - `STAMP` is the object's unique id. Each write has a higher stamp than the one before.
 * - `PAYER` is a hash of the client address whose quota the mailbox counts against.
 * - `NAME` is the segment's name, which has its number and its size.
 *
 * The part after the id, `STAMP.PAYER.NAME`, is the object's *label*.
 *
 * A write or a delete that has timed out can still take effect later, so the mere presence of an
 * object proves nothing. Each object therefore ends with a trailer that names the segments before
 * it. The object with the highest stamp, the *head*, is the commit record of its mailbox, and
 * whatever it does not name is garbage.
 *
 * Say that Ada's write of segment 7 times out, and Ben then appends his own segment 7. If Ada's
 * object turns up afterwards, it has a lower stamp than Ben's, and is ignored.
 */
import { concatBytes } from '../../dynamo/core/bytes/bytes.ts'
import { encodeUtf8 } from '../../dynamo/core/bytes/codec.ts'
import { readEnvelope } from '../../relay-formats/envelope.ts'
import {
  isSegmentName,
  listingDigest,
  segmentBytesOf,
  segmentNumberOf
} from '../../relay-formats/listing.ts'
import type { Bucket } from '../../store/support/bucket.ts'
import { payerDigits } from '../limits/payers.ts'

const shards = '0123456789abcdef'
/**
 * Captures the mailbox's id and the label. A payer has six digits. Objects from an earlier layout
 * of the bucket have twelve, of which the first six count.
 */
const pathPattern = /^mailboxes\/.\/([\da-f]{64})\.([\da-f]{20}\.(?:[\da-f]{6}){1,2}\.[^.]+)$/

export const labelOf = (stamp: string, payer: string, name: string): string =>
  `${stamp}.${payer}.${name}`
export const stampIn = (label: string): string => label.slice(0, label.indexOf('.'))
export const payerIn = (label: string): string => label.split('.')[1]?.slice(0, payerDigits) ?? ''
export const nameIn = (label: string): string => label.slice(label.lastIndexOf('.') + 1)
export const numberIn = (label: string): number => segmentNumberOf(nameIn(label))
export const pathOf = (id: string, label: string): string =>
  `mailboxes/${id.charAt(0)}/${id}.${label}`

/** Yields each mailbox with its labels, oldest first. Only one shard is in memory at a time. */
export async function* scan(bucket: Bucket): AsyncGenerator<[id: string, labels: string[]]> {
  for (const shard of shards) {
    const objects = await bucket.list(`mailboxes/${shard}/`)
    const mailboxes = new Map<string, string[]>()
    for (const path of objects.map(({ name }) => name).sort()) {
      const [, id = '', label = ''] = pathPattern.exec(path) ?? []
      if (!isSegmentName(nameIn(label))) continue
      if (!mailboxes.has(id)) mailboxes.set(id, [])
      mailboxes.get(id)?.push(label)
    }
    yield* mailboxes
  }
}

/**
 * Returns the bytes of an object: the segment, and then its trailer. `kept` has the labels of the
 * earlier segments that stay. The trailer is their numbers, delta-encoded, as text: `1,1,3` for the
 * segments 1, 2 and 5.
 */
export function withTrailer(segment: Uint8Array, kept: readonly string[]): Uint8Array {
  const numbers = kept.map(numberIn)
  const deltas = numbers.map((number, index) => number - (numbers[index - 1] ?? 0))
  return concatBytes(segment, encodeUtf8(deltas.join(',')))
}

export function segmentIn(label: string, object: Uint8Array): Uint8Array {
  return object.subarray(0, segmentBytesOf(nameIn(label)))
}

/**
 * Returns the labels that the mailbox's head commits: the head, and the segments that its trailer
 * names. Returns no label if one of those segments is missing.
 */
export function committedLabels(labels: readonly string[], headObject: Uint8Array): string[] {
  const head = labels.at(-1) ?? ''
  const segment = segmentIn(head, headObject)
  const trailer = new TextDecoder().decode(headObject.subarray(segment.length))
  // If two writes have the same number, the earlier write has failed, so the later write wins.
  const byNumber = new Map(labels.map(label => [numberIn(label), label]))
  const kept: string[] = []
  let number = 0
  for (const delta of trailer.match(/\d+/g) ?? []) {
    number += Number(delta)
    const label = byNumber.get(number)
    if (label !== undefined) kept.push(label)
  }
  // The head's signed header has a digest of the names of the segments that stay. It matches only
  // if exactly those segments were found.
  const isWhole = listingDigest(kept.map(nameIn)) === readEnvelope(segment)?.header.keptDigest
  return isWhole ? [...kept, head] : []
}
