/**
 * The deduplication window of a key: chooses which of its overwritten writes the key remembers.
 * `puts.ts` calls it for a new write.
 *
 * Each value lists the request ids of the writes that it has overwritten, or *superseded*
 * (`record.ts`). A retry of such a write is recognised by that list, which is bounded. Say that
 * Ada's phone writes a key, misses the acknowledgement, and is offline for weeks, while Ben
 * overwrites the key a thousand times. When the phone retries, Ada's old value must not come back.
 * A list of only the latest ids would be full of Ben's. So three kinds of ids stay:
 *
 * - The latest ids, because most callers retry soon.
 * - The last two ids of each writer. A device has one write of a key under way at a time, so
 *   normally it retries only its last write. But if it crashes before it has stored the
 *   acknowledgement of the write before, it retries that one too.
 * - The markers of *series*, which each stand for a device's successive offline edits of the key
 *   (`series.ts`). A copy of the device's folder may send those edits again.
 *
 * A write's coordinator makes its list once, and the other replicas store that list as it is. So
 * replicas hold equal records even if they would have chosen different ids.
 */
import { writerOf } from '../identifiers.ts'
import { latestWritesMin, seriesMax, supersededWritesMax } from '../limits.ts'
import type { SupersededWrite } from './record.ts'
import { isSeries } from './series.ts'

/**
 * How many request ids are considered. The limit keeps a write fast even if it supersedes very many
 * siblings.
 */
export const candidatesMax: number = 4 * supersededWritesMax

type EvictionRule = (
  write: SupersededWrite,
  at: number,
  writes: readonly SupersededWrite[]
) => boolean

/**
 * The eviction rules, in the order in which they apply until the list fits: ids whose writer has
 * made two later writes, then one later write, then ids beyond a writer's fair share, and at last
 * any. Each evicts its oldest matches first, and spares the latest `latestWritesMin`.
 */
const evictionRules: readonly EvictionRule[] = [
  followedBy(2),
  followedBy(1),
  exceedsFairShare,
  () => true
]

/** Shortens a list of ids, latest first, to `max` of them. */
export function remembered(
  writes: readonly SupersededWrite[],
  max: number = supersededWritesMax
): readonly SupersededWrite[] {
  if (writes.length <= max) return writes
  const kept = writes.slice(0, candidatesMax)
  // A fast path. A request id normally begins with its writer's id, but one that a caller has
  // chosen looks like a writer of its own. If all writers differ, the rules below would only cut
  // off the oldest ids, and their searches would cost ten times as much as the write.
  if (areUnrelated(kept)) return kept.slice(0, max)
  for (const isEvictable of evictionRules) {
    for (let at = kept.length - 1; at >= latestWritesMin && kept.length > max; at--)
      if (isEvictable(kept[at] as SupersededWrite, at, kept)) kept.splice(at, 1)
  }
  return kept
}

/** True if no request id is a series, and no two have the same writer. */
function areUnrelated(writes: readonly SupersededWrite[]): boolean {
  const writers = new Set<string>()
  for (const { request } of writes) {
    const writer = writerOf(request)
    if (isSeries(request) || writers.has(writer)) return false
    writers.add(writer)
  }
  return true
}

/**
 * Evicts the ids whose writer is known to have made `count` later writes. A list that was merged
 * from several siblings is only roughly in order. So a write counts as later only if its dot shows
 * that: it has the same actor and a higher counter. The list's order only breaks a tie.
 */
function followedBy(count: number): EvictionRule {
  return ({ request, dot }, at, writes) => {
    const writer = writerOf(request)
    let laterWrites = 0
    return writes.some((other, otherAt) => {
      const isLater =
        other.dot.counter > dot.counter || (other.dot.counter === dot.counter && otherAt < at)
      if (isLater && other.dot.actor === dot.actor && other.request.startsWith(writer))
        laterWrites += 1
      return laterWrites === count
    })
  }
}

/**
 * Evicts an id if its writer has another id nearer the front of the list, and a series if
 * `seriesMax` series are nearer the front. So no writer takes the places of all others. Unlike
 * `followedBy`, this goes by the list's order alone, and needs no dot to prove which write is
 * later.
 */
function exceedsFairShare(
  { request }: SupersededWrite,
  at: number,
  writes: readonly SupersededWrite[]
): boolean {
  const later = writes.slice(0, at)
  if (isSeries(request)) return later.filter(other => isSeries(other.request)).length >= seriesMax
  return later.some(other => writerOf(other.request) === writerOf(request))
}
