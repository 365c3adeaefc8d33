/** The actions of a device as its peer sees them: a state, two counts, and the problems. */
import { equalBytes } from '../../core/bytes/bytes.ts'
import { StoreError } from '../../core/errors.ts'
import type { PartWork, Problem } from '../../store/api/parts.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { SyncState } from '../../store/api/sync.ts'
import { live, type Live } from '../../support/live.ts'
import { following } from '../parts/work.ts'
import { actionsIn } from './stored.ts'
import type { ActionProblem, ActionsState, RefusedAction } from './types.ts'

export interface ActionsOfPage {
  readonly peer: Peer
  readonly inboxKey: Uint8Array
  readonly state: Live<ActionsState>
  /** False until the tab has read the inbox, which may have actions of an earlier page. */
  readonly isKnown: Live<boolean>
  readonly retry: (action: RefusedAction) => Promise<void>
  readonly dismiss: (id: string) => Promise<void>
}

export function workOfActions(page: ActionsOfPage): Live<PartWork> {
  const { peer, inboxKey, state, isKnown } = page
  const writes = peer.sync()
  // The state of a waiting action also changes when the device loses its servers.
  const members = live<unknown>(undefined, (set, signal) =>
    peer.addEventListener('members:changed', set, { signal })
  )
  let last: { readonly from: readonly unknown[]; readonly work: PartWork } | undefined
  return following([state, isKnown, writes, members, peer.refused()], () => {
    const { waiting, refused } = state.snapshot()
    const where = stateOf(state.snapshot(), isKnown.snapshot(), peer)
    const refusedWrites = peer.refused().snapshot()
    const from = [waiting, refused, where, refusedWrites]
    if (last?.from.every((each, at) => each === from[at]) === true) return last.work
    // A write of the inbox that the owners have refused is in no view, and has actions too.
    const unseen = new Set(
      refusedWrites
        .filter(({ keys }) => keys.some(key => equalBytes(key, inboxKey)))
        .flatMap(({ values: [bytes] }) => (bytes === undefined ? [] : actionsIn(bytes)))
        .map(({ id }) => id)
    )
    for (const { id } of [...waiting, ...refused]) unseen.delete(id)
    const work = {
      state: where,
      unsent: waiting.length,
      refused: refused.length + unseen.size,
      problems:
        last?.from[1] === refused
          ? last.work.problems
          : refused.map(action => problemOf(action, page)),
      key: inboxKey
    }
    last = { from, work }
    return work
  })
}

function stateOf({ waiting, refused }: ActionsState, isKnown: boolean, peer: Peer): SyncState {
  if (refused.length > 0) return 'refused'
  if (waiting.length === 0 && isKnown) return 'on the server'
  return peer.status().state === 'isolated' ? 'waiting for the network' : 'saved here'
}

function problemOf(action: RefusedAction, { retry, dismiss }: ActionsOfPage): Problem {
  const { id, name, code, reason } = action
  const problem: ActionProblem = {
    id,
    kind: 'action',
    action,
    // A rule's reason is the app's own text for its users.
    reason: code === 'rule' ? reason : 'A request could not be carried out.',
    error: new StoreError(
      'ERR_FORBIDDEN',
      `The action ${JSON.stringify(name)} was refused as '${code}': ${reason}`,
      { details: { id, refusal: code } }
    ),
    retry: () => retry(action),
    discard: () => dismiss(id)
  }
  return problem
}
