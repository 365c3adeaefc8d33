/**
 * Changes a team in two steps. `agree` decides the team's next state, which is authoritative
 * (`team-state.ts`). `settle` then reconciles two materialised views with it: the team's list of
 * members, and each user's list of teams. A user has only the access that both lists give.
 *
 * Any back end may settle a team at any time, and may stall or be killed at any line. These
 * invariants hold all the same:
 *
 * 1. A row has the version of the team state that it shows, and never replaces a row of a higher
 *    version. So a stalled back end undoes no later change.
 * 2. When Ben gains access, the team's list is written first, and then his own list. When he loses
 *    access, his own list is written first, then his tickets are renewed, and the team's list comes
 *    last. So no ticket gives him more access than the other members see in the team's list.
 * 3. Settling is idempotent. So the remedy for a crash is to settle again.
 *
 * A *row* is an entry of one of those lists, and a row with only a `version` is a tombstone. The
 * team's list also has one row `about`, with the team's name and its open invitations. A *ticket*
 * is a user's signed access token, whose rights follow from the lists. Her own list also stores her
 * *generation*, a number that says which team ids she may use for new teams (`#settleFounder`).
 */
import { assert, StoreError } from '../../dynamo/core/errors.ts'
import type { CodecCollection, Entry } from '../../store/api/collections.ts'
import type { Peer } from '../../store/api/peer.ts'
import { KeyedMutex } from '../../store/support/mutex.ts'
import { backedUp } from '../../store/extension/hooks.ts'
import { lastRestore } from '../../store/support/restore-mark.ts'
import { isSameData } from '../../store/support/same-data.ts'
import { forEachConcurrently, requestsAtOnce } from '../../store/support/semaphore.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { agree } from '../agree/agree.ts'
import { majorityOf, type Majority } from '../agree/paxos.ts'
import { erasedKey } from './erasure-orders.ts'
import { teamsMaxOf } from './grants.ts'
import { generationOf, hashOf } from '../model/ids.ts'
import { teamLimits } from '../model/team-limits.ts'
import {
  afterRestore,
  caughtUp,
  outcomeOf,
  usersOf,
  type Change,
  type Outcome,
  type TeamState
} from './team-state.ts'
import { losesAccess, type CheckedRules } from '../model/rules.ts'
import {
  aboutId,
  allTeamsOf,
  erasingOf,
  generationId,
  membershipsIn,
  teamStateKey,
  teamListOf,
  userListOf,
  type AboutRow,
  type MemberRow,
  type TeamRow
} from './stored.ts'

type TeamRows = readonly Entry<MemberRow & AboutRow>[]

/** A call of `settle` that waits for its turn. A team has at most one queued, and one running. */
interface QueuedRun {
  /** The users whose rows are written even if they look right. Later calls add theirs. */
  readonly forcedUsers: Set<string>
  readonly ended: Promise<void>
}

interface UserRoles {
  /** Her role in the team's list. */
  readonly listedRole: string | undefined
  /** Her role in the team state. */
  readonly role: string | undefined
  /**
   * True if her rows must be written even if the team's list looks right. An earlier run may have
   * stopped after it had written only one of them.
   */
  readonly isForced: boolean
}

/**
 * What the team state means for a user, compared with the team's list.
 *
 * - `removed`: she is no member.
 * - `demoted`: her new role lacks some access of the old one. It may also add some.
 * - `granted`: she is new, her new role only adds access, or such a change is being repeated.
 * - `unchanged`: she keeps her role, but her own list still has the team's old name.
 */
type Transition = 'removed' | 'demoted' | 'granted' | 'unchanged'

export class Memberships {
  readonly peer: Peer
  readonly rules: CheckedRules
  readonly #renewTickets: (user: string) => Promise<void>
  /**
   * The queued run of `settle` for each team. Without it, a hundred guests who join at once would
   * each write the rows of all hundred.
   */
  readonly #queued = new Map<string, QueuedRun>()
  readonly #mutex = new KeyedMutex<string>()

  constructor(peer: Peer, rules: CheckedRules, renew: (user: string) => Promise<void>) {
    this.peer = peer
    this.rules = rules
    this.#renewTickets = renew
  }

  /**
   * The options for a majority read. An outage is then an error, because an old copy could give a
   * removed member access again.
   */
  get strict(): { readonly r: number; readonly sloppy: false } {
    return majorityOf(this.peer).read
  }

  async rowsOfTeam(team: string): Promise<TeamRows> {
    return (await teamListOf(this.peer, team).entries(this.strict)).entries
  }

  async rowsOfUser(
    user: string,
    quorum: Majority['read'] = this.strict
  ): Promise<readonly Entry<TeamRow>[]> {
    return (await userListOf(this.peer, user).entries(quorum)).entries
  }

  /** The role that the list of members shows. */
  async roleOf(
    team: string,
    user: string,
    quorum: Majority['read'] = this.strict
  ): Promise<string | undefined> {
    return (await teamListOf(this.peer, team).get(hashOf(user), quorum)).value?.role
  }

  /**
   * Agrees on a change that the user `by` asks for, or a back end if `by` is `undefined`. `id` is
   * the same when the request is repeated.
   */
  async agree(team: string, change: Change, by: string | undefined, id: string): Promise<Outcome> {
    if (change.type === 'found' && this.rules.roles.size === 0)
      return { refusal: 'no roles declared' }
    if (change.type !== 'remove') return this.#agree(team, change, by, id)
    // A removal has one more step. After a restore, Ben's own list of teams may name a team whose
    // state does not have him as a member. `settle` visits only the users that the team knows, so
    // it would never remove that row. It is therefore replaced by a tombstone here.
    //
    // The row is read before the agreement, and the tombstone gets that row's version. If Ben joins
    // again meanwhile, his new row has a higher version, so the tombstone does not replace it.
    const list = userListOf(this.peer, change.user)
    const { value: row } = await list.get(team, this.strict)
    const outcome = await this.#agree(team, change, by, id)
    const isNoMember =
      outcome.refusal === undefined ? outcome.users.length === 0 : outcome.refusal === 'no team'
    if (isNoMember && row?.role !== undefined)
      await this.#writeRow(list, team, () => ({ version: row.version }), { isPermanent: false })
    return outcome
  }

  async #agree(team: string, change: Change, by: string | undefined, id: string): Promise<Outcome> {
    const getsRole = ['found', 'add', 'set-role'].includes(change.type)
    const [rows, fullUsers, erasedUsers] = await Promise.all([
      this.rowsOfTeam(team),
      this.#usersAtTeamLimit(change),
      this.erasedAmong(getsRole ? usersOf(change) : [])
    ])
    // A team without rows is refused before any consensus, because each agreement stores a key that
    // is never deleted. Requests for made-up teams would fill the disk with such keys.
    if (rows.length === 0 && change.type !== 'found') return { refusal: 'no team' }
    const rowVersions = new Map(
      rows.flatMap(row =>
        row.value.role === undefined ? [] : [[row.id, row.value.version] as const]
      )
    )
    const nowMs = realEnvironment.wallMs()
    const request = { id, change, by, fullUsers, erasedUsers, rowVersions, nowMs }
    // Consensus may call the function below several times, and agree on the result of an earlier
    // call. So each call's outcome is kept, under the state that it has returned.
    const outcomes = new Map<TeamState | undefined, Outcome>()
    const agreed = await this.#agreeOn(team, rows, old => {
      const candidate = outcomeOf(this.rules, old, request)
      const state = candidate.refusal === undefined ? candidate.state : old
      outcomes.set(state, candidate)
      return state
    })
    const outcome = outcomes.get(agreed)
    assert(outcome !== undefined, 'agree returns a result of its function')
    // A refusal may mean that a crash has left the lists out of date, so that the user's page
    // showed her a role or a team that the state no longer has. So the lists are repaired.
    if (outcome.refusal !== undefined) await this.settle(team, [])
    return outcome
  }

  /**
   * Writes the rows that differ from the team state, and those of `users`. The calls that wait are
   * coalesced into one run. So an admin's removal waits for at most one earlier run, however many
   * refused requests of non-members have asked for one.
   */
  settle(team: string, users: readonly string[]): Promise<void> {
    const queued = this.#queued.get(team)
    if (queued !== undefined) {
      for (const user of users) queued.forcedUsers.add(user)
      return queued.ended
    }
    const forcedUsers = new Set(users)
    const ended = this.#mutex.run(team, () => {
      this.#queued.delete(team)
      return this.#settle(team, [...forcedUsers])
    })
    this.#queued.set(team, { forcedUsers, ended })
    return ended
  }

  /**
   * Writes the rows of all members. A crash can leave a member in the team's list and not in her
   * own, and `settle` would miss that, because it compares only the team's list.
   */
  async settleAll(team: string): Promise<void> {
    const state = await this.#agreeOn(team, await this.rowsOfTeam(team), old => old)
    await this.settle(team, state?.members.map(([user]) => user) ?? [])
  }

  /** Reduces a deleted team's state to a tombstone, which keeps its id from being used again. */
  async forget(team: string): Promise<void> {
    await this.#agreeOn(team, [], old =>
      old?.isDeleted ? { ...old, founder: undefined, members: [] } : old
    )
  }

  /**
   * Makes sure that a user's generation (see `#settleFounder`) is above `ended`, and resolves to
   * it. The number jumps to the current time in seconds. If it only rose by one, a restore could
   * roll it back, and a generation that has ended would be given again.
   */
  async endGeneration(user: string, ended: number): Promise<number> {
    const list = userListOf(this.peer, user)
    const { version = 0 } = (await list.get(generationId, this.strict)).value ?? {}
    if (version > ended) return version
    const next = Math.max(ended + 1, Math.floor(realEnvironment.wallMs() / 1000))
    await this.#writeRow(list, generationId, () => ({ version: next }), { isPermanent: true })
    return next
  }

  async erasedAmong(users: readonly string[]): Promise<ReadonlySet<string>> {
    const erased = new Set<string>()
    await forEachConcurrently(users, requestsAtOnce, async user => {
      if ((await this.peer.get(erasedKey(user), this.strict)).values.length > 0) erased.add(user)
    })
    return erased
  }

  /**
   * Those users whom the change would add to a team, and who have as many teams as a ticket holds.
   */
  async #usersAtTeamLimit(change: Change): Promise<ReadonlySet<string>> {
    const full = new Set<string>()
    const mayJoin = ['found', 'join', 'add'].includes(change.type)
    await forEachConcurrently(mayJoin ? usersOf(change) : [], requestsAtOnce, async user => {
      if (membershipsIn(await this.rowsOfUser(user)).length >= teamsMaxOf(this.rules))
        full.add(user)
    })
    return full
  }

  /**
   * Agrees on a team's next state. `change` sees the state after the repairs that a restore from a
   * backup calls for.
   */
  async #agreeOn(
    team: string,
    rows: TeamRows,
    change: (state: TeamState | undefined) => TeamState | undefined
  ): Promise<TeamState | undefined> {
    const { rolledBackAtMs: restoredMs } = await lastRestore(this.peer, this.strict)
    return agree<TeamState | undefined>(this.peer, teamStateKey(team), old => {
      if ((old?.format ?? 1) !== 1)
        throw new StoreError('ERR_STORE_VERSION', 'A newer dynamesh has written this team.')
      const state = old ?? (rows.length > 0 ? lostState(rows) : undefined)
      return change(state && afterRestore(caughtUp(state, rows), restoredMs))
    })
  }

  /**
   * One run of `settle`. It queues the erasure of a deleted team, settles the founder and each
   * user, and then writes the team's row `about` and its row in the list of all teams.
   */
  async #settle(team: string, forcedUsers: readonly string[]): Promise<void> {
    const rows = await this.rowsOfTeam(team)
    if (rows.length === 0 && forcedUsers.length === 0) return
    const state = await this.#agreeOn(team, rows, old => old)
    if (state === undefined) return
    const { version, name, isDeleted = false } = state
    if (isDeleted && state.members.length > 0)
      await this.#writeRow(erasingOf(this.peer), team, () => ({ version }), { isPermanent: true })

    const roles = new Map(isDeleted ? [] : state.members)
    const about = rows.find(({ id }) => id === aboutId)?.value
    const listedRoles = new Map(rows.map(({ value }) => [value.user, value.role]))
    const isRenamed = about !== undefined && about.name !== name
    const allUsers = [
      ...state.members.map(([user]) => user),
      ...rows.flatMap(row => row.value.user ?? [])
    ]
    const needsRows = (user: string): boolean => {
      // Each member of a deleted team gets a tombstone. Its higher version keeps a stalled back end
      // from writing her old row again (invariant 1). The row `about` is written after theirs, so
      // its version tells whether that is done.
      if (isDeleted) return about?.version !== version
      return isRenamed || listedRoles.get(user) !== roles.get(user)
    }
    await this.#settleFounder(team, state, roles)
    await forEachConcurrently(
      [...new Set([...forcedUsers, ...allUsers.filter(needsRows)])],
      requestsAtOnce,
      user =>
        this.#settleUser(team, state, user, {
          listedRole: listedRoles.get(user),
          role: roles.get(user),
          isForced: forcedUsers.includes(user)
        }),
      'continue'
    )

    const lifetime = { isPermanent: !isDeleted }
    const invitations = state.invitations.map(({ version: _version, ...rest }) => rest)
    const nextAbout = isDeleted ? { version } : { version, name, invitations }
    const isAboutCurrent = isSameData({ ...about, version }, nextAbout)
    if (!isAboutCurrent)
      await this.#writeRow(teamListOf(this.peer, team), aboutId, () => nextAbout, lifetime)

    const members = [...roles].map(([user, role]) => ({ user, role }))
    const founder = isDeleted ? undefined : state.founder
    const summary = { version, name, members, ...(founder !== undefined && { founder }) }
    await this.#writeRow(allTeamsOf(this.peer), team, () => summary, lifetime)
  }

  /**
   * Ends the founder's generation if she no longer has the founder's role in this team.
   *
   * The id of a team contains its founder's *generation*, which is an epoch number. So that she can
   * create (*found*) teams offline, her ticket gives her the founder's role in all ids of her
   * present generation. If Ben removes Ada from a team that she has founded, that grant would still
   * let her in. So her generation ends, and she keeps her other teams through her memberships.
   */
  async #settleFounder(
    team: string,
    { founder }: TeamState,
    roles: ReadonlyMap<string, string>
  ): Promise<void> {
    const founded = founder === undefined ? undefined : generationOf(team, founder)
    if (founder === undefined || founded === undefined) return
    const list = userListOf(this.peer, founder)
    const { version: present = 0 } = (await list.get(generationId, this.strict)).value ?? {}
    // `founded` is the generation in the team's id, and `present` is the founder's own. Ada's page
    // chooses the id, so `founded` may be a generation that she has not reached yet. If Ben removed
    // her from the team and she reached that generation later, her ticket would let her in again.
    // So her generation is moved past `founded` now.
    const keepsGeneration = present === founded && roles.get(founder) === this.rules.founderRole
    if (keepsGeneration || present > founded) return
    await this.endGeneration(founder, founded)
    await this.#renewTickets(founder)
  }

  /** Writes a user's two rows and renews her tickets, in the order that keeps invariant 2. */
  async #settleUser(
    team: string,
    { version, name }: TeamState,
    user: string,
    roles: UserRoles
  ): Promise<void> {
    const { role } = roles
    const isMember = role !== undefined
    const writeTeamRow = (): Promise<void> =>
      this.#writeRow(
        teamListOf(this.peer, team),
        hashOf(user),
        () => (isMember ? { version, user, role } : { version }),
        { isPermanent: isMember }
      )
    const writeUserRow = (): Promise<void> =>
      this.#writeRow(
        userListOf(this.peer, user),
        team,
        old => (isMember ? { version, name, role, since: old?.since ?? version } : { version }),
        { isPermanent: isMember }
      )
    const renew = (): Promise<void> => this.#renewTickets(user)
    // The loss of the user's access must be in the continuous backup before the team's list shows
    // that she has gone. Otherwise a restore could give a ticket to a member whom the team has seen
    // removed.
    const awaitBackup = async (): Promise<void> => backedUp(this.peer)
    const revoke = [writeUserRow, renew, awaitBackup, writeTeamRow]
    const steps = {
      removed: revoke,
      // The first renewal takes away what the new role lacks. What the new role adds counts only
      // once both lists have that role, so the tickets are renewed again.
      demoted: [...revoke, renew],
      granted: [writeTeamRow, writeUserRow, renew],
      unchanged: [writeUserRow]
    }
    for (const step of steps[transitionOf(this.rules, roles)]) await step()
  }

  /**
   * Writes a row, unless the list has one of a higher version (invariant 1). A row that is not
   * permanent stands for a past member or team, and expires.
   */
  async #writeRow<Row extends { readonly version: number }>(
    list: CodecCollection<Row>,
    id: string,
    rowOf: (old: Row | undefined) => NoInfer<Row>,
    { isPermanent }: { readonly isPermanent: boolean }
  ): Promise<void> {
    const { read, write } = majorityOf(this.peer)
    const expiresAt = isPermanent
      ? Infinity
      : Math.ceil(realEnvironment.wallMs()) + teamLimits.pastMemberMs
    // A row that is right is written again, since a crash may have left it at one server only.
    const change = (old: Row | undefined): Row | undefined => {
      const row = rowOf(old)
      return old !== undefined && old.version > row.version ? undefined : row
    }
    await list.update(id, change, { ...read, ...write, expiresAt })
  }
}

function transitionOf(rules: CheckedRules, { listedRole, role, isForced }: UserRoles): Transition {
  if (role === undefined) return 'removed'
  if (listedRole === role) return isForced ? 'granted' : 'unchanged'
  return listedRole !== undefined && losesAccess(rules, listedRole, role) ? 'demoted' : 'granted'
}

/**
 * Makes an empty state for a team whose list of members was restored from a backup that lacks its
 * state. `caughtUp` then adds the members from that list.
 */
function lostState(rows: TeamRows): TeamState {
  const name = rows.find(({ id }) => id === aboutId)?.value.name ?? ''
  const isDeleted = rows.every(({ value }) => value.user === undefined)
  const lists = { members: [], invitations: [], barred: [], requests: [] }
  return { format: 1, version: 0, name, ...lists, ...(isDeleted && { isDeleted }) }
}
