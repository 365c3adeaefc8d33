/**
 * Carries out an owner's change to a group. Whoever has the group's invite *link* can read and
 * write it, so to remove Cy, Ada must move everybody else to a new link. A change of roles or of
 * relays takes the same steps:
 *
 * 1. Download the old link's mailbox. It may have the first write of a newcomer, who would
 *    otherwise be left out, or the last edit of a lost phone.
 * 2. Commit a *roster*, the signed announcement of the new link, by a compare-and-swap at a relay.
 *    A failure before the commit leaves the group as it was. After the commit, the change is final.
 * 3. Move to the new link, as every member does, and clean up (`../rosters/link-cleanup.ts`).
 *
 * Who stays is up to a *decision* (`roles.ts`), which builds on the roster and on the *cards*, the
 * devices' entries in the group's list of people.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Peer } from '../../../store/api/peer.ts'
import { reasonOf } from '../../../store/support/text.ts'
import { currentEntries } from '../cards/directory.ts'
import { readFarewells } from '../cards/farewell-register.ts'
import { readDirectory } from '../cards/signed-cards.ts'
import { lastWritesIn, withLastWrites, type PersonsLastWrite } from '../edits/last-writes.ts'
import type { PeopleHost } from '../records/host.ts'
import { syncInvitations, withInvitations } from '../invitations/invitation-sync.ts'
import { mayHaveRequests } from '../lockouts/lockout-watch.ts'
import { collectRequests } from '../lockouts/lockout-register.ts'
import {
  groupWithId,
  isOwner,
  membershipOf,
  mustOwn,
  roleOf,
  rosterOf,
  withLinkState
} from '../records/membership.ts'
import { awaitedKey } from '../records/lockout-keys.ts'
import type { Decide } from '../rosters/decision.ts'
import { attemptsMax, busyError } from '../formats/register.ts'
import { checkRoster, commit, isBehind, type RosterCheck } from '../rosters/roster-sync.ts'
import { draftOf, type Draft, type Plan } from '../rosters/roster-plan.ts'
import { eraseOldMailboxes, visitForwards } from '../rosters/link-cleanup.ts'
import { checkNewOwners, withCopiesNamed } from './succession.ts'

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
    let refusal: StoreError | undefined
    try {
      // If the caller repeats a removal that failed after its commit, the person is gone already,
      // and the draft is `'unchanged'`. Step 3 may still be unfinished, so it runs in that case
      // too.
      if (draft !== 'unchanged') {
        if (!(await commit(host, check, owner, draft))) continue
        refusal = await checkNewOwners(host, check.group, draft)
      }
      await finish(host, id)
    } catch (cause) {
      const message = `The change may not be at every relay yet. Open the group again when they can be reached. ${reasonOf(cause)}`
      throw new StoreError('ERR_MAILBOX', message, { cause, outcome: 'indeterminate' })
    }
    if (refusal !== undefined) throw refusal
    return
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
  let lastWrites: readonly PersonsLastWrite[] = []
  // `during` runs the group's peer for the time of the callback.
  const fetched = host.during(group.id, async peer => {
    const isWhole = await fetchMailbox(peer, isForced)
    const canForce = isWhole && awaitedKey(group) !== undefined
    if (!rosterOf(group)?.replaces.length && !(canForce && isForced)) mustHaveSynced(peer, canForce)
    // A mailbox that was not read whole may have an earlier write that this device lacks. Without
    // the last writes, a removed person is only shown more of her edits, so a failure stops nothing.
    if (isWhole) lastWrites = await lastWritesIn(peer).catch(() => [])
    return currentEntries(peer, group)
  })
  // A move to a newer link can make the fetch fail, so the link is compared before the error
  // counts.
  const farewells = readFarewells(host, group)
  await Promise.allSettled([fetched, farewells])
  const latest = await groupWithId(host, group.id)
  if (latest.invite.cluster !== group.invite.cluster) return 'outdated'
  const entries = await fetched
  // A member who has lost a device may have asked for a new key (`../lockouts/lockout.ts`). Such
  // requests lie at the relays under the current link, where nobody looks after the change. So they
  // are stored on this device now. If that fails, the member's device posts its request again under
  // the new link.
  if (mayHaveRequests(group, entries))
    await collectRequests(host, group).catch((error: unknown) =>
      host.warn('the requests for lockouts are not read', error)
    )
  const { seenPeople = [], seenLeavers = [] } = membershipOf(latest).link
  const posted = await farewells.catch((error: unknown) => {
    // Whoever has had a link can spoil that register, which must not block her removal.
    host.warn('the farewells are not read', error)
    return []
  })
  const seen = { seenPeople, seenLeavers: [...seenLeavers, ...posted.map(({ id }) => id)] }
  const directory = await readDirectory(host, withLinkState(group, seen), entries)
  if (directory.isFlooded && !isForced) throw floodError()
  const withoutLeavers = (people: Plan['people']): Plan['people'] =>
    people.filter(({ id }) => !directory.leavers.has(id))
  const parent = rosterOf(group)
  const current: Plan = {
    // A flood is left out whole, so that it does not fill each later roster.
    people: withoutLeavers(directory.people).filter(
      ({ id }) => !directory.isFlooded || roleOf(group, id) !== undefined || seenPeople.includes(id)
    ),
    relays: host.relays ?? group.invite.relays,
    invitations: []
  }
  const context = { host, group, entries, directory, isForced }
  const decided = await decide(current, context)
  if (decided === undefined) return 'unchanged'
  const plan = await withInvitations(decided, context)
  // A guest may have left again before any owner has listed her.
  const people = withCopiesNamed(withoutLeavers(plan.people), directory)
  const draft = await draftOf(group, parent ? [parent] : [], { ...plan, people }, host.environment)
  return { ...draft, roster: withLastWrites(draft.roster, lastWrites) }
}

function floodError(): StoreError {
  return new StoreError(
    'ERR_QUOTA',
    'Nothing was changed: a member has flooded the list of people, which may hide a newcomer. With force: true, only the people whom an owner has seen before stay.',
    { details: { needsForce: true } }
  )
}

/**
 * Step 1. It downloads all that each relay's mailbox has now. `refillMailbox` does that, and also
 * works on a mailbox that a member has erased.
 *
 * A mailbox may be unreadable because Ben has a newer app, and his edits would then be lost. Or Cy
 * may have written nonsense there, to prevent her removal. The device cannot tell these cases
 * apart, so it fails, and the owner decides by `force`. It then resolves to false.
 */
async function fetchMailbox(peer: Peer, isForced: boolean): Promise<boolean> {
  try {
    await peer.refillMailbox()
    return true
  } catch (cause) {
    if (isForced) return false
    throw new StoreError(
      'ERR_MAILBOX',
      'Nothing was changed: a mailbox of the group cannot be read, and may have edits that this device lacks. ' +
        `Try again later, or give them up with force: true in a call of groups.people. ${reasonOf(cause)}`,
      { cause, details: { needsForce: true } }
    )
  }
}

/**
 * Under a group's first link, only the cards say who has joined by that link. A device that has not
 * received the cards would leave them all out of the new roster.
 *
 * If a mailbox has nothing, its relay may have lost the cards. Or there are none, as when Ada's
 * phone was stolen just after it had founded the group. Her lockout must end, so it `canForce`.
 */
function mustHaveSynced(peer: Peer, canForce: boolean): void {
  if (peer.group().snapshot().firstSync === 'none')
    throw new StoreError(
      'ERR_NOT_KNOWN_YET',
      'This device has not received the group yet. Try again once a member has been online.',
      { details: canForce ? { needsForce: true } : {} }
    )
}

/**
 * Cleans up after the commit, and rejects unless all relays have the roster. A member may reach
 * only one relay, so a change is in force only once every relay has it.
 */
async function finish(host: PeopleHost, id: string): Promise<void> {
  const check = await checkRoster(host, id)
  // After a handover or a change of relays, the group's rosters lie under another key or at other
  // relays. A member who has been away still looks at the former place, called a *forward*, so the
  // roster must be there too.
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
