/**
 * Crash recovery for a back end's own changes of teams, by intent records. A page's change is an
 * action, which is run again after a crash. But nobody repeats a back end's own call, such as
 * `teams.add`, if its process was killed, or if a restored backup has only half of its writes. So
 * such a call stores an intent record while it runs, and deletes it afterwards. If a record is left
 * behind, any back end *settles* its team: it rewrites the membership lists from the team's agreed
 * state (`memberships.ts`).
 */
import { isStoreError } from '../../dynamo/core/errors.ts'
import { removalMark } from '../keys/removal-keys.ts'
import { majorityOf } from '../agree/paxos.ts'
import { randomDigits } from '../model/ids.ts'
import { processQueue, type Worker } from '../runtime/durable-queue.ts'
import type { Memberships } from './memberships.ts'
import type { Change, Outcome } from './team-state.ts'
import { unsettledOf } from './stored.ts'

/**
 * How long an intent record waits before its team is settled. Nearly every call has ended by then,
 * and settling beside one that has not does no harm.
 */
const callMs = 10_000

/**
 * Changes a team in four steps: stores the intent record, agrees on the team's new state by
 * consensus, rewrites the membership lists, and deletes the intent record.
 */
export async function changeByBackEnd(
  memberships: Memberships,
  team: string,
  change: Change
): Promise<Outcome> {
  const { peer } = memberships
  // A server whose disk is full takes an intent record only if its id is marked as a removal. The
  // record is the change's first write. So on a full disk, a change that is no removal is refused
  // before it has begun, and is not left half done.
  const isGrowth = await addsMembers(memberships, team, change)
  const isRemoval = !isGrowth && change.type !== 'invite' && change.type !== 'rename'
  const id = randomDigits() + (isRemoval ? removalMark : '')
  const intents = unsettledOf(peer)
  await intents.put(id, null, team, majorityOf(peer).write).catch((error: unknown) => {
    // Servers at their limit of keys refuse the intent record, which is a new key. A change that
    // adds no member goes on without it, since that change may need no new key.
    if (isGrowth || !isStoreError(error) || error.code !== 'ERR_MAX_KEYS') throw error
  })
  const outcome = await memberships.agree(team, change, undefined, id)
  if (outcome.refusal === undefined) await memberships.settle(team, outcome.users)
  // The change is complete, so a failure here is ignored. If the intent record stays, the team is
  // merely settled once more.
  await intents.delete(id, null, { force: true }).catch(() => undefined)
  return outcome
}

/**
 * True if a change adds a member. Its type does not tell, because `add` can also give a member a
 * lower role.
 */
async function addsMembers(
  memberships: Memberships,
  team: string,
  change: Change
): Promise<boolean> {
  // `'found'` is the founding of a team, which adds its first member.
  if (change.type !== 'add') return change.type === 'found'
  const members = new Set((await memberships.rowsOfTeam(team)).map(({ value }) => value.user))
  return change.users.some(user => !members.has(user))
}

/** Runs until the signal aborts. */
export function recoverInterruptedChanges(
  dependencies: Worker & { readonly memberships: Memberships }
): void {
  const { memberships } = dependencies
  processQueue(
    {
      list: unsettledOf(memberships.peer),
      waitMs: callMs,
      finish: (_, team) => memberships.settleAll(team)
    },
    dependencies
  )
}
