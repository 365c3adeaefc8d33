/**
 * Drops the large *payloads* of a finished action. An action is a request from a device to the
 * app's server. The app's `decide` accepts it with a plan, or refuses it. The app's `apply` then
 * carries the plan out in steps, and the device gets an *answer*. The payloads are the plan and the
 * results of the steps.
 *
 * The decision and the result of each step are stored as *records*. They stay for 60 days and count
 * in no quota, so a user who sends documents by actions could otherwise store any amount. Only the
 * payloads go. The records themselves must stay, because a back end that has stalled in the middle
 * of the action may wake up, and must find that the action and its steps are done.
 */
import { majorityOf, Proposer } from '../agree/paxos.ts'
import { decisionKey } from '../keys/action-keys.ts'
import type { Attempt } from './attempt.ts'
import { recordWithoutResult } from './step-record.ts'
import { anyJson, keptPayloadBytesMax, type Decision } from './stored.ts'

/**
 * Call this only when a majority of the owners has stored the answer. Until then, another back end
 * may have to finish the action, and needs the payloads for that.
 */
export async function dropPayloads(attempt: Attempt, decision: Decision): Promise<void> {
  const { dependencies, name, retryState, expiresAt } = attempt
  const { peer, signal } = dependencies
  if (decision.refusal !== undefined) return
  if (anyJson.encode(decision.plan ?? null).length > keptPayloadBytesMax)
    await new Proposer<Decision>(dependencies, decisionKey(name), expiresAt).propose(withoutPlan)
  const { read, write } = majorityOf(peer)
  for (const key of retryState.largeRecords)
    await peer.update(key, () => recordWithoutResult, { ...read, ...write, expiresAt, signal })
}

/**
 * Marks an accepted decision as done, and drops what only `apply` needs: the plan, and the salt for
 * the request ids of its updates. A refusal has no plan, and stays as it is.
 */
function withoutPlan(decision: Decision | undefined): Decision | undefined {
  if (decision === undefined || decision.refusal !== undefined) return decision
  const { plan: _plan, salted: _salted, ...rest } = decision
  return { ...rest, isDone: true }
}
