/**
 * Keeps a replaced value hidden when the local view merges a new record into the one that it has.
 * Usually a record's context shows that a value was replaced. But some siblings stay in the record,
 * and are hidden only because another sibling names their request in `superseded`. For example:
 *
 * 1. A client sends the write A twice, and two coordinators store it under two dots.
 * 2. The user replaces A with B. B's context has only the first dot, so the second copy of A stays
 *    in the record. It is hidden because B names A's request.
 * 3. The user replaces B with C. The page of the feed that brings C leaves out C's `superseded`, to
 *    save space.
 *
 * After a plain merge nothing would name A any more, and the user would see A again beside C. A
 * second dot is not the only cause. If B's coordinator had not received A when it stored B, then
 * too A is hidden only because B names it.
 */
import { supersededWritesMax } from '../../../dynamo/core/limits.ts'
import {
  emptyRecord,
  maximalSiblings,
  type Sibling,
  type WholeRecord
} from '../../../dynamo/core/versions/record.ts'

/**
 * `known` is the record that the local view has. `written` is a new record from an acknowledgement
 * or a feed, whose `superseded` lists may be incomplete. Returns `written` with the hidden writes
 * of `known` added to those lists. The caller merges the result into `known`.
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
