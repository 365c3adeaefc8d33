/** Reads the stored results (*answers*) of some actions of one device, by quorum range reads. */
import { rangeLimitMax } from '../../dynamo/core/limits.ts'
import type { RangeEntry } from '../../store/api/requests.ts'
import { answersList } from '../keys/action-keys.ts'
import { textOf } from '../../store/support/text.ts'
import { majorityOf, type ProposerDependencies } from '../agree/paxos.ts'

/**
 * Returns the answers by id. Ids sort by the time of sending, so the wanted ones are usually
 * adjacent, and one range read finds them all. If the device's clock was changed, many other
 * answers may lie between them. Each further read then skips ahead to the next wanted id.
 */
export async function readAnswers(
  { peer, signal }: ProposerDependencies,
  sender: string,
  ids: readonly string[]
): Promise<ReadonlyMap<string, RangeEntry>> {
  const wanted = new Set(ids)
  const found = new Map<string, RangeEntry>()
  for (let remaining = ids.toSorted(); remaining.length > 0;) {
    // Twice the number of wanted answers leaves room for some others between them.
    const limit = Math.min(2 * remaining.length, rangeLimitMax)
    // The upper bound is exclusive, so the `:` makes the range include the last id.
    const bounds = { from: remaining[0], to: `${remaining.at(-1)}:`, limit }
    const options = { ...majorityOf(peer).read, ...bounds, signal }
    const { entries, next } = await peer.range(answersList(sender), options)
    for (const entry of entries) {
      const { itemText: id = '' } = entry
      if (wanted.has(id)) found.set(id, entry)
    }
    const rest = next && textOf(next)
    remaining = rest === undefined ? [] : remaining.filter(id => id >= rest)
  }
  return found
}
