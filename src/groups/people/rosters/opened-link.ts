/** Brings a device's groups up to date before it joins by a link, so that it gets none twice. */
import type { Invite } from '../../../store/api/invite.ts'
import { supersedes } from '../../../store/peer/derived-invites.ts'
import { atMost } from '../../../store/support/wait.ts'
import type { KnownGroup, PeopleHost } from '../records/host.ts'
import { hasLeft } from '../records/membership.ts'
import { refuseIfLockedOut } from './missed-lockout.ts'
import { checkRoster, followAtRelays } from './roster-sync.ts'

/**
 * A join waits at most this long for the rosters, because it must also work on a dead connection.
 */
const joinCheckMsMax = 5000

/**
 * Resolves to the id of the group on this device of which `invite` is an outdated link, if there
 * is one. Ben may tap an old link in a chat, and must get his group, and not a second copy of it.
 * Rejects if `invite` would bring back a device that is locked out (`missed-lockout.ts`).
 */
export async function groupAheadOf(host: PeopleHost, invite: Invite): Promise<string | undefined> {
  const findSuccessor = async (): Promise<string | undefined> =>
    (await host.groups.read()).find(group => hasLeft(group, invite))?.id
  const known = await findSuccessor()
  if (known !== undefined) return known
  // The stored group may be even further behind than `invite`. Its rosters then tell whether
  // `invite` has been replaced too.
  await followTowards(host, invite)
  const found = await findSuccessor()
  if (found === undefined)
    for (const group of await groupsBefore(host, invite)) await refuseIfLockedOut(host, group)
  return found
}

/** Resolves to the known groups that may have moved to the link `opened`. */
async function groupsBefore(host: PeopleHost, opened: Invite): Promise<readonly KnownGroup[]> {
  // Each link has a cluster name of its own. Another link may precede `opened` if both go back to
  // the same first cluster, or if `opened` claims to replace it.
  return (await host.groups.read()).filter(
    ({ invite }) =>
      invite.cluster !== opened.cluster &&
      ((invite.firstCluster ?? invite.cluster) === opened.firstCluster ||
        supersedes(opened, invite))
  )
}

/** Follows the rosters of each known group that may have moved to the link `opened`. */
async function followTowards(host: PeopleHost, opened: Invite): Promise<void> {
  const checks = (await groupsBefore(host, opened)).flatMap(({ id, invite }) => {
    // The group may have changed relays, and those that this device knows may be gone.
    const others = opened.relays.filter(relay => !invite.relays.includes(relay))
    const isElsewhere = host.relays === undefined && others.length > 0
    return [checkRoster(host, id), ...(isElsewhere ? [followAtRelays(host, id, others)] : [])]
  })
  await atMost(host.environment, joinCheckMsMax, Promise.allSettled(checks))
}
