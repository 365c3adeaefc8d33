/**
 * Tells whether a group's people still depend on a relay that its operator wants to switch off. It
 * does those checks of `checkSwitchOff` that concern the option `people`.
 *
 * Ada has moved her group from an old relay to a new one. Three things may still exist only at the
 * old relay, and each is reported as a `MissingPart`:
 *
 * - Her *keyring*, the encrypted list of her groups that her devices share.
 * - The news of the move, for Ben, who has not opened the app since. His device still looks for the
 *   group at the old relay, and learns of the move there.
 * - An open invitation, which is stored at the one relay that its link names.
 */
import type { Peer } from '../../../store/api/peer.ts'
import { currentEntries } from '../../people/cards/directory.ts'
import { readDirectory } from '../../people/cards/signed-cards.ts'
import type { KnownGroup, PeopleHost } from '../../people/records/host.ts'
import { invitationEntriesIn, isOpen } from '../../people/formats/invitation-list.ts'
import { keyringRegisters } from '../../people/keyrings/keyring-sync.ts'
import { ownIdIn, rosterOf } from '../../people/records/membership.ts'
import type { MissingPart } from '../../files/types.ts'

/** Resolves to what would be lost without `oldRelay`. An empty list means that nothing would. */
export async function partsOnlyAtRelay(
  host: PeopleHost,
  group: KnownGroup,
  peer: Peer,
  oldRelay: string
): Promise<readonly MissingPart[]> {
  const isOld = (relay: string): boolean => withoutFinalSlash(relay) === withoutFinalSlash(oldRelay)
  const missing: MissingPart[] = []

  if (!(await hasKeyringsElsewhere(host, isOld)))
    missing.push({ kind: 'keyring', message: "No other relay has this user's keyring yet." })

  // If the app has the option `relays`, that option overrides the relays in any link.
  const doLinksNameRelays = host.relays === undefined
  const hasGroupLeftRelay = doLinksNameRelays && !group.invite.relays.some(isOld)
  const absentCount = hasGroupLeftRelay ? await countAbsentMembers(host, group, peer) : 0
  if (absentCount > 0)
    missing.push({
      kind: 'members',
      count: absentCount,
      message: `Members who have yet to open the group at its new relay: ${absentCount}.`
    })

  const invitations = invitationEntriesIn(rosterOf(group)).filter(
    each => isOpen(each) && isOld(each.relay)
  )
  if (doLinksNameRelays && invitations.length > 0)
    missing.push({
      kind: 'invitations',
      count: invitations.length,
      message: `Open invitations that only this relay has: ${invitations.length}. Withdraw them, and invite again.`
    })
  return missing
}

function withoutFinalSlash(url: string): string {
  return url.replace(/\/+$/, '')
}

/** True if each keyring of this user can be read at some relay other than the old one. */
async function hasKeyringsElsewhere(
  host: PeopleHost,
  isOld: (relay: string) => boolean
): Promise<boolean> {
  const groups = await host.groups.read()
  for (const address of (await host.person.read()).keyrings) {
    const readings = await Promise.allSettled(
      keyringRegisters(host, address, groups)
        .filter(({ relay }) => !isOld(relay))
        .map(register => register.read([]))
    )
    if (!readings.some(each => each.status === 'fulfilled' && each.value.document)) return false
  }
  return true
}

/**
 * Counts the other members who have not opened the group since its move. A move gives the group a
 * new invite link, and each device writes a *card* with its person's key when it first opens a
 * link. So a member without a card under the current link is absent. Viewers cannot write cards,
 * and are not counted.
 */
async function countAbsentMembers(
  host: PeopleHost,
  group: KnownGroup,
  peer: Peer
): Promise<number> {
  const entries = await currentEntries(peer, group)
  const { cards, people, mainIdOf } = await readDirectory(host, group, entries)
  // A person can have several keys. `mainIdOf` maps each to the id under which she is listed.
  const arrived = new Set([ownIdIn(group), ...cards.map(({ person }) => mainIdOf(person))])
  return people.filter(({ id, role }) => role !== 'viewer' && !arrived.has(id)).length
}
