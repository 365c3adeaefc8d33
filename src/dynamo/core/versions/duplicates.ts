/**
 * Deduplication at a merge. A caller sends its put to a second coordinator if the first is slow or
 * silent, so one put may get a dot from each. Say that Ada's "red" has the dots A:1 and B:1, and
 * Ben overwrites it with "blue" after seeing only A:1. His context does not cover B:1, so that
 * sibling survives. It is only hidden from readers, because "blue" lists Ada's request id among the
 * writes that it has superseded (`record.ts`). But a sibling lists only the latest requests. After
 * a few dozen further writes hers is no longer listed, and "red" would show again as a conflict.
 *
 * So a replica drops such a *duplicate* as soon as it recognises it. The dot stays in the context,
 * which is how any superseded write is stored. Every other replica then drops it in an ordinary
 * merge.
 */
import { covers } from './causal-context.ts'
import { writeOf } from './order.ts'
import { maximalSiblings, type Sibling, type StoredRecord } from './record.ts'

/**
 * Drops the duplicates from `merged`, which is the result of a merge into this replica's `copy`.
 * There are two kinds:
 *
 * - A hidden duplicate: another sibling lists its request as superseded, as "blue" does above.
 * - A late duplicate: it arrives only after the siblings have stopped listing its request. The
 *   caller recognises it by `wasSuperseded`, which is true if `copy` has superseded another dot of
 *   the same request.
 */
export function withoutDuplicates(
  copy: StoredRecord,
  merged: StoredRecord,
  wasSuperseded: (sibling: Sibling) => boolean
): StoredRecord {
  if (merged === copy || merged.siblings.length < 2) return merged
  const shown = new Set(maximalSiblings(merged).map(({ request }) => request))
  // A sibling is a late duplicate if three things hold. The copy has not seen its dot. The copy has
  // superseded another dot of its request. And it neither repeats nor supersedes a sibling that the
  // copy still holds, for then it would be that sibling's replacement, and must stay. (`writeOf`
  // finds a request among a record's siblings, or among the writes that they list as superseded.)
  const isLateDuplicate = (sibling: Sibling): boolean =>
    !covers(copy.context, sibling.dot) &&
    wasSuperseded(sibling) &&
    !copy.siblings.some(held => writeOf({ ...merged, siblings: [sibling] }, held.request))
  const siblings = merged.siblings.filter(
    sibling => shown.has(sibling.request) && !isLateDuplicate(sibling)
  )
  if (siblings.length === merged.siblings.length) return merged
  // Ada may retry her put with a newer context, which also covers Cy's "green". Her second dot then
  // supersedes "green", and her first does not. If the second dot were dropped, "green" would be
  // gone too, although no remaining value has replaced it. So duplicates are dropped only if each
  // sibling of the copy either remains, or is listed as superseded by a sibling that remains.
  const deduplicated = { context: merged.context, siblings }
  const isSafe =
    siblings.length > 0 && copy.siblings.every(({ request }) => writeOf(deduplicated, request))
  return isSafe ? deduplicated : merged
}
