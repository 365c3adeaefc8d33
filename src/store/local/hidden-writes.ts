/**
 * Keeps a replaced value hidden. Some siblings are hidden only because another one names their
 * request: the second dot of a retry, and a write that the coordinator of its successor did not
 * know. When that other one is replaced in turn, its successor has to name them.
 */
import { supersededWritesMax } from '../../core/limits.ts'
import {
  emptyRecord,
  maximalSiblings,
  type Sibling,
  type WholeRecord
} from '../../core/versions/record.ts'

/**
 * The record to merge into `held` for one that may have come without its names, from an
 * acknowledgement or a feed.
 */
export function withHiddenWritesNamed(
  written: WholeRecord,
  known: WholeRecord = emptyRecord
): WholeRecord {
  if (known.siblings.length < 2) return written
  const shown = new Set(maximalSiblings(known).map(({ request }) => request))
  const hidden = known.siblings.flatMap(({ request, dot }) =>
    shown.has(request) ? [] : [{ request, dot }]
  )
  const named = (sibling: Sibling<Uint8Array>): Sibling<Uint8Array> => ({
    ...sibling,
    superseded: [...sibling.superseded, ...hidden].slice(0, supersededWritesMax)
  })
  return { context: written.context, siblings: written.siblings.map(named) }
}
