/**
 * Erases the actions of a user who is locked out. Her claims stay, because the seat that one of them
 * has booked stays too.
 */
import { rangeLimitMax } from '../../dynamo/core/limits.ts'
import type { Peer } from '../../store/api/peer.ts'
import { pause } from '../../store/support/pause.ts'
import {
  answersList,
  begunList,
  crashNotesKey,
  decisionKey,
  inboxGroups,
  inboxList,
  stepKey,
  stuckList
} from '../keys/action-keys.ts'
import { realSurroundings } from '../../store/support/surroundings.ts'
import { utf8 } from '../../store/support/text.ts'
import { userInKey } from '../../store/support/user-name.ts'
import { majorityOf } from '../agree/paxos.ts'

interface Deps {
  readonly peer: Peer
  readonly signal: AbortSignal
  readonly namesUnder: (
    peer: Peer,
    kind: 'lists' | 'keys',
    prefix: Uint8Array,
    signal: AbortSignal
  ) => AsyncIterable<Uint8Array>
}

/** How long an action that has begun may take to end, and how often that is looked at. */
const endingMs = { most: 90_000, every: 200 }

export async function stuckActionsOf(deps: Deps, user: string): Promise<number> {
  return (await itemsOf(deps, stuckList, user)).filter(item => !item.includes('/')).length
}

export async function eraseActionsOf(deps: Deps, user: string): Promise<void> {
  const { peer, namesUnder, signal } = deps
  const [name, options] = [userInKey(user), { w: majorityOf(peer).write.w, signal }]
  const forced = { ...options, force: true }
  const eraseItems = async (list: string): Promise<void> => {
    for (const item of await itemsOf(deps, list, user))
      await peer.delete([list, item], null, forced)
  }
  for (const group of inboxGroups) await eraseItems(inboxList(group))
  await begunOnesEnded(deps, user)
  for (const list of [begunList, stuckList]) await eraseItems(list)
  for await (const list of namesUnder(peer, 'lists', utf8(answersList(name)), signal))
    await peer.deleteList(list, options)
  for (const prefix of [decisionKey(name), crashNotesKey(name), stepKey(name, '').slice(0, -1)])
    for await (const key of namesUnder(peer, 'keys', utf8(prefix), signal))
      await peer.delete(key, null, forced)
}

/** An order that is half paid should be completed. One that is stuck may never be. */
async function begunOnesEnded(deps: Deps, user: string): Promise<void> {
  const untilMs = realSurroundings.monotonicMs() + endingMs.most
  const sendersIn = async (list: string): Promise<readonly string[]> =>
    (await itemsOf(deps, list, user)).map(item => item.slice(0, item.lastIndexOf(':')))
  while (realSurroundings.monotonicMs() < untilMs) {
    const [begun, stuck] = [await sendersIn(begunList), await sendersIn(stuckList)]
    if (begun.every(sender => stuck.includes(sender))) return
    await pause(realSurroundings, endingMs.every, deps.signal)
  }
}

/** These items begin with their sender, which is `USER:PEER_ID`. */
async function itemsOf({ peer, signal }: Deps, list: string, user: string): Promise<string[]> {
  const name = userInKey(user)
  const options = { ...majorityOf(peer).read, to: `${name};`, limit: rangeLimitMax, signal }
  const items: string[] = []
  for (let from: Uint8Array | undefined = utf8(`${name}:`); from !== undefined;) {
    const { entries, next } = await peer.range(list, { ...options, from, bytesMax: 4_000_000 })
    items.push(...entries.flatMap(({ itemText }) => itemText ?? []))
    from = next
  }
  return items
}
