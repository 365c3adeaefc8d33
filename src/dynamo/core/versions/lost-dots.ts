/**
 * Keeps the causal order of writes that were lost when the servers were restored from a backup.
 * Devices keep their acknowledged writes for a while, and send the lost ones again.
 *
 * Say that Ada adds tea to a cart, Ben takes it out, and Cleo adds milk. After the restore their
 * devices send the three writes again, in any order, and each gets a new dot. Cleo's write must
 * still supersede Ada's, or the tea is back. But Cleo's context names only the old dots. Those do
 * not cover the new ones, and an owner strips them anyway, because it does not trust a client about
 * dots that it does not know (`dynamo/protocol/access/client-writes.ts`).
 *
 * So the old dots are kept in two kinds of *markers*. Each sibling has a list of the request ids
 * that it has superseded, which all peers store and pass on, and a marker is a fake request id in
 * that list. A marker has four parts of eight hex digits: a tag, the checksum of an actor, a
 * counter, and an ending. The two kinds are:
 *
 * - The *former dot* of a write that is sent again. It ends in the checksum of that write's
 *   request.
 * - A *watermark*: the writer had seen all dots of the actor up to the counter. Its ending is the
 *   tag once more.
 *
 * Say that Ada's write had the dot A:5 before the restore. When it is sent again, it has a marker
 * with that former dot. Cleo had seen A:5, so her write has a watermark for A at 5 or higher. If
 * Cleo's write arrives first, `isUnderWatermark` shows that Ada's is outdated. If Ada's arrives
 * first, `resentSiblingsIn` finds it, so that Cleo's can supersede it.
 */
import { wordAsHex } from '../bytes/bytes.ts'
import { encodeUtf8 } from '../bytes/codec.ts'
import { crc32 } from '../bytes/crc32.ts'
import { writerOf, type RequestId } from '../identifiers.ts'
import { covers, type CausalContext } from './causal-context.ts'
import type { Dot } from './dot.ts'
import type { Seen, Sibling, StoredRecord, SupersededWrite } from './record.ts'
import { isSeries } from './series.ts'

/** The tags of the two kinds of marker: "form" and "lost" in ASCII. */
const tags = { formerDot: '666f726d', watermark: '6c6f7374' } as const

const checksumOf = (text: string): string => wordAsHex(crc32(encodeUtf8(text)))
const digitsOf = ({ actor, counter }: Dot): string => checksumOf(actor) + wordAsHex(counter >>> 0)
const actorIn = (marker: RequestId): string => marker.slice(8, 16)
const counterIn = (marker: RequestId): number => Number.parseInt(marker.slice(16, 24), 16)

export const nameOfFormerDot = (request: RequestId, dot: Dot): RequestId =>
  (tags.formerDot + digitsOf(dot) + checksumOf(request)) as RequestId

export const nameOfWatermark = (last: Dot): RequestId =>
  (tags.watermark + digitsOf(last) + tags.watermark) as RequestId

/** The marker with the former dot of this request, if the list has one. */
export function formerDotAmong(
  names: readonly SupersededWrite[],
  request: RequestId
): SupersededWrite | undefined {
  return names.find(
    ({ request: marker }) =>
      marker.startsWith(tags.formerDot) && marker.endsWith(checksumOf(request))
  )
}

/**
 * True if a watermark in the record shows that its writers had seen a lost dot. `lost` is either
 * that dot, or the marker that has it as a former dot.
 */
export function isUnderWatermark({ siblings }: StoredRecord, lost: Dot | RequestId): boolean {
  return siblings.some(({ superseded }) =>
    superseded.some(({ request: watermark }) => {
      if (!watermark.startsWith(tags.watermark) || !watermark.endsWith(tags.watermark)) return false
      const marker = typeof lost === 'string' ? lost : nameOfWatermark(lost)
      return actorIn(marker) === actorIn(watermark) && counterIn(marker) <= counterIn(watermark)
    })
  )
}

/** The siblings that were sent again, and whose lost former dots the context covers. */
export function resentSiblingsIn(record: StoredRecord, context: CausalContext): readonly Sibling[] {
  return record.siblings.filter(({ superseded, request }) => {
    const marker = formerDotAmong(superseded, request)?.request
    if (marker === undefined) return false
    const actor = [...context.vector.keys()].find(known => checksumOf(known) === actorIn(marker))
    if (actor === undefined) return false
    const formerDot = { actor, counter: counterIn(marker) }
    // The former dot counts as lost only if the record here does not cover it.
    return covers(context, formerDot) && !covers(record.context, formerDot)
  })
}

/**
 * Returns the writes of other writers that the writer of the request `own` has seen, latest first.
 * The list of seen writes also has markers, which are no writes: those of a former dot or of a
 * series (`series.ts`) are left out.
 */
export function writesOfOthers(
  { context, writes }: Seen,
  own: RequestId
): readonly SupersededWrite[] {
  return writes.filter(({ request, dot }) => {
    const isWrite = !isSeries(request) && !request.startsWith(tags.formerDot)
    return isWrite && writerOf(request) !== writerOf(own) && covers(context, dot)
  })
}
