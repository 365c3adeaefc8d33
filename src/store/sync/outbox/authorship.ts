/**
 * Tells which stored writes this device has made. A request id cannot tell that: it normally begins
 * with its writer's replica id, but Ben may choose one that begins with Ada's. A *dot* is minted by
 * the coordinator, and the acknowledgement tells it to the writer. So a write is Ada's only if her
 * outbox has it under that dot.
 *
 * The answer errs towards "no", because the outbox forgets its writes (`retention.ts`). A repair of
 * a moved entry asks, before it forwards an edit (`../../peer/collections/repair-rights.ts`).
 */
import { equalBytes } from '../../../dynamo/core/bytes/bytes.ts'
import { supersededWritesMax } from '../../../dynamo/core/limits.ts'
import { compareDots, formatDot } from '../../../dynamo/core/versions/dot.ts'
import type { Sibling, SupersededWrite } from '../../../dynamo/core/versions/record.ts'
import type { OutboxEntry } from './entry.ts'

/** The entry's write and its `ownPast`, as far as they have dots. The latest comes first. */
function writesOf({ request, receipt, echo, ownPast }: OutboxEntry): readonly SupersededWrite[] {
  const dot = receipt?.dot ?? echo
  return dot === undefined ? ownPast : [{ request, dot }, ...ownPast]
}

/** Call when `later` takes the place of `earlier`. A sibling lists no more writes than stay here. */
export function passOnOwnPast(earlier: OutboxEntry, later: OutboxEntry): void {
  later.ownPast = [...later.ownPast, ...writesOf(earlier)].slice(0, supersededWritesMax)
}

/**
 * Takes the outbox entries and the siblings of one key. Returns the dots of this device's writes
 * among those siblings, and among the writes that they have superseded.
 */
export function ownDotsAmong(
  entries: readonly OutboxEntry[],
  siblings: readonly Sibling<Uint8Array>[]
): readonly string[] {
  const made = entries.flatMap(writesOf)
  const wasMadeHere = ({ request, dot }: SupersededWrite): boolean =>
    made.some(each => each.request === request && compareDots(each.dot, dot) === 0)
  // If Ben has taken Ada's next request id, the owners acknowledge her write as a repetition, with
  // the dot of his. So a sibling must have her bytes too.
  const hasOwnValue = ({ value }: Sibling<Uint8Array>): boolean =>
    entries.some(each => value && each.value && equalBytes(each.value, value))
  return siblings
    .filter(hasOwnValue)
    .flatMap(sibling => [sibling, ...sibling.superseded])
    .filter(wasMadeHere)
    .map(({ dot }) => formatDot(dot))
}
