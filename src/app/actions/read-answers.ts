/** How a back end finds the answers to some actions of one device. */
import { rangeLimitMax } from '../../dynamo/core/limits.ts'
import type { RangeEntry } from '../../store/api/requests.ts'
import { answersList } from '../keys/action-keys.ts'
import { textOf } from '../../store/support/text.ts'
import { majorityOf, type ProposerDeps } from '../agree/paxos.ts'

/** Ids sort by time, so one range has them all, unless the device's clock was set in between. */
export async function readAnswers(
  { peer, signal }: ProposerDeps,
  sender: string,
  ids: readonly string[]
): Promise<ReadonlyMap<string, RangeEntry>> {
  const [wanted, found] = [new Set(ids), new Map<string, RangeEntry>()]
  for (let open = ids.toSorted(); open.length > 0;) {
    const limit = Math.min(2 * open.length, rangeLimitMax)
    const bounds = { from: open[0], to: `${open.at(-1)}:`, limit }
    const options = { ...majorityOf(peer).read, ...bounds, signal }
    const { entries, next } = await peer.range(answersList(sender), options)
    for (const entry of entries) {
      const { itemText: id = '' } = entry
      if (wanted.has(id)) found.set(id, entry)
    }
    const rest = next && textOf(next)
    open = rest === undefined ? [] : open.filter(id => id >= rest)
  }
  return found
}
