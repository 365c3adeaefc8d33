/**
 * Carries out an owner's change to a group. Whoever has the group's invite *link* can read and
 * write it, so to remove Cy, Ada must move everybody else to a new link. A change of roles or of
 * relays takes the same steps:
 *
 * 1. Download the old link's mailbox. It may have the first write of a newcomer, who would
 *    otherwise be left out, or the last edit of a lost phone.
 * 2. Commit a *roster*, the signed announcement of the new link, by a compare-and-swap at a relay.
 *    Nothing changes before the commit, or is undone after it.
 * 3. Move to the new link, as every member does, and clean up (`../rosters/link-cleanup.ts`).
 *
 * Who stays is up to a *decision* (`roles.ts`), which builds on the roster and on the *cards*, the
 * devices' entries in the group's list of people.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Peer } from '../../../store/api/peer.ts'
import { reasonOf } from '../../../store/support/text.ts'
import { currentEntries, directoryOf } from '../cards/directory.ts'
import type { PeopleHost } from '../records/host.ts'
import { syncInvitations, withInvitations } from '../invitations/invitation-sync.ts'
import { mayHaveRequests } from '../lockouts/lockout-watch.ts'
import { collectRequests } from '../lockouts/lockout-register.ts'
import { groupWithId, isOwner, mustOwn, rosterOf } from '../records/membership.ts'
import type { Decide } from '../rosters/decision.ts'
import { attemptsMax, busyError } from '../formats/register.ts'
import { checkRoster, commit, isBehind, type RosterCheck } from '../rosters/roster-sync.ts'
import { draftOf, type Draft, type Plan } from '../rosters/roster-plan.ts'
import { eraseOldMailboxes, visitForwards } from '../rosters/link-cleanup.ts'

/** Runs the three steps, and starts again if another device of the owner commits first. */
export async function changeRoster(
  host: PeopleHost,
  id: string,
  decide: Decide,
  isForced: boolean
): Promise<void> {
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const check = await checkRoster(host, id)
    const owner = mustOwn(check.group)
    const draft = await prepare(host, check, decide, isForced)
    if (draft === 'outdated') continue
    try {
      // A call that is repeated after a failure has nothing to commit, but may have to clean up.
      if (draft === 'unchanged' || (await commit(host, check, owner, draft)))
        return await finish(host, id)
    } catch (cause) {
      const message = `The change may not be at every relay yet. Open the group again when they can be reached. ${reasonOf(cause)}`
      throw new StoreError('ERR_MAILBOX', message, { cause, outcome: 'indeterminate' })
    }
  }
  throw busyError()
}

/**
 * Builds the next roster from the newest data of the group. Resolves to `'outdated'` if another
 * device of an owner has changed the roster meanwhile.
 */
async function prepare(
  host: PeopleHost,
  check: RosterCheck,
  decide: Decide,
  isForced: boolean
): Promise<Draft | 'outdated' | 'unchanged'> {
  const { group } = check
  // `during` runs the group's peer for the time of the callback.
  const fetched = host.during(group.id, async peer => {
    await fetchMailbox(peer, isForced)
    if (rosterOf(group) === undefined) mustHaveSynced(peer)
    const current = await currentEntries(peer, group)
    // The next roster must list the people whom the owner sees.
    return host.signedCards?.believed(group, current) ?? current
  })
  // A move to a newer link can make the fetch fail, so the link is compared before the error
  // counts.
  await Promise.allSettled([fetched])
  if ((await groupWithId(host, group.id)).invite.cluster !== group.invite.cluster) return 'outdated'
  const entries = await fetched
  // Members' requests to lock out a lost device are stored for each link, so they are read now. If
  // that fails, their devices post them again under the new link.
  if (mayHaveRequests(group, entries))
    await collectRequests(host, group).catch((error: unknown) =>
      host.warn('the requests for lockouts are not read', error)
    )
  const directory = directoryOf(group, entries)
  const parent = rosterOf(group)
  const current: Plan = {
    format: parent?.format ?? 1,
    people: directory.people,
    relays: host.relays ?? group.invite.relays,
    invitations: []
  }
  const context = { host, group, entries, directory, isForced }
  const decided = await decide(current, context)
  if (decided === undefined) return 'unchanged'
  const plan = await withInvitations(decided, context)
  return draftOf(group, parent ? [parent] : [], plan, host.environment)
}

/**
 * Downloads all that each relay lists now, by `refillMailbox`, which also undoes an erase. A
 * mailbox may be unreadable because a member has a newer app, or because a member wants to prevent
 * her removal. The device cannot tell these cases apart, so the owner decides by `force`.
 */
async function fetchMailbox(peer: Peer, isForced: boolean): Promise<void> {
  try {
    await peer.refillMailbox()
  } catch (cause) {
    if (isForced) return
    throw new StoreError(
      'ERR_MAILBOX',
      'Nothing was changed: a mailbox of the group cannot be read, and may have edits that this device lacks. ' +
        `Try again later, or give them up with force: true in a call of groups.people. ${reasonOf(cause)}`,
      { cause, details: { needsForce: true } }
    )
  }
}

/**
 * A group's first link has no roster, so only the cards say who the members are. A device that has
 * not received the cards would leave all members out of the new roster.
 */
function mustHaveSynced(peer: Peer): void {
  if (peer.group({ progress: true }).snapshot().firstSync === 'none')
    throw new StoreError(
      'ERR_NOT_KNOWN_YET',
      'This device has not received the group yet. Try again once a member has been online.'
    )
}

/**
 * Cleans up after the commit, and rejects unless all relays have the roster. A member may reach
 * only one relay, so a change is in force only once every relay has it.
 */
async function finish(host: PeopleHost, id: string): Promise<void> {
  const check = await checkRoster(host, id)
  // After a handover or a change of relays, the roster must also reach the places that the group
  // has left, its *forwards*, where absent members will look.
  const steps = await Promise.allSettled([
    visitForwards(host, check.group, 'new'),
    // The open invitations must offer the new link. If this fails, a guest who opens one gets the
    // old link, and waits until an owner's next visit lists her.
    syncInvitations(host, id, 'all').catch((error: unknown) =>
      host.warn('an invitation does not have the new link yet', error)
    ),
    host
      .during(id, peer => eraseOldMailboxes(host, id, peer))
      .catch((error: unknown) => host.warn('an old mailbox is not erased yet', error))
  ])
  for (const step of steps) if (step.status === 'rejected') throw step.reason
  const roster = rosterOf(check.group)
  const isAnyRelayBehind =
    roster !== undefined &&
    isOwner(check.group) &&
    check.readings.some(reading => isBehind(reading, roster))
  if (isAnyRelayBehind || !haveAllRelaysAnswered(host, check))
    throw new StoreError('ERR_MAILBOX', 'A relay has not taken the roster.')
}

function haveAllRelaysAnswered(host: PeopleHost, { group, readings }: RosterCheck): boolean {
  return readings.length === (host.relays ?? group.invite.relays).length
}
