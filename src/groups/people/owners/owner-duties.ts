/**
 * Runs the work that only an owner of a group can do, and that waits until some owner is online.
 *
 * The *roster* is the owners' signed list of the group's people. An owner can add to the current
 * roster. For any other change she commits a new roster, which comes with a new invite link for the
 * group. There are two *duties*, which run whenever an owner's device starts the group's peer:
 *
 * - replacing the keys that an owner who has stepped down still knows,
 * - adding *guests*, the people who have used an invitation, to the roster.
 *
 * Each duty finds out by itself whether it is due. It is idempotent, since the next start repeats a
 * duty that has failed.
 */
import type { KnownGroup, PeopleHost } from '../records/host.ts'
import { syncInvitations } from '../invitations/invitation-sync.ts'
import { groupWithId, isOwner, rosterOf } from '../records/membership.ts'
import type { Decide } from '../rosters/decision.ts'
import { hasMakerSteppedDown } from '../rosters/roster-plan.ts'

interface OwnerVisit {
  readonly host: PeopleHost
  /** The group as it is when the duty begins. This device's person is one of its owners. */
  readonly group: KnownGroup
  /**
   * Commits a new roster, after any change that is under way on this device. `decide` gets a
   * *plan*, which lists the people who stay, and the group's latest state. It returns the plan to
   * commit, or `undefined` to do nothing.
   */
  readonly change: (decide: Decide) => Promise<void>
}

type Duty = (visit: OwnerVisit) => Promise<void>

/**
 * Ada has stepped down by signing a roster without herself as an owner. Her device made that
 * roster's invite link, and the key with which the owners sign the next roster. So she knows both,
 * and could still act as an owner. Ben, who is still an owner, therefore commits another roster
 * with the same people, which makes a new link and a new key.
 */
const rotateAfterStepDown: Duty = async ({ group, change }) => {
  if (!hasMakerSteppedDown(rosterOf(group))) return
  await change((plan, latest) => (hasMakerSteppedDown(rosterOf(latest.group)) ? plan : undefined))
}

const admitGuests: Duty = ({ host, group }) => syncInvitations(host, group.id, 'all')

const duties: readonly Duty[] = [rotateAfterStepDown, admitGuests]

/** Runs each duty in turn. A duty that fails is reported, and does not stop the next one. */
export async function runOwnerDuties(
  host: PeopleHost,
  id: string,
  change: OwnerVisit['change']
): Promise<void> {
  for (const duty of duties) {
    const group = await groupWithId(host, id)
    if (!isOwner(group)) return
    await duty({ host, group, change }).catch((error: unknown) =>
      host.warn("an owner's work in a group is not done yet", error)
    )
  }
}
