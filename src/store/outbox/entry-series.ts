/** The series (`core/versions/series.ts`) that an entry of the outbox stands for. */
import type { RequestId } from '../../core/identifiers.ts'
import { seriesMax } from '../../core/limits.ts'
import { nextInSeries, seriesOf } from '../../core/versions/series.ts'
import type { Entry } from './entry.ts'

/** Its own series comes first. An entry that has replaced no other begins one. */
export function seriesIn({ series, request }: Entry): readonly RequestId[] {
  return series.length > 0 ? series : [seriesOf(request)]
}

/**
 * A new entry takes the place of some that were never sent. It continues a series only once, and
 * only one of this run. Another copy of the folder could continue an older one too, and the owners
 * would take one of the two writes for the other.
 */
export function continueSeries(entry: Entry, replaced: readonly Entry[]): void {
  entry.isEndOfSeries = true
  const last = replaced.at(-1)
  if (last === undefined) return
  const earlier = replaced.toReversed().flatMap(seriesIn)
  const next = last.isEndOfSeries
    ? nextInSeries(earlier[0] as RequestId, entry.madeAtMs - last.madeAtMs)
    : undefined
  last.isEndOfSeries = false
  entry.series = (
    next === undefined ? [seriesOf(entry.request), ...earlier] : earlier.with(0, next)
  ).slice(0, seriesMax)
}
