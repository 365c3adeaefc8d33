/**
 * Runs the work that only an owner can do, and that waits until some owner is online. Only a group
 * with roles has such work. There are two *duties*, which run whenever an owner's device starts the
 * group's peer:
 *
 * - replacing the keys that an owner who has stepped down still knows,
 * - adding invited guests to the *roster*, the owners' signed list of the group's people.
 *
 * Each duty finds out by itself whether it is due. It is idempotent, since the next start repeats a
 * duty that has failed.
 */
import type { KnownGroup, PeopleHost } from '../records/host.ts'
import { syncInvitations } from '../invitations/invitation-sync.ts'
import { groupWithId, isOwner, rosterOf } from '../records/membership.ts'
import type { Decide } from '../rosters/decision.ts'
import { hasMakerSteppedDown } from '../rosters/roster-plan.ts'

export interface OwnerVisit {
  readonly host: PeopleHost
  /** The group as it is when the duty begins. This device's person is one of its owners. */
  readonly group: KnownGroup
  /** Changes the roster, after any change that is under way on this device. */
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

/**
 * Adds to the roster the guests who have used their invitations. With `which` as `'open'`, the
 * invitations that have ended are skipped.
 *
 * Usually `syncInvitations` can add a guest under the current link. But if a guest is to become an
 * owner, or to get a higher role than she has, the link must be replaced, and `syncInvitations`
 * resolves to true. `change` replaces the link. Its callback gets a *plan*, the list of the people
 * who stay, and returns the plan unchanged, because every new link adds all waiting guests anyway.
 * For the same reason, nothing is left to do if the link has been replaced meanwhile.
 */
export async function admitGuests(
  { host, group, change }: OwnerVisit,
  which: 'all' | 'open' = 'all'
): Promise<void> {
  if (!(await syncInvitations(host, group.id, which))) return
  await change((plan, latest) =>
    latest.group.invite.cluster === group.invite.cluster ? plan : undefined
  )
}

const duties: readonly Duty[] = [rotateAfterStepDown, admitGuests]

/** Runs each duty in turn. A duty that fails is reported, and does not stop the next one. */
export async function runOwnerDuties(
  host: PeopleHost,
  id: string,
  change: OwnerVisit['change']
): Promise<void> {
  for (const duty of duties) {
    const group = await groupWithId(host, id)
    if (rosterOf(group)?.format !== 2 || !isOwner(group)) return
    await duty({ host, group, change }).catch((error: unknown) =>
      host.warn("an owner's work in a group is not done yet", error)
    )
  }
}
