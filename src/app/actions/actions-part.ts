/**
 * Reports a device's actions to its peer as a `DevicePart`: a sync state, the counts of waiting and
 * refused actions, and their problems. A `DevicePart` is a component with unsent work of its own,
 * which counts in the device's overall sync state. A device queues its actions in its *inbox*,
 * which is one stored value under `inboxKey`.
 */
import { equalBytes } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { PartWork, Problem } from '../../store/api/parts.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { SyncState } from '../../store/api/sync.ts'
import { live, type Live } from '../../store/support/live.ts'
import { following } from '../runtime/work.ts'
import { actionsIn, lackReason } from './stored.ts'
import type { ActionProblem, ActionsState, RefusedAction, SentAction } from './types.ts'

export interface ActionsOfPage {
  readonly peer: Peer
  readonly inboxKey: Uint8Array
  readonly state: Live<ActionsState>
  /** False until the tab has read the inbox, which may have actions of an earlier page. */
  readonly isKnown: Live<boolean>
  /** True while a call of `send` is under way in this tab. */
  readonly isSaving: Live<boolean>
  readonly retry: (action: RefusedAction) => Promise<void>
  readonly dismiss: (id: string) => Promise<void>
}

const inputNames = ['waiting', 'refused', 'stuck', 'syncState', 'refusedWrites'] as const
type WorkInputs = Readonly<Record<(typeof inputNames)[number], unknown>>

export function workOfActions(page: ActionsOfPage): Live<PartWork> {
  const { peer, inboxKey, state, isKnown, isSaving } = page
  const writes = peer.sync()
  // A waiting action is `'waiting for the network'` while the device reaches no server. This live
  // value has no content, and only causes a recomputation when the members change.
  const members = live<unknown>(undefined, (set, signal) =>
    peer.addEventListener('members:changed', set, { signal })
  )
  // Memoised, so that subscribers get the same object while nothing has changed.
  let last: { readonly inputs: WorkInputs; readonly work: PartWork } | undefined
  return following([state, isKnown, isSaving, writes, members, peer.refused()], () => {
    const { waiting, refused, stuck } = state.snapshot()
    const syncState = isSaving.snapshot()
      ? 'saving'
      : stateOf(state.snapshot(), isKnown.snapshot(), peer)
    const refusedWrites = peer.refused().snapshot()
    const inputs = { waiting, refused, stuck, syncState, refusedWrites }
    const isUnchanged = (name: keyof WorkInputs): boolean => last?.inputs[name] === inputs[name]
    if (last !== undefined && inputNames.every(isUnchanged)) return last.work

    // The servers may refuse the write of the inbox itself. The device then hides that write, so
    // its actions are neither in `waiting` nor in `refused`. They are counted as refused here.
    const unlisted = new Set(
      refusedWrites
        .filter(({ keys }) => keys.some(key => equalBytes(key, inboxKey)))
        .flatMap(({ values: [bytes] }) => (bytes === undefined ? [] : actionsIn(bytes)))
        .map(({ id }) => id)
    )
    for (const { id } of [...waiting, ...refused]) unlisted.delete(id)
    const hasSameProblems = isUnchanged('refused') && isUnchanged('stuck')
    const work = {
      state: syncState,
      unsent: waiting.length,
      refused: refused.length + unlisted.size,
      problems: last && hasSameProblems ? last.work.problems : problemsOf(refused, stuck, page),
      key: inboxKey
    }
    last = { inputs, work }
    return work
  })
}

function problemsOf(
  refused: readonly RefusedAction[],
  stuck: SentAction | undefined,
  page: ActionsOfPage
): readonly Problem[] {
  const problems = refused.map(action => problemOf(action, page))
  return stuck ? [...problems, stuckProblem(stuck)] : problems
}

function stateOf({ waiting, refused }: ActionsState, isKnown: boolean, peer: Peer): SyncState {
  if (refused.length > 0) return 'refused'
  if (waiting.length === 0 && isKnown) return 'on the server'
  return peer.status().state === 'isolated' ? 'waiting for the network' : 'saved here'
}

const reasons = {
  input: 'A request was not valid.',
  unknown: 'The server does not know a request of this version of the app.',
  failed: 'A request has failed at the server. It may work if you try again.',
  conflict: 'A request has clashed with another one.',
  old: 'A request is too old, and may have been carried out already.'
} as const

function problemOf(action: RefusedAction, { retry, dismiss }: ActionsOfPage): Problem {
  const { id, name, code, reason } = action
  // Ada's order was charged, and abandoned at a later step. A retry is a new action, whose steps have
  // new ids, and would charge her again. What an action has stored before a restore lost it is gone.
  const canRetry = code !== 'abandoned' || action.isLost === true
  const problem: ActionProblem = {
    id,
    kind: 'action',
    action,
    // If a rule has refused the action, the reason is the app's own text for its users. It is shown
    // as it is, and so are the library's own reasons that say more than their code. Other codes get
    // a fixed text.
    reason:
      code === 'rule' || code === 'abandoned' || reason.startsWith(lackReason)
        ? reason
        : reasons[code],
    error: new StoreError(
      'ERR_FORBIDDEN',
      `The action ${JSON.stringify(name)} was refused as '${code}': ${reason}`,
      { details: { id, refusal: code } }
    ),
    canRetry,
    retry: () => (canRetry ? retry(action) : Promise.reject(partlyDoneError(action))),
    discard: () => dismiss(id)
  }
  return problem
}

const partlyDoneError = ({ id }: RefusedAction): StoreError =>
  new StoreError(
    'ERR_USAGE',
    'This request may be partly done, and trying it again could repeat those parts. Discard it. ' +
      'To repeat it all the same, send it as a new action.',
    { details: { id } }
  )

function stuckProblem(action: SentAction): Problem {
  const { id, name } = action
  const reason = 'A request keeps failing at the server, and later ones wait for it.'
  const error = new StoreError(
    'ERR_ACTION_STUCK',
    `The action ${JSON.stringify(name)} keeps failing. It may be partly done, so only an operator ` +
      'can abandon it.',
    { details: { id } }
  )
  const problem: ActionProblem = {
    id,
    kind: 'action',
    action: { ...action, code: 'stuck', reason },
    reason,
    error,
    canRetry: false,
    // Retrying does nothing: the back ends go on trying the action, and sending it again would run
    // it twice.
    retry: () => Promise.resolve(),
    discard: () => Promise.reject(error)
  }
  return problem
}
