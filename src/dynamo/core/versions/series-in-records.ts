/**
 * Deduplicates offline edits at their coordinator. A *series* is a device's successive edits of one
 * key, which its outbox coalesces into one put. The put carries a high-water mark of the series
 * (`series.ts`), so an earlier edit that arrives later is recognised as superseded.
 */
import { writerOf, type RequestId } from '../identifiers.ts'
import type { Seen, Sibling, StoredRecord, SupersededWrite } from './record.ts'
import { unknownDot } from './dot.ts'
import { isSeries } from './series.ts'

/**
 * Adds a put's series markers to the writes that it supersedes, so that the record remembers them.
 */
export function withSeries(seen: Seen, series: readonly RequestId[]): Seen {
  if (series.length === 0) return seen
  return {
    context: seen.context,
    writes: [
      ...seen.writes,
      ...series.filter(isSeries).map(request => ({ request, dot: unknownDot }))
    ]
  }
}

/**
 * The sibling that has superseded the edit at the end of the first of these series, or a later edit
 * of that series.
 */
export function afterSeries(
  { siblings }: StoredRecord,
  [edit]: readonly RequestId[]
): Sibling | undefined {
  if (edit === undefined) return undefined
  const reaches = ({ request }: SupersededWrite): boolean =>
    request >= edit && isSeries(request) && request.startsWith(writerOf(edit))
  return siblings.find(({ superseded }) => superseded.some(reaches))
}
