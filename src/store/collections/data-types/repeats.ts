/**
 * An edit that is retried through a peer which cannot see its first attempt is made twice, under two actors. A merge of both would count
 * it twice. So where the attempts meet, one of them is left out, unless it also has other edits that the rest lacks.
 */
import { Counts } from '../../../core/counts.ts'
import { withoutValue, type RequestId } from '../../../core/identifiers.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import { hasSeen } from './actors.ts'
import type { DotStore } from './dot-store.ts'

/** `writes` has the sibling of each store. */
export function withoutRepeats(stores: readonly DotStore[], writes: readonly SiblingInfo[]): readonly DotStore[] {
  if (stores.length < 2) return stores
  const names = writes.map(({ requestId }) => withoutValue(requestId as RequestId))
  const attempts = new Counts<string>()
  for (const name of names) attempts.add(name, 1)
  let kept = stores
  for (const [index, name] of names.entries()) {
    if (attempts.get(name) === 1 && writes[index]?.isRepeated !== true) continue
    const others = kept.filter(other => other !== stores[index])
    if (!addsOneEdit(stores[index] as DotStore, others)) continue
    kept = others
    attempts.add(name, -1)
  }
  return kept
}

/** In a type that counts, every edit has a dot. So a store that is one dot ahead has nothing new but its own edit. */
function addsOneEdit({ seen }: DotStore, others: readonly DotStore[]): boolean {
  const isKnown = (actor: string, counter: number): boolean => others.some(other => hasSeen(other.seen, [actor, counter, 0, '']))
  const [ahead, another] = [...seen].filter(([actor, counter]) => !isKnown(actor, counter))
  return ahead !== undefined && another === undefined && isKnown(ahead[0], ahead[1] - 1)
}
