/**
 * Tells a device that its person was removed while it was away, although she is in again.
 *
 * Ada removes Cy, who comes back by the group's link on her phone. The newest roster then lists
 * Cy's key, as the last one that her tablet has seen did. If the tablet simply followed it, the
 * edits that it has made while Cy was out would come along. So before a device moves, it reads the
 * rosters that it has skipped, in the register's log (`roster-log.ts`).
 */
import { isOpenIn } from '../formats/invitation-list.ts'
import { fromAnyRelay } from '../formats/register.ts'
import { formerIdsIn, linkIdOf, peopleIn, type Roster } from '../formats/roster.ts'
import type { KnownGroup, PeopleHost } from '../records/host.ts'
import { groupWithId, idsIn, membershipOf, withLinkState } from '../records/membership.ts'
import { isShutOut } from '../records/removal.ts'
import { logOf, type RosterReading } from './roster-log.ts'

/** What the relays have in the register of one signer. */
export interface RegisterReadings {
  readonly signer: string
  readonly readings: readonly RosterReading[]
}

/**
 * Resolves to the rosters of one register that lie between the device's link and `newest`. Rejects
 * if no relay gives its log, because the device cannot then know whether its edits may come along.
 */
export async function skippedRosters(
  host: PeopleHost,
  group: KnownGroup,
  { signer, readings }: RegisterReadings,
  newest: Roster
): Promise<readonly Roster[]> {
  const link = linkIdOf(group.invite)
  // The losing side of a fork says nothing about who was in the group.
  const isOnTheWay = (roster: Roster | undefined): roster is Roster =>
    roster?.replaces.includes(link) === true &&
    (roster.link === newest.link || newest.replaces.includes(roster.link))
  const known = logOf(await groupWithId(host, group.id), signer)
  const read = async ({ register, names, document }: RosterReading): Promise<readonly Roster[]> => {
    const rosters = [document]
    for (const segment of (await register.readLog(names, known)).slice(0, -1).reverse()) {
      const roster = await register.documentIn(segment)
      if (roster?.link === link) break
      rosters.push(roster)
    }
    return rosters.filter(isOnTheWay)
  }
  const ahead = readings.filter(({ document }) => isOnTheWay(document))
  return (await fromAnyRelay(host.environment, ahead.map(read))).flat()
}

/** True if the device would have been shut out, had it seen this roster in its day. */
export function wouldShutOut(roster: Roster, group: KnownGroup): boolean {
  const membership = membershipOf(group)
  const listed = [...peopleIn(roster), ...formerIdsIn(roster)]
  if (idsIn(membership).some(id => listed.includes(id))) return false
  const isAwaited = membership.invitation && isOpenIn(roster, membership.invitation.id)
  return isShutOut(withLinkState(group, { isRemoved: true, isAwaited: isAwaited === true }))
}
