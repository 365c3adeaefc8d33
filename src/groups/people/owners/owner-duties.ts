/**
 * Runs the work that waits for any owner of a group with a roster of format 2 (`roster.ts`). A
 * *visit* is a start of the group's peer. Each *duty* finds out by itself whether it is due, and is
 * idempotent, since the next visit repeats a duty that has failed.
 */
import type { KnownGroup, PeopleHost } from '../records/host.ts'
import { tendInvitations } from '../invitations/invitation-sync.ts'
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

/** An owner who has stepped down knows the link and the key that she made, so both are replaced. */
const replaceMakersKey: Duty = async ({ group, change }) => {
  if (!hasMakerSteppedDown(rosterOf(group))) return
  await change((plan, latest) => (hasMakerSteppedDown(rosterOf(latest.group)) ? plan : undefined))
}

/** Lists the guests who have come. Any new link gives a guest the role that needs one. */
export async function admitGuests(
  { host, group, change }: OwnerVisit,
  which: 'all' | 'open' = 'all'
): Promise<void> {
  if (!(await tendInvitations(host, group.id, which))) return
  await change((plan, latest) =>
    latest.group.invite.cluster === group.invite.cluster ? plan : undefined
  )
}

const duties: readonly Duty[] = [replaceMakersKey, admitGuests]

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
