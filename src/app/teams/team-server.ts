/**
 * `serveTeams`, the server side of teams. It computes a user's *grants* (her permissions on key
 * prefixes), has the back end's own calls such as `add` and `remove`, and starts the background
 * work for deleted teams.
 *
 * A user can create (*found*) a team offline, when no server can give her a grant for it. So each
 * user has a number, her *generation*, which her device puts into the id of each team that she
 * founds (`../model/ids.ts`). She gets a grant in advance for all team ids with that number. If Ada
 * is later removed from a team that she has founded, that grant would still let her in. So her
 * generation is then *ended*, and she gets a higher one, which is the time in seconds.
 */
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import type { TicketGrant } from '../../store/api/access.ts'
import type { Peer } from '../../store/api/peer.ts'
import { backedUp, islandModeOf } from '../../store/extension/hooks.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import { lastRestore } from '../../store/support/restore-mark.ts'
import { abortOnStop } from '../runtime/stopping.ts'
import { oneReplica } from '../agree/paxos.ts'
import type { InnerFilesHandler } from '../files/server/handler.ts'
import { unavailable } from '../http/login.ts'
import { enforceRules, type Enforcement } from '../validation/enforce.ts'
import type { Counts } from '../quota/counts.ts'
import type { Account } from '../quota/ledger.ts'
import { spacesOf } from '../quota/team-files.ts'
import { inviting, teamActions } from './action.ts'
import { eraseDeletedTeams, type NamesUnder } from '../members/erasing.ts'
import { grantsFor, teamsMaxOf } from '../members/grants.ts'
import { generationOf, isChosenId, isTeamId, randomDigits } from '../model/ids.ts'
import { lifetimeOf, mustBe } from './inputs.ts'
import { invitationOfPass, newInvitation } from './invitations.ts'
import { teamLimits } from '../model/team-limits.ts'
import { Memberships } from '../members/memberships.ts'
import { errorOf } from '../model/refusals.ts'
import { settleRestoredLinks } from '../members/restored-links.ts'
import type { Change } from '../members/team-state.ts'
import { checkedRules, mustBeRole, type AppRules, type CheckedRules } from '../model/rules.ts'
import {
  aboutId,
  allTeamsOf,
  teamListOf,
  generationIn,
  membershipsIn,
  membersIn
} from '../members/stored.ts'
import type { ServeTeamsOptions, TeamServer } from '../members/types.ts'
import { changeByBackEnd, recoverInterruptedChanges } from '../members/unsettled.ts'

/** What `startServer` and `serveUsers` need beside the public calls. */
export interface InnerTeamServer extends TeamServer<AppRules> {
  readonly memberships: Memberships
  readonly enforcement: Enforcement
  /**
   * For a request for a file, the login of `startServer` passes `isTeamOfFile`, which is true for
   * the teams that the request is about. The grants then leave out the user's other teams, which
   * saves reading their lists of members.
   */
  grantsOf(
    this: void,
    user: string,
    appGrants?: readonly TicketGrant[],
    isTeamOfFile?: (team: string) => boolean
  ): Promise<readonly TicketGrant[]>
}

export function serveTeamsOn(
  namesUnder: NamesUnder,
  peer: Peer,
  declared: AppRules,
  options: ServeTeamsOptions
): InnerTeamServer {
  const rules = checkedRules(declared)
  mustBeValid(options)
  const memberships = new Memberships(peer, rules, async user => void (await options.renew(user)))
  const lifetime = abortOnStop(peer)
  const { files, onError = print } = options
  const report = (error: unknown): void => {
    try {
      onError(error)
    } catch (thrown) {
      print(thrown)
    }
  }
  const enforcement = enforceRules(namesUnder, peer, rules, options.onError && report)
  const { counts } = enforcement
  // `shareWith` lets the files handler and the quota counters count a team's space together. It may
  // be missing, because an app may pass an object of its own as `files`, which only erases.
  const { shareWith } = Object(files) as Partial<InnerFilesHandler>
  const filesOf = shareWith?.(spacesOf(memberships, counts))
  if (counts !== undefined) counts.filesOf = filesOf
  eraseDeletedTeams({ memberships, namesUnder, files, onError: report, signal: lifetime.signal })
  recoverInterruptedChanges({ memberships, onError: report, signal: lifetime.signal })
  void settleRestoredLinks(memberships, { onError: report, signal: lifetime.signal })

  async function applyChange(team: string, change: Change): Promise<void> {
    mustBe.team(team)
    const outcome = await changeByBackEnd(memberships, team, change)
    if (outcome.refusal !== undefined) throw errorOf(outcome.refusal)
    await backedUp(peer)
  }

  return {
    actions: teamActions(memberships),
    memberships,
    enforcement,
    all: allTeamsOf(peer),
    grantsOf: (user, appGrants = [], isTeamOfFile) =>
      grantsOf(memberships, user, appGrants, isTeamOfFile).catch(unavailable),
    // An invalid id gives no role, and no error: the team often comes from an action's input, which
    // the app's rule should refuse.
    roleOf: async (team, user) => {
      mustBe.user(user)
      return isTeamId(team) ? memberships.roleOf(team, user) : undefined
    },
    teamsOf: async user =>
      membershipsIn(await memberships.rowsOfUser(user)).map(({ id, name, role }) => ({
        id,
        name,
        role
      })),
    members: async team =>
      isTeamId(team) ? membersIn(rules, await memberships.rowsOfTeam(team)) : [],
    found: async (user, name, given) => {
      const reader = new OptionReader('found options', given, ['id'])
      const id = reader.get('id') ?? randomDigits() + randomDigits()
      if (!isChosenId(id))
        reader.problem('ERR_OPTIONS', 'id must have 1..36 letters, digits, _ and -, and no - first')
      reader.finish()
      mustBe.user(user)
      mustBe.name(name)
      await applyChange(id as string, { type: 'found', name, user })
      return id as string
    },
    add: async (team, given, role) => {
      const users = [...new Set([given].flat())]
      if (users.length > teamLimits.members) throw errorOf('too many members')
      for (const user of users) mustBe.user(user)
      mustBeRole(rules, role)
      // Erased users are skipped, and reported afterwards. A job that copies a directory may still
      // have such a name, and the others must still be added.
      const erased = await memberships.erasedAmong(users)
      await applyChange(team, { type: 'add', users: users.filter(user => !erased.has(user)), role })
      if (erased.size > 0) throw errorOf('erased user')
    },
    remove: async (team, user) => {
      mustBe.user(user)
      await applyChange(team, { type: 'remove', user })
    },
    invite: async (team, role, given) => {
      mustBe.team(team)
      mustBeRole(rules, role)
      const invitation = newInvitation(team)
      const lifetimeMs = lifetimeOf(given)
      await applyChange(team, inviting({ id: invitation.id, role, lifetimeMs }))
      return invitation
    },
    isGuestPass: async pass => {
      const invitation = invitationOfPass(pass)
      if (invitation === undefined) return false
      const { value } = await teamListOf(peer, invitation.team).get(aboutId, memberships.strict)
      return (value?.invitations ?? []).some(
        ({ id, expiresAt }) => id === invitation.id && expiresAt > Date.now()
      )
    },
    withdraw: async (team, id) => {
      mustBe.id(id)
      await applyChange(team, { type: 'withdraw', id })
    },
    rename: async (team, name) => {
      mustBe.name(name)
      await applyChange(team, { type: 'rename', name })
    },
    delete: team => applyChange(team, { type: 'delete' }),
    setSpace: async (team, bytesMax) => {
      if (bytesMax !== undefined && !(Number.isSafeInteger(bytesMax) && bytesMax >= 0))
        throw new StoreError('ERR_OPTIONS', 'setSpace needs a whole number of bytes, or undefined.')
      const [{ ledger }, account] = await accountOfTeam(counts, team)
      account.set('bound', bytesMax ?? null)
      await ledger.save(account)
    },
    spaceOf: async team => {
      const [counted, { name, bytes }] = await accountOfTeam(counts, team)
      return { bytes, bytesMax: counted.bytesMaxOf(name) }
    },
    stop: () => {
      lifetime.abort()
      void enforcement.stop()
    }
  }
}

async function accountOfTeam(
  counts: Counts | undefined,
  team: string
): Promise<readonly [Counts, Account]> {
  mustBe.team(team)
  if (counts === undefined)
    throw new StoreError('ERR_USAGE', 'Space is not counted. Give the model the option space: {}.')
  const account = await counts.team(team)
  if (account === undefined) throw errorOf('no team')
  return [counts, account]
}

/**
 * Computes a user's grants. A membership is stored twice: as `role` in the user's list of teams,
 * and as `listedRole` in the team's list of members. A crash or a restore can make the two differ,
 * so she gets only the rights that both give.
 */
async function grantsOf(
  memberships: Memberships,
  user: string,
  appGrants: readonly TicketGrant[],
  isTeamOfFile: ((team: string) => boolean) | undefined
): Promise<readonly TicketGrant[]> {
  const { rules, peer } = memberships
  // An *island* is a server that is cut off from the others, so it has no majority.
  const isIsland = islandModeOf(peer).state === 'island'
  const quorum = isIsland ? oneReplica : memberships.strict
  const [rows, { rolledBackAtMs: restoredMs }] = await Promise.all([
    memberships.rowsOfUser(user, quorum),
    lastRestore(peer, quorum)
  ])
  // A ticket holds only so many grants. A user with more teams than fit gets grants for the earlier
  // ones, so that she can still log in.
  const fitting = membershipsIn(rows).slice(0, teamsMaxOf(rules, appGrants.length))
  const teams = await Promise.all(
    fitting
      .filter(({ id }) => isTeamOfFile?.(id) !== false)
      .map(async ({ id, role }) => ({
        id,
        role,
        listedRole: await memberships.roleOf(id, user, quorum)
      }))
  )
  const currentGeneration = generationIn(rows)
  const roles = [
    ...rows.map(({ id, value }) => [id, value.role] as const),
    ...teams.map(({ id, listedRole }) => [id, listedRole] as const)
  ]
  // She keeps her current generation if it is above `lastEnded`. Otherwise `endGeneration` moves
  // her to a higher one, and returns that.
  const lastEnded = lastEndedGeneration(rules, user, roles, { currentGeneration, restoredMs })
  // Beginning a new generation needs a majority. Without one, the user still logs in, and only gets
  // no grants for creating (*founding*) teams.
  const beginGeneration = async (): Promise<number | undefined> =>
    isIsland ? undefined : memberships.endGeneration(user, lastEnded).catch(unlessFull)
  const generation = lastEnded < currentGeneration ? currentGeneration : await beginGeneration()
  // A team gives no grants unless its own list of members has her too.
  const heldRoles = teams.flatMap(({ id, role, listedRole }) =>
    listedRole === undefined ? [] : [[id, role, listedRole] as const]
  )
  return [
    ...appGrants,
    ...grantsFor(rules, user, generation, heldRoles, isTeamOfFile !== undefined)
  ]
}

/** Returns the highest generation that a user must not use any more, or -1 if there is none. */
function lastEndedGeneration(
  { founderRole }: CheckedRules,
  user: string,
  roles: readonly (readonly [team: string, role: string | undefined])[],
  { currentGeneration, restoredMs }: Readonly<Record<'currentGeneration' | 'restoredMs', number>>
): number {
  // Her current generation gives her the founder's role in all teams whose ids contain it. So it
  // must end if she has lost that role in one of those teams.
  const hasLostFounderRole = roles.some(
    ([team, role]) => role !== founderRole && generationOf(team, user) === currentGeneration
  )
  // A restore can undo the end of a generation. Say that Ada is removed from a team that she has
  // founded, and that the servers are then restored from an earlier backup. Her ended generation
  // would be current again. So all generations from before a restore count as ended. Their numbers
  // are times in seconds, so none is above the second of the restore.
  //
  // `restoredMs` is the time of the last restore that may have lost a removal, or 0. A restore to
  // the latest point of a continuous backup loses none, and does not count.
  const endedByRestore = restoredMs > 0 ? Math.floor(restoredMs / 1000) : -1
  return hasLostFounderRole ? Math.max(currentGeneration, endedByRestore) : endedByRestore
}

/**
 * Ignores the error of a server whose disk or key limit is full, because a user must be able to log
 * in, to free space there. She cannot create a team offline meanwhile.
 */
function unlessFull(error: unknown): undefined {
  if (isStoreError(error) && ['ERR_QUOTA', 'ERR_MAX_KEYS'].includes(error.code)) return undefined
  throw error
}

function mustBeValid(options: ServeTeamsOptions): void {
  const reader = new OptionReader('serveTeams options', options, ['renew', 'files', 'onError'])
  if (typeof reader.get('renew') !== 'function')
    reader.problem('ERR_OPTIONS', 'renew must be a function, such as that of a session handler')
  if (typeof (reader.get('onError') ?? print) !== 'function')
    reader.problem('ERR_OPTIONS', 'onError must be a function')
  const files = reader.get('files')
  if (files !== undefined && typeof Reflect.get(Object(files), 'deleteGroup') !== 'function')
    reader.problem('ERR_OPTIONS', 'files must be a result of filesHandler')
  reader.finish()
}

function print(error: unknown): void {
  // oxlint-disable-next-line no-console -- Nobody else would learn that a deleted team is still there.
  console.error('dynamesh: finishing a change of a team has failed, and is tried again:', error)
}
