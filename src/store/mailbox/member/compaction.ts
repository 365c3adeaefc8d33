/**
 * The compaction policy of a *mailbox*, the encrypted log of a group's data at a relay. The log
 * consists of immutable files, its *segments*. An entry is *live* until a newer entry of its key
 * *shadows* it, and is garbage after that (`contents.ts`).
 *
 * The relay cannot compact the log, because it cannot decrypt it. So the members do. Say that a
 * segment has 100 of Ada's items, and Ben has since changed 60 of them. A member appends the other
 * 40 again. The old segment then has no live entry, and the same append tells the relay to delete
 * it.
 *
 * This file only chooses the segments to rewrite. `differences.ts` and `upload.ts` call it.
 */
import { Counts } from '../../../dynamo/core/containers/counts.ts'
import { segmentBytesOf } from '../../../relay-formats/listing.ts'
import { isHistoryKey } from '../../support/history-lists.ts'
import type { Contents, SegmentUsage } from './contents.ts'

/**
 * The size that a segment aims at, before compression. At 64 kbit/s, a visit of twenty seconds
 * still moves a whole segment.
 */
export const segmentBytesTarget: number = 128 * 1024
/** More small segments than this are compacted, because each costs a newcomer a request. */
const smallSegmentsMax = 16
/** So little history stays in a segment with other entries, so that an edit takes one append. */
const mixedBytesMax = 4096

/**
 * Returns the names of the segments to rewrite next, if any. The first choice is one large segment
 * that is more than half garbage, which keeps a mailbox below twice the size of its live entries.
 * Otherwise, if there are too many small segments, it merges the smallest, as in size-tiered
 * compaction. So an entry is rewritten only a logarithmic number of times.
 */
export function segmentsToCompact(segments: readonly SegmentUsage[]): readonly string[] {
  const isSmall = ({ bytes }: SegmentUsage): boolean => bytes < segmentBytesTarget / 2
  const sparse = segments.find(usage => !isSmall(usage) && usage.liveBytes < usage.bytes / 2)
  if (sparse !== undefined) return [sparse.name]
  const small = segments.filter(isSmall).sort((a, b) => a.liveBytes - b.liveBytes)
  if (small.length <= smallSegmentsMax) return []
  const chosen: string[] = []
  let chosenBytes = 0
  for (const { name, liveBytes } of small) {
    // Once enough segments are chosen, the merge stops before one that is large compared to them.
    const isNextTier = chosen.length >= smallSegmentsMax / 2 && liveBytes > chosenBytes / 2
    if (isNextTier || chosenBytes + liveBytes > segmentBytesTarget) break
    chosen.push(name)
    chosenBytes += liveBytes
  }
  return chosen
}

/**
 * Splits what one segment would have, so that a history gets segments of its own
 * (`../format/history-segments.ts`). `history` is empty if all stays together.
 */
export function historyApart<Each extends { readonly key?: Uint8Array | undefined }>(
  all: readonly Each[],
  bytesOf: (each: Each) => number
): { readonly history: readonly Each[]; readonly others: readonly Each[] } {
  const history = all.filter(({ key }) => isHistoryKey(key))
  const bytes = history.reduce((sum, each) => sum + bytesOf(each), 0)
  return bytes <= mixedBytesMax || history.length === all.length
    ? { history: [], others: all }
    : { history, others: all.filter(({ key }) => !isHistoryKey(key)) }
}

/**
 * Estimates how many bytes the relay would free if each segment were rewritten. An entry that one
 * of the `pending` uploads is about to replace counts as garbage already. An upload's `place` is
 * the ring position of its key, by which entries are looked up. The segment with most garbage comes
 * first, and those without any are left out.
 */
export function garbageOf(
  names: readonly string[],
  contents: Contents,
  pending: readonly { readonly place: string }[]
): readonly { readonly name: string; readonly storedBytes: number }[] {
  const outdated = new Counts<string>()
  for (const { segment, bytes } of pending.flatMap(({ place }) => contents.live.get(place) ?? []))
    outdated.add(segment, bytes)
  return names
    .map(name => {
      const { bytes, liveBytes } = contents.usageOf(name)
      const garbageBytes = bytes - liveBytes + (outdated.get(name) ?? 0)
      // `bytes` and `garbageBytes` are sizes before compression. So the share of garbage is applied
      // to the segment's size at the relay, which is part of its name.
      return { name, storedBytes: (segmentBytesOf(name) * garbageBytes) / Math.max(bytes, 1) }
    })
    .filter(({ storedBytes }) => storedBytes > 0)
    .sort((a, b) => b.storedBytes - a.storedBytes)
}
