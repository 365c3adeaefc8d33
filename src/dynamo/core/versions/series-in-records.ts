/**
 * Deduplicates offline edits at their coordinator. A *series* is a device's successive edits of one
 * key, which its outbox coalesces into one put. The put carries a *marker*, which is a request id
 * that names the series and the number of its latest edit (`series.ts`). The record keeps that
 * marker, so an earlier edit of the series that arrives later is recognised as superseded.
 *
 * Ada edits a note three times offline, and her laptop is backed up after the second edit. Only the
 * third is sent. Later Ben restores her laptop from that backup, and the restored outbox sends the
 * second edit. The record has the marker of the third, so the second does not come back as a
 * sibling.
 */
import { writerOf, type RequestId } from '../identifiers.ts'
import type { Seen, Sibling, StoredRecord, SupersededWrite } from './record.ts'
import { unknownDot } from './dot.ts'
import { isSeries } from './series.ts'

/**
 * Adds a put's series markers to the writes that it supersedes, so that the record remembers them.
 * A put can have several markers: first that of its own series, and then one for each series from
 * an earlier run of its device that it replaces. A marker stands for writes that no coordinator has
 * numbered, so it has no dot.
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
 * Finds the sibling that has already superseded a put. The second argument is the put's markers, of
 * which only the first, its own, matters here. A sibling has superseded the put if it lists the
 * same series with the same or a higher sequence number.
 */
export function afterSeries(
  { siblings }: StoredRecord,
  [edit]: readonly RequestId[]
): Sibling | undefined {
  if (edit === undefined) return undefined
  // A marker is its series (`writerOf`) and then its sequence number, in hex of a fixed width. So
  // the markers of one series compare as texts.
  const coversEdit = ({ request }: SupersededWrite): boolean =>
    request >= edit && isSeries(request) && request.startsWith(writerOf(edit))
  return siblings.find(({ superseded }) => superseded.some(coversEdit))
}
