/**
 * Tells whether a lockout has revoked a *device link*, which opens the keyring with a person's
 * groups and keys.
 *
 * A mark in the old keyring would prove nothing, since the thief can write there. So this asks the
 * groups: a link is revoked if a key in it has signed a request for a lockout, or if a roster has
 * replaced that key. The thief can begin a lockout too, and Ada then needs her saved link to begin
 * her own. That is why `linkDevice` takes `force`.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import { atMost } from '../../../store/support/wait.ts'
import { formerIdsIn } from '../formats/roster.ts'
import type { KeyringGroup, KnownGroup, PeopleHost } from '../records/host.ts'
import { latestIdsOf } from '../records/lockout-keys.ts'
import { isSignedByAll } from '../records/lockout-request.ts'
import { idsIn } from '../records/membership.ts'
import { isLockedOutOf } from '../rosters/missed-lockout.ts'
import { newestRoster } from '../rosters/roster-chain.ts'
import { readRequests } from './lockout-register.ts'

/** One group whose relay is gone must not keep a link from restoring the others. */
const checkMsMax = 10_000
/** A lockout reaches all groups, so a few of them tell enough. */
const checkedGroupsMax = 32

/** Rejects if one of the keyring's groups shows a lockout of the keyring's keys. */
export async function refuseRevokedLink(
  host: PeopleHost,
  entries: readonly KeyringGroup[]
): Promise<void> {
  const { replacedCount, isRequested } = await lockoutsOf(host, entries)
  if (replacedCount === 0 && !isRequested) return
  // Once each group has replaced the link's keys, opening it anyway would give nothing.
  const needsForce = replacedCount < entries.length
  const advice = needsForce
    ? 'open this link anyway, and lock out from here'
    : 'tell the owners of your groups'
  throw new StoreError(
    'ERR_INVITE',
    `A lockout has revoked this link. Make a new one on the device on which you have locked your lost phone out. If that was not you, ${advice}.`,
    { details: { deviceLink: 'revoked', needsForce } }
  )
}

/** Asks the same of this device's own keyring, and first the rosters that the device has stored. */
export async function isOwnKeyringRevoked(
  host: PeopleHost,
  entries: readonly KeyringGroup[]
): Promise<boolean> {
  for (const group of await host.groups.read()) if (await isLockedOutOf(host, group)) return true
  const links = entries.map(({ invite }) => invite.cluster)
  const distinct = entries.filter(({ invite }, index) => links.indexOf(invite.cluster) === index)
  const { replacedCount, isRequested } = await lockoutsOf(host, distinct)
  return replacedCount > 0 || isRequested
}

async function lockoutsOf(
  host: PeopleHost,
  entries: readonly KeyringGroup[]
): Promise<{ readonly replacedCount: number; readonly isRequested: boolean }> {
  const checked = entries.slice(0, checkedGroupsMax)
  let [replacedCount, isRequested] = [0, false]
  const checks = checked.flatMap(entry => [
    isReplaced(host, entry).then(isSo => (replacedCount += Number(isSo))),
    isAskedToGo(host, entry).then(isSo => (isRequested ||= isSo))
  ])
  await atMost(host.environment, checkMsMax, Promise.allSettled(checks))
  return { replacedCount, isRequested }
}

function groupOf({ invite }: KeyringGroup): KnownGroup {
  return { id: '', name: '', invite, movingFrom: [] }
}

async function isReplaced(host: PeopleHost, entry: KeyringGroup): Promise<boolean> {
  const { roster } = (await newestRoster(host, groupOf(entry))) ?? {}
  return latestIdsOf(entry).some(id => formerIdsIn(roster).includes(id))
}

async function isAskedToGo(host: PeopleHost, entry: KeyringGroup): Promise<boolean> {
  return (await readRequests(host, groupOf(entry))).some(
    request =>
      !idsIn(entry).includes(request.newId) &&
      latestIdsOf(entry).some(id => request.oldIds.includes(id)) &&
      isSignedByAll(request)
  )
}
