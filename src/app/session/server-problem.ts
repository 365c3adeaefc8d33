/**
 * Adds "the server has lost its data" to a session's problems, as when the server was started on an
 * empty or wrong data folder. It tells the user why nothing is sent.
 */
import type { StoreError } from '../../dynamo/core/errors.ts'
import type { Peer } from '../../store/api/peer.ts'
import { cell, type Live } from '../../store/support/live.ts'
import { following } from '../runtime/work.ts'
import type { ServerProblem, SessionProblem } from './types.ts'

/**
 * `workProblems` are those of the device's own work, such as refused writes. A server refuses a
 * device if it has lost the data that the device has synced with it. `lostData` has that refusal
 * for as long as it lasts. The problem's `discard` only hides this one refusal, so a later one is
 * listed again.
 */
export function withServerProblem(
  workProblems: Live<readonly SessionProblem[]>,
  lostData: Live<StoreError | undefined>,
  peer: Peer
): Live<readonly SessionProblem[]> {
  const dismissed = cell<StoreError | undefined>(undefined)
  const problemOf = (refusal: StoreError): ServerProblem => ({
    id: 'server',
    kind: 'server',
    reason: 'The server has lost its data. Your work stays on this device until it is restored.',
    error: refusal,
    // A retry asks the server for a new ticket. If the server refuses again, the problem stays
    // listed.
    retry: () => peer.renewTicket().catch(() => undefined),
    discard: async () => dismissed.set(refusal)
  })
  // A snapshot must be the same array until something changes, or React would render for ever.
  let last: { work: unknown; error: StoreError; all: readonly SessionProblem[] } | undefined
  return following([workProblems, lostData, dismissed], () => {
    const work = workProblems.snapshot()
    const error = lostData.snapshot()
    if (error === undefined || error === dismissed.snapshot()) return work
    if (last?.work !== work || last.error !== error)
      last = { work, error, all: [...work, problemOf(error)] }
    return last.all
  })
}
