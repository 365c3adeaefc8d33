/**
 * Lets code see the values that this tab has written. Like `own-write-calls.ts`, it wraps
 * `engineLink.call`. The value of an update or a batch is no input of that call, but an answer of
 * the caller's `back`, so that is wrapped too.
 */
import type { SiblingInfo } from '../api/requests.ts'
import type { BatchCall, BatchKey } from '../sync/requests/batch.ts'
import type { PlannedWrite, UpdateRound } from '../sync/requests/update.ts'
import type { PublicPeer } from './peer.ts'
import type { CallName } from './service/call-table.ts'

export interface OwnValue {
  readonly key: Uint8Array
  readonly value: Uint8Array
  /** What the value was made from. A plain put has read nothing. */
  readonly siblings: readonly SiblingInfo[]
}

type Call = (name: CallName, caller: object, ...input: readonly unknown[]) => unknown
type UpdateBack = (round: UpdateRound) => Promise<PlannedWrite>

/** Calls `written` for each value of a call that has resolved, before its caller hears of it. */
export function onOwnValues(peer: object, written: (value: OwnValue) => void): void {
  // An import of the class would put the whole store into a script that may have no peer. An app's
  // test double of a peer has no internals.
  const { engineLink } =
    (peer.constructor as Partial<typeof PublicPeer>).internalsOf?.(peer as PublicPeer) ?? {}
  if (engineLink === undefined) return
  const call = engineLink.call.bind(engineLink) as Call
  const reporting: Call = (name, caller, ...input) => {
    if (name !== 'put' && name !== 'update' && name !== 'batch') return call(name, caller, ...input)
    const values: OwnValue[] = []
    const answer = call(name, collecting(values, name, caller, input), ...input) as Promise<unknown>
    answer.then(() => values.forEach(written)).catch(() => {})
    return answer
  }
  Object.assign(engineLink, { call: reporting })
}

/** Returns the caller with which a call adds its values to `values`. */
function collecting(
  values: OwnValue[],
  name: 'put' | 'update' | 'batch',
  caller: object,
  [target, , putValue]: readonly unknown[]
): object {
  const add = (
    key: unknown,
    value: unknown,
    { siblings = [] }: Partial<UpdateRound> = {}
  ): void => {
    if (value !== undefined) values.push({ key, value, siblings } as OwnValue)
  }
  if (name === 'put') {
    add(target, putValue)
    return caller
  }
  // The engine gets the caller's own promise, so that no answer is later by a tick.
  const ofUpdate: UpdateBack = round => {
    const write = (caller as { back: UpdateBack }).back(round)
    write.then(({ value }) => add(target, value, round)).catch(() => {})
    return write
  }
  const ofBatch: BatchCall['back'] = question => {
    const writes = (caller as BatchCall).back(question)
    if (typeof question !== 'object') return writes
    const { from, rounds } = question
    const keys = (target as readonly BatchKey[]).slice(from, from + rounds.length)
    writes
      .then(made => made.forEach((write, at) => add(keys[at]?.key, write?.value, rounds[at])))
      .catch(() => {})
    return writes
  }
  return { ...caller, back: name === 'update' ? ofUpdate : ofBatch }
}
