/**
 * Finishes a back end's own changes. An action is run again after a crash, but nobody repeats a call
 * of a back end that was killed, or that a backup has only half of. So such a call leaves a note
 * while it runs, and any back end settles the team of a note that stays.
 */
import { isStoreError } from '../../core/errors.ts'
import { majorityOf } from '../agree/paxos.ts'
import { randomDigits } from './ids.ts'
import { finishLeftWork, type Worker } from './left-work.ts'
import type { Memberships } from './memberships.ts'
import type { Change, Outcome } from './roster.ts'
import { unsettledOf } from './stored.ts'

/** Nearly every call has ended by then. Settling beside one that has not does no harm. */
const callMs = 10_000

export async function changeByBackEnd(
  memberships: Memberships,
  team: string,
  change: Change
): Promise<Outcome> {
  const [{ peer }, id] = [memberships, randomDigits()]
  const notes = unsettledOf(peer)
  await notes.put(id, null, team, majorityOf(peer).write).catch((error: unknown) => {
    // Servers that take no new key may still take the removal of a member.
    if (!isStoreError(error) || error.code !== 'ERR_MAX_KEYS') throw error
  })
  const outcome = await memberships.agree(team, change, undefined, id)
  if (outcome.refusal === undefined) await memberships.settle(team, outcome.users)
  // The change is made. A note that stays only has the team settled once more.
  await notes.delete(id, null, { force: true }).catch(() => undefined)
  return outcome
}

/** Runs until the signal aborts, and never rejects. */
export function settleLeftChanges(
  parts: Worker & { readonly memberships: Memberships }
): Promise<void> {
  const { memberships } = parts
  return finishLeftWork(
    {
      list: unsettledOf(memberships.peer),
      waitMs: callMs,
      finish: (_, team) => memberships.settleAll(team)
    },
    parts
  )
}
