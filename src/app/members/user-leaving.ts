/**
 * Removes a user who is being erased from all teams, and erases the teams that have no other
 * member. Each step is idempotent. A removal is agreed in the team's authoritative *state*, and
 * then *settled*, which copies it to the membership lists (`memberships.ts`).
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Entry } from '../../store/api/collections.ts'
import { utf8 } from '../../store/support/text.ts'
import { majorityOf } from '../agree/paxos.ts'
import { eraseGroup, type EraserDependencies } from './erasing.ts'
import { hashOf, isTeamId, listOf, randomDigits, teamOfName } from '../model/ids.ts'
import type { Memberships } from './memberships.ts'
import { successorOf } from './team-state.ts'
import { allTeamsOf, membershipsIn, userListOf, type SummaryRow } from './stored.ts'

type Dependencies = Omit<EraserDependencies, 'onError'>

/**
 * The id of a team that a page creates has three parts (`../model/ids.ts`): the hash of the
 * founder's name, directly followed by her *generation*, which is a number, and then a colon and
 * random digits. Her ticket lets her write under all ids with her hash and her present generation,
 * so that she can fill a new team offline. A new generation ends that right for the earlier ids. So
 * over time, she may have written under several generations.
 *
 * A team's list is named `COLLECTION:ID`, in which a backslash escapes the id's colon.
 * `eraseOrphans` looks for the names that begin with the collection and her hash. This pattern
 * matches what comes next: any generation in base 36, and the backslash. A team's name goes on with
 * `:`. The pattern also accepts `/` or the end of the name there, which makes no valid team id.
 */
const anyGeneration = /^[\da-z]{1,7}\\([:/]|$)/

interface AffectedTeam {
  readonly id: string
  readonly name: string
  readonly isDeleted: boolean
  readonly newAdmin?: string
}

/** What `leaveAllTeams` would do now. */
export async function teamsLosing(memberships: Memberships, user: string): Promise<AffectedTeam[]> {
  return (await teamsNaming(memberships, user)).flatMap(({ id, value: { name, members } }) => {
    if (!members.some(member => member.user === user)) return []
    const pairs = members.map(member => [member.user, member.role] as const)
    const newAdmin = successorOf(memberships.rules, pairs, user)
    return { id, name, isDeleted: members.length === 1, ...(newAdmin && { newAdmin }) }
  })
}

/**
 * The first phase of a two-phase commit: each team of the user agrees that it can do without her.
 * If one team refuses, all are rolled back. A mere read would not do: a team's two admins could be
 * erased at once, each seeing that the other remains.
 */
export async function prepareToLeave(memberships: Memberships, user: string): Promise<void> {
  const preparedTeams: string[] = []
  try {
    for (const { id, name, isDeleted } of await teamsLosing(memberships, user)) {
      preparedTeams.push(id)
      const change = { type: 'prepare-erase', user } as const
      const { refusal } = await memberships.agree(id, change, undefined, randomDigits())
      // This refusal also covers a team that must not be deleted with its only member.
      if (refusal === 'last admin')
        throw new StoreError(
          'ERR_CONFLICT',
          isDeleted
            ? `The team ${JSON.stringify(name)} would be deleted with its only member, and no user can found another. Delete the team first, or erase with { force: true }.`
            : `The team ${JSON.stringify(name)} needs an admin. Make another member an admin first, or delete the team.`,
          { details: { refusal, team: id } }
        )
    }
  } catch (error) {
    const change = { type: 'abort-erase', user } as const
    // A failed rollback is ignored: the prepared state takes no right from her, and the caller
    // needs the first error.
    await Promise.allSettled(
      preparedTeams.map(id => memberships.agree(id, change, undefined, randomDigits()))
    )
    throw error
  }
}

export async function leaveAllTeams(dependencies: Dependencies, user: string): Promise<void> {
  const { memberships, signal } = dependencies
  const { peer, rules } = memberships
  const rows = await memberships.rowsOfUser(user)
  // After a crash, a team may be in only one of the user's own list and the list of all teams. So
  // both are read.
  const listed = [...membershipsIn(rows), ...(await teamsNaming(memberships, user))]
  const maybeEmptyTeams = await eraseOrphans(dependencies, user)
  for (const team of new Set(listed.map(({ id }) => id))) {
    const outcome = await memberships.agree(
      team,
      { type: 'erase', user },
      undefined,
      randomDigits()
    )
    if (outcome.refusal === undefined) await memberships.settle(team, outcome.users)
    maybeEmptyTeams.add(team)
  }
  // The teams that have no other member are erased now. The background queue would do that some
  // seconds later, but the caller is told that their data is gone when this call ends.
  for (const team of maybeEmptyTeams) {
    if (await hasOtherMembers(memberships, team, user)) continue
    for (const name of rules.teamCollections)
      await eraseGroup(peer, listOf(name, team), dependencies)
    await memberships.forget(team)
  }
  await peer.deleteList(userListOf(peer, user).list, { w: majorityOf(peer).write.w, signal })
}

/**
 * True if the team has a member other than `user`. It asks both the team's list and the list of all
 * teams, because a restore may have brought back only one of them.
 */
export async function hasOtherMembers(
  memberships: Memberships,
  team: string,
  user: string
): Promise<boolean> {
  const rows = await memberships.rowsOfTeam(team)
  const { value } = await allTeamsOf(memberships.peer).get(team, memberships.strict)
  const members = [...rows.map(row => row.value), ...(value?.members ?? [])]
  return members.some(member => member.user !== undefined && member.user !== user)
}

/** The teams that have the user as a member, or as their founder, who may have left long ago. */
async function teamsNaming(
  { peer, strict }: Memberships,
  user: string
): Promise<Entry<SummaryRow>[]> {
  const found: Entry<SummaryRow>[] = []
  let from: Uint8Array | undefined
  do {
    const { entries, next } = await allTeamsOf(peer).entries({ ...strict, from, limit: 200 })
    found.push(
      ...entries.filter(
        ({ value }) => value.founder === user || value.members.some(each => each.user === user)
      )
    )
    from = next
  } while (from !== undefined)
  return found
}

/**
 * Resolves to the teams that have data under the user's hash, in any of her generations (see
 * `anyGeneration`). Say that Ada creates a team offline, and her page writes its tasks. The tasks
 * may reach the servers although the team is never registered there. No list of teams or members
 * then names that team, so only a search through the names of lists and keys finds its data.
 *
 * Her ticket also lets her write under names that begin with her hash, but have no valid team id.
 * Such data belongs to no team, and is erased here at once.
 */
async function eraseOrphans(dependencies: Dependencies, user: string): Promise<Set<string>> {
  const { memberships, namesUnder, signal } = dependencies
  const { peer, rules } = memberships
  const options = { w: majorityOf(peer).write.w, signal }
  const teams = new Set<string>()
  for (const collection of rules.teamCollections)
    for (const kind of ['lists', 'keys'] as const) {
      const prefix = utf8(listOf(collection, hashOf(user)))
      for await (const name of namesUnder(peer, kind, prefix, signal, anyGeneration)) {
        // Only the team's id is read, and the rest of a name need not be a text.
        const team = teamOfName(toMapKey(name))
        if (isTeamId(team)) teams.add(team)
        else if (kind === 'lists') await peer.deleteList(name, options)
        else await peer.delete(name, null, { ...options, force: true })
      }
    }
  return teams
}
