/**
 * Decides whether a client's write has missed the move of its entry (`dynamo/core/move-traces.ts`).
 * Ben corrects an expense offline, while Ada moves it to "approved". Stored at the source, his *late
 * edit* would revive the expense there, and only a device with his rights could take it to
 * "approved". So a coordinator that has the move's tombstone refuses it. The edit then stays on
 * Ben's device, which *redirects* it (`store/peer/collections/redirects.ts`).
 *
 * A move is refused in the same way if it has missed an edit or another move. Its device then joins
 * the two copies, and sends the tombstone again.
 */
import {
  isMoveTombstone,
  moveMissedBy,
  moveTombstone,
  supersedeCommonWrite
} from '../../core/move-traces.ts'
import { isClosedMove, movedReasons } from '../../core/move-refusals.ts'
import {
  maximalSiblings,
  mergeRecords,
  type Sibling,
  type StoredRecord,
  type WholeRecord
} from '../../core/versions/record.ts'
import { withoutYieldingRewrites } from '../../core/versions/rewrites.ts'
import type { Verdict } from '../../core/write-check.ts'

/** The refusal of the write in `delta`, if it has missed a move that `before` knows of. */
export function lateWriteVerdict(before: StoredRecord, delta: WholeRecord): Verdict | undefined {
  const [written] = delta.siblings
  if (written === undefined) return undefined
  const isFirstTry = firstTries.includes(written.expiresAtMs)
  const mayBeLate = written.value === undefined ? isFirstTry : before.siblings.some(isMoveTombstone)
  if (!mayBeLate) return undefined
  const merged = mergeRecords(before, delta)
  // A write that changes no value, such as a dismissal, yields to the move's tombstone, and is not
  // stored. Its redirect would be an ordinary write, and so would win over a delete of the entry.
  const isWritten = ({ request }: Sibling): boolean => request === written.request
  if (merged.siblings.some(isWritten) && !withoutYieldingRewrites(merged).siblings.some(isWritten))
    return undefined
  const after = maximalSiblings(merged)
  const stays = ({ request }: Sibling): boolean => after.some(each => each.request === request)
  const related = maximalSiblings(before).filter(each => supersedeCommonWrite(each, written))
  const moves = related.filter(isMoveTombstone)
  // Whoever has read only tombstones at this key writes a new entry. Any other writer has missed a
  // delete, or builds on a late edit that a server had taken before it knew of the move.
  const hasMissedMove =
    moves.length > 0 &&
    related.some(each =>
      stays(each) ? each.value === undefined : moveMissedBy(each, moves) !== undefined
    )
  const isMove = written.value === undefined
  const hasMissedEdit = isMove && related.some(each => each.value !== undefined && stays(each))
  if (!hasMissedMove && !hasMissedEdit) return undefined
  const isFinal = !isMove && moves.some(isClosedMove)
  return { status: 'rejected', reason: isFinal ? movedReasons.final : movedReasons.redirect }
}

/** The marks of the moves that may be refused. A tombstone that is sent again has another. */
const firstTries: readonly (number | undefined)[] = [
  moveTombstone.followed,
  moveTombstone.closed,
  moveTombstone.ofCodec
]
