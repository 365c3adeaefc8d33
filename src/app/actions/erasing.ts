/**
 * Deletes what is stored about the actions of a user whose account is being erased, and who is
 * already locked out. That is her *inboxes* (her devices' queues of actions), the *decisions* to
 * accept or refuse each action, the *crash markers* that count a back end's crashes during a
 * decision, the saved results of each action's steps, and the *answers* for her devices.
 *
 * Her *claims* stay. A claim is a unique name that an action has taken (`claims.ts`), so a seat
 * that she has booked stays booked.
 */
import { rangeLimitMax } from '../../dynamo/core/limits.ts'
import type { Peer } from '../../store/api/peer.ts'
import { pause } from '../../store/support/pause.ts'
import {
  answersList,
  begunList,
  crashMarkersKey,
  decisionKey,
  inboxScopes,
  inboxList,
  stepKey,
  stuckList
} from '../keys/action-keys.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { utf8 } from '../../store/support/text.ts'
import { userInKey } from '../../store/support/user-name.ts'
import { majorityOf } from '../agree/paxos.ts'

interface Dependencies {
  readonly peer: Peer
  readonly signal: AbortSignal
  readonly namesUnder: (
    peer: Peer,
    kind: 'lists' | 'keys',
    prefix: Uint8Array,
    signal: AbortSignal
  ) => AsyncIterable<Uint8Array>
}

/** How long to wait for an action that has begun, and how often to poll. */
const drainMs = { timeout: 90_000, poll: 200 }

/**
 * Counts the user's *stuck* actions, which are those that keep failing. `stuckList` also has the
 * operator's orders to retry or abandon them. Those items contain a slash, and are not counted.
 */
export async function stuckActionsOf(dependencies: Dependencies, user: string): Promise<number> {
  return (await itemsOf(dependencies, stuckList, user)).filter(item => !item.includes('/')).length
}

export async function eraseActionsOf(dependencies: Dependencies, user: string): Promise<void> {
  const { peer, namesUnder, signal } = dependencies
  const name = userInKey(user)
  const options = { w: majorityOf(peer).write.w, signal }
  const forced = { ...options, force: true }
  const eraseItems = async (list: string): Promise<void> => {
    for (const item of await itemsOf(dependencies, list, user))
      await peer.delete([list, item], null, forced)
  }
  // The inboxes go first, so that no further action begins.
  for (const scope of inboxScopes) await eraseItems(inboxList(scope))
  await awaitBegunActions(dependencies, user)
  for (const list of [begunList, stuckList]) await eraseItems(list)
  for await (const list of namesUnder(peer, 'lists', utf8(answersList(name)), signal))
    await peer.deleteList(list, options)
  // Given only the user's name, these functions return the prefix of her keys. `slice` cuts off the
  // colon that `stepKey` puts before the step's hash.
  for (const prefix of [decisionKey(name), crashMarkersKey(name), stepKey(name, '').slice(0, -1)])
    for await (const key of namesUnder(peer, 'keys', utf8(prefix), signal))
      await peer.delete(key, null, forced)
}

/**
 * Waits for the user's actions that have begun, since an action that is half done, such as a
 * purchase that has charged her card, should be completed. It does not wait for a device with a
 * stuck action, which may never complete.
 */
async function awaitBegunActions(dependencies: Dependencies, user: string): Promise<void> {
  const deadlineMs = realEnvironment.monotonicMs() + drainMs.timeout
  // An item's name begins with its *sender*, the device that has sent the action. The sender ends
  // at the last colon.
  const sendersIn = async (list: string): Promise<readonly string[]> =>
    (await itemsOf(dependencies, list, user)).map(item => item.slice(0, item.lastIndexOf(':')))
  while (realEnvironment.monotonicMs() < deadlineMs) {
    const begun = await sendersIn(begunList)
    const stuck = await sendersIn(stuckList)
    if (begun.every(sender => stuck.includes(sender))) return
    await pause(realEnvironment, drainMs.poll, dependencies.signal)
  }
}

/**
 * Returns the user's items in a list. Each begins with its sender, which is `USER:PEER_ID`. The
 * range ends at `USER;`, because `;` is the character after `:`.
 */
async function itemsOf(
  { peer, signal }: Dependencies,
  list: string,
  user: string
): Promise<string[]> {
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
