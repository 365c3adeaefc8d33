/**
 * Finds what a group's people would lose if one relay were switched off now. That is this user's
 * *keyring* (the encrypted list of her groups, which her devices share at relays), the members who
 * have not followed the group to its new relay, and the open invitations.
 * `groups/people/README.md` has the terms.
 */
import type { Peer } from '../../../store/api/peer.ts'
import { currentEntries, directoryOf } from '../../people/cards/directory.ts'
import type { KnownGroup, PeopleHost } from '../../people/records/host.ts'
import { entriesIn, isOpen } from '../../people/formats/invitation-list.ts'
import { keyringRegisters } from '../../people/keyrings/keyring-sync.ts'
import { ownIdIn, rosterOf } from '../../people/records/membership.ts'
import type { MissingPart } from '../../files/types.ts'

export async function missingWithout(
  host: PeopleHost,
  group: KnownGroup,
  peer: Peer,
  old: string
): Promise<readonly MissingPart[]> {
  const isOld = (relay: string): boolean => relay.replace(/\/+$/, '') === old.replace(/\/+$/, '')
  const missing: MissingPart[] = []
  if (!(await hasKeyringsElsewhere(host, isOld)))
    missing.push({ kind: 'keyring', message: "No other relay has this user's keyring yet." })
  // After `moveToRelays`, a member finds the new link only at the old relay.
  const hasLeftRelay = !(host.relays ?? group.invite.relays).some(isOld)
  const count = hasLeftRelay ? await absentMembers(group, peer) : 0
  const message = `Members who have yet to open the group at its new relay: ${count}.`
  if (count > 0) missing.push({ kind: 'members', count, message })
  // An invitation's link names its relay, unless the app's option decides for all links.
  const open = entriesIn(rosterOf(group)).filter(entry => isOpen(entry) && isOld(entry.relay))
  if (host.relays === undefined && open.length > 0)
    missing.push({
      kind: 'invitations',
      count: open.length,
      message: `Open invitations that only this relay has: ${open.length}. Withdraw them, and invite again.`
    })
  return missing
}

/**
 * True if each keyring of this user can be read at a relay other than the old one. A *register* is
 * a keyring's copy at one relay, and `keyringRegisters` lists them in the order of `keyringRelays`.
 */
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
 * Counts the other members who have written no *card* under the current link. A device writes its
 * card when it first opens a link. A person can have several keys, which `mainIdOf` maps to one id.
 * A viewer writes no card, so nothing tells whether she has come, and she is not counted.
 */
async function absentMembers(group: KnownGroup, peer: Peer): Promise<number> {
  const { cards, people, mainIdOf } = directoryOf(group, await currentEntries(peer, group))
  const arrived = new Set([ownIdIn(group), ...cards.map(({ person }) => mainIdOf(person))])
  return people.filter(({ id, role }) => role !== 'viewer' && !arrived.has(id)).length
}
