/**
 * Keeps a device that a lockout has left behind from coming back into a group.
 *
 * Ben has locked his stolen phone out, and has not linked his tablet again. So the tablet still has
 * the stolen key, and the *keyring*, the document through which his devices shared their groups. If
 * it joined by a new link or an invitation, the thief would read that link in the keyring. And once
 * Ben has been removed, no roster names his former ids, so an owner would list the stolen key again.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import { formerIdsIn } from '../formats/roster.ts'
import type { KnownGroup, PeopleHost } from '../records/host.ts'
import { latestIdsOf } from '../records/lockout-keys.ts'
import { membershipOf } from '../records/membership.ts'
import { logOf, rosterRegisters } from './roster-log.ts'

export async function refuseIfLockedOut(host: PeopleHost, group: KnownGroup): Promise<void> {
  if (await isLockedOutOf(host, group)) throw lockedOutError()
}

/**
 * True if a roster has replaced this device's keys. A device copies the log of rosters before it
 * counts as removed, so this needs no relay, and also finds a lockout that later rosters omit.
 */
export async function isLockedOutOf(host: PeopleHost, group: KnownGroup): Promise<boolean> {
  const membership = membershipOf(group)
  const { roster: signer, relays } = group.invite
  if (membership.link.isRemoved !== true || signer === undefined) return false
  const [register] = rosterRegisters(host, group, { signer, relays })
  const ids = latestIdsOf(membership)
  for (const segment of logOf(group, signer).toReversed())
    if (formerIdsIn(await register?.documentIn(segment)).some(id => ids.includes(id))) return true
  return false
}

export function lockedOutError(): StoreError {
  return new StoreError(
    'ERR_INVITE',
    'This device was locked out together with a lost phone. Link it again from the device on which you did that, and then try again. If that was not you, lock out from here first.',
    { details: { deviceLink: 'revoked' } }
  )
}
