/**
 * Charges uploads to quota *accounts*, such as `team:ID` for all that one team stores. It
 * implements the port `TeamQuotas` of the file handler, which knows users and *groups* (named sets
 * of files), but no teams. A team's group is named `COLLECTION:TEAM`. The class `Counts` measures
 * the usage of each account, and keeps the results in its `ledger`.
 */
import { segmentOfUser } from '../../files/reference.ts'
import type { TeamQuota, TeamQuotas } from '../files/server/usage.ts'
import { teamOfName } from '../model/ids.ts'
import { forEachConcurrently, requestsAtOnce } from '../../store/support/semaphore.ts'
import type { Memberships } from '../members/memberships.ts'
import { accessesOfRole } from '../model/rules.ts'
import { fullReason } from './accounts.ts'
import type { Counts, FileGroups } from './counts.ts'
import { rolesIn } from './measure.ts'

/**
 * Before an upload is refused for its user's own quota, `inaccessibleBytes` reads the members of
 * each team in which she has files. To bound that cost, it checks only this many teams, those with
 * the most bytes.
 */
const teamsCheckedMax = 32

/**
 * Returns the `TeamQuotas` for the file handler. `counts` is `undefined` in an app without the
 * option `space`, and no account then limits an upload.
 */
export function spacesOf(memberships: Memberships, counts: Counts | undefined): TeamQuotas {
  return {
    prepare: async group => {
      // `quotaOfGroup` is synchronous, and can only read the ledger. So a team that the ledger
      // lacks is measured here first.
      await counts?.ledger.loaded
      const team = teamOfGroup(memberships, group)
      if (team !== undefined && counts?.ledger.get(`team:${team}`) === undefined)
        await counts?.team(team)
    },
    quotaOfGroup: group => counts && quotaOfGroup(counts, group),
    recordUsage: (user, groups) => counts?.setFileUsage(user, groups),
    invalidate: (user, group) => counts?.invalidateFiles(user, group),
    inaccessibleBytes: (user, groups) => inaccessibleBytes(memberships, user, groups)
  }
}

function quotaOfGroup(counts: Counts, group: string): TeamQuota | undefined {
  const name = counts.accountOf(group)
  const bytesMax = name && counts.bytesMaxOf(name)
  if (name === undefined || bytesMax === undefined) return undefined
  return {
    name,
    bytesMax,
    bytes: () => counts.ledger.get(name)?.bytes ?? 0,
    refuse: () => {
      counts.refused(name)
      return fullReason(name, bytesMax)
    }
  }
}

const collectionOf = (group: string): string => group.split(':')[0] ?? ''

const teamOfGroup = ({ rules }: Memberships, group: string): string | undefined =>
  rules.teamCollections.has(collectionOf(group)) ? teamOfName(group) : undefined

/**
 * The bytes of a user's files that she can no longer delete, because she has left their team or may
 * only read there. They must not use up her own quota for files.
 */
async function inaccessibleBytes(
  memberships: Memberships,
  user: string,
  groups: FileGroups
): Promise<number> {
  const teams = new Map<string, { bytes: number; readonly groups: string[] }>()
  for (const [group, bytes] of groups) {
    const team = teamOfGroup(memberships, group)
    if (team === undefined) continue
    const sum = teams.get(team) ?? { bytes: 0, groups: [] }
    teams.set(team, sum)
    sum.bytes += bytes
    sum.groups.push(group)
  }
  const largest = [...teams].toSorted(([, a], [, b]) => b.bytes - a.bytes).slice(0, teamsCheckedMax)
  let inaccessible = 0
  await forEachConcurrently(largest, requestsAtOnce, async ([team, sum]) => {
    const roles = [...(await rolesIn(memberships.peer, team))]
    // `user` is in the form that a file's path has, so each member's name is converted to it.
    const role = roles.find(([member]) => segmentOfUser(member) === user)?.[1]
    const accesses = accessesOfRole(memberships.rules, role)
    // An id without members is no team, and its files still count. Otherwise a user could escape
    // her quota by making up ids of teams.
    for (const group of roles.length === 0 ? [] : sum.groups)
      if ((accesses.get(collectionOf(group)) ?? 'read') === 'read')
        inaccessible += groups.get(group) ?? 0
  })
  return inaccessible
}
