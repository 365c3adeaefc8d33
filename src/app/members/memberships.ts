/**
 * Changes a team in two steps: `agree` on its *roster*, the authoritative state (`roster.ts`), and
 * then *settle* the lists, which reconciles these materialised views with the roster. Any back end
 * may settle a team at any time, and may be killed at any line. `../teams/README.md` says why the
 * order of the writes keeps rights within what is shown.
 */
import { assert, StoreError } from '../../dynamo/core/errors.ts'
import type { CodecCollection, Entry } from '../../store/api/collections.ts'
import type { Peer } from '../../store/api/peer.ts'
import { KeyedMutex } from '../../store/support/mutex.ts'
import { backedUp } from '../../store/extension/hooks.ts'
import { lastRestore } from '../../store/support/restore-mark.ts'
import { isSameData } from '../../store/support/same-data.ts'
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
  type Roster
} from './roster.ts'
import { losesAccess, type CheckedRules } from '../model/rules.ts'
import {
  aboutId,
  allTeamsOf,
  erasingOf,
  generationId,
  membershipsIn,
  rosterKey,
  teamListOf,
  userListOf,
  type AboutRow,
  type MemberRow,
  type TeamRow
} from './stored.ts'

type TeamRows = readonly Entry<MemberRow & AboutRow>[]

interface Settling {
  /** Further users can be named until it begins. */
  readonly named: Set<string>
  readonly ended: Promise<void>
}

const usersAtOnce = 32

export class Memberships {
  readonly peer: Peer
  readonly rules: CheckedRules
  readonly #renew: (user: string) => Promise<void>
  /** A hundred guests who join at once would otherwise each write the rows of all hundred. */
  readonly #waiting = new Map<string, Settling>()
  readonly #mutex = new KeyedMutex<string>()

  constructor(peer: Peer, rules: CheckedRules, renew: (user: string) => Promise<void>) {
    this.peer = peer
    this.rules = rules
    this.#renew = renew
  }

  /** An outage is an error, because an old copy could give a removed member access again. */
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

  /** Agrees on a change. `id` is the same when the request is repeated. */
  async agree(team: string, change: Change, by: string | undefined, id: string): Promise<Outcome> {
    if (change.type === 'found' && this.rules.roles.size === 0)
      return { refusal: 'no roles declared' }
    if (change.type !== 'remove') return this.#agree(team, change, by, id)
    // A backup may have a team in a user's list alone. No roster names her, so no settling ends that
    // row. It is read first, and keeps its version, so that a later joining is not undone.
    const list = userListOf(this.peer, change.user)
    const { value: row } = await list.get(team, this.strict)
    const outcome = await this.#agree(team, change, by, id)
    const isOut =
      outcome.refusal === undefined ? outcome.users.length === 0 : outcome.refusal === 'no team'
    if (isOut && row?.role !== undefined)
      await this.#write(list, team, () => ({ version: row.version }), false)
    return outcome
  }

  async #agree(team: string, change: Change, by: string | undefined, id: string): Promise<Outcome> {
    const getsRole = ['found', 'add', 'set-role'].includes(change.type)
    const [rows, fullUsers, erasedUsers] = await Promise.all([
      this.rowsOfTeam(team),
      this.#fullUsers(change),
      this.erasedAmong(getsRole ? usersOf(change) : [])
    ])
    // Each call of `agree` leaves a key for good, also for a team that somebody has made up.
    if (rows.length === 0 && change.type !== 'found') return { refusal: 'no team' }
    const request = { id, change, by, fullUsers, erasedUsers, nowMs: realEnvironment.wallMs() }
    // The function may run several times, and the run that counts need not be the last one.
    const outcomes = new Map<Roster | undefined, Outcome>()
    const agreed = await this.#agreeOn(team, rows, old => {
      const each = outcomeOf(this.rules, old, request)
      const roster = each.refusal === undefined ? each.roster : old
      outcomes.set(roster, each)
      return roster
    })
    const outcome = outcomes.get(agreed)
    assert(outcome !== undefined, 'agree returns a result of its function')
    // After a crash the lists may still show what the request has relied on, until they are settled.
    if (outcome.refusal !== undefined) await this.settle(team, [])
    return outcome
  }

  /**
   * Writes the rows that differ from the roster, and those of `users`. The calls that wait are
   * coalesced into one run, so a removal waits for one other, however many requests non-members
   * send.
   */
  settle(team: string, users: readonly string[]): Promise<void> {
    const waiting = this.#waiting.get(team)
    if (waiting !== undefined) {
      for (const user of users) waiting.named.add(user)
      return waiting.ended
    }
    const named = new Set(users)
    const ended = this.#mutex.run(team, () => {
      this.#waiting.delete(team)
      return this.#settle(team, [...named])
    })
    this.#waiting.set(team, { named, ended })
    return ended
  }

  /** A crash can leave a member in the team's list and not in her own, which no other row shows. */
  async settleAll(team: string): Promise<void> {
    const roster = await this.#agreeOn(team, await this.rowsOfTeam(team), old => old)
    await this.settle(team, roster?.members.map(([user]) => user) ?? [])
  }

  /** Of a deleted team only a tombstone stays, which keeps its id from being used again. */
  async forget(team: string): Promise<void> {
    await this.#agreeOn(team, [], old =>
      old?.isDeleted ? { ...old, founder: undefined, members: [] } : old
    )
  }

  /**
   * Makes sure that a user's generation is above `ended`, and resolves to it. It leaps to the time,
   * so that no generation is given twice if a restore has rolled it back.
   */
  async endGeneration(user: string, ended: number): Promise<number> {
    const list = userListOf(this.peer, user)
    const { version = 0 } = (await list.get(generationId, this.strict)).value ?? {}
    if (version > ended) return version
    const next = Math.max(ended + 1, Math.floor(realEnvironment.wallMs() / 1000))
    await this.#write(list, generationId, () => ({ version: next }), true)
    return next
  }

  async erasedAmong(users: readonly string[]): Promise<ReadonlySet<string>> {
    const erased = new Set<string>()
    await forEachConcurrently(users, async user => {
      if ((await this.peer.get(erasedKey(user), this.strict)).values.length > 0) erased.add(user)
    })
    return erased
  }

  async #fullUsers(change: Change): Promise<ReadonlySet<string>> {
    const full = new Set<string>()
    const mayJoin = ['found', 'join', 'add'].includes(change.type)
    await forEachConcurrently(mayJoin ? usersOf(change) : [], async user => {
      if (membershipsIn(await this.rowsOfUser(user)).length >= teamsMaxOf(this.rules))
        full.add(user)
    })
    return full
  }

  async #agreeOn(
    team: string,
    rows: TeamRows,
    change: (roster: Roster | undefined) => Roster | undefined
  ): Promise<Roster | undefined> {
    const { rolledBackAtMs: restoredMs } = await lastRestore(this.peer, this.strict)
    return agree<Roster | undefined>(this.peer, rosterKey(team), old => {
      if ((old?.format ?? 1) !== 1)
        throw new StoreError('ERR_STORE_VERSION', 'A newer dynamesh has written this team.')
      const roster = old ?? (rows.length > 0 ? lostRoster(rows) : undefined)
      return change(roster && afterRestore(caughtUp(roster, rows), restoredMs))
    })
  }

  async #settle(team: string, named: readonly string[]): Promise<void> {
    const rows = await this.rowsOfTeam(team)
    if (rows.length === 0 && named.length === 0) return
    const roster = await this.#agreeOn(team, rows, old => old)
    if (roster === undefined) return
    const { version, name, isDeleted = false } = roster
    if (isDeleted && roster.members.length > 0)
      await this.#write(erasingOf(this.peer), team, () => ({ version }), true)

    const roles = new Map(isDeleted ? [] : roster.members)
    const about = rows.find(({ id }) => id === aboutId)?.value
    const shown = new Map(rows.map(({ value }) => [value.user, value.role]))
    const isRenamed = about !== undefined && about.name !== name
    const all = [
      ...roster.members.map(([user]) => user),
      ...rows.flatMap(row => row.value.user ?? [])
    ]
    // The members of a deleted team all get rows, which fence off a stalled back end's writes.
    const isDue = (user: string): boolean =>
      isDeleted ? about?.version !== version : isRenamed || shown.get(user) !== roles.get(user)
    await this.#settleFounder(team, roster, roles)
    await forEachConcurrently([...new Set([...named, ...all.filter(isDue)])], user =>
      this.#settleUser(team, roster, user, {
        shown: shown.get(user),
        role: roles.get(user),
        isNamed: named.includes(user)
      })
    )

    const invitations = roster.invitations.map(({ version: _version, ...rest }) => rest)
    const row = isDeleted ? { version } : { version, name, invitations }
    if (!isSameData({ ...about, version }, row))
      await this.#write(teamListOf(this.peer, team), aboutId, () => row, !isDeleted)
    const members = [...roles].map(([user, role]) => ({ user, role }))
    const founder = isDeleted ? undefined : roster.founder
    const summary = { version, name, members, ...(founder !== undefined && { founder }) }
    await this.#write(allTeamsOf(this.peer), team, () => summary, !isDeleted)
  }

  /** The grant for a generation covers all its teams, so it ends with a founder's role in any. */
  async #settleFounder(
    team: string,
    { founder }: Roster,
    roles: ReadonlyMap<string, string>
  ): Promise<void> {
    const founded = founder === undefined ? undefined : generationOf(team, founder)
    if (founder === undefined || founded === undefined) return
    const list = userListOf(this.peer, founder)
    const { version: present = 0 } = (await list.get(generationId, this.strict)).value ?? {}
    // A team of a generation that is still to come would be covered one day.
    const isKept = present === founded && roles.get(founder) === this.rules.founderRole
    if (isKept || present > founded) return
    await this.endGeneration(founder, founded)
    await this.#renew(founder)
  }

  /** A user has only what both lists give. The team's list shows a gain first, and a loss last. */
  async #settleUser(
    team: string,
    { version, name }: Roster,
    user: string,
    { shown, role, isNamed }: Record<'shown' | 'role', string | undefined> & { isNamed: boolean }
  ): Promise<void> {
    const isMember = role !== undefined
    const writeTeamRow = (): Promise<void> =>
      this.#write(
        teamListOf(this.peer, team),
        hashOf(user),
        () => (isMember ? { version, user, role } : { version }),
        isMember
      )
    const writeUserRow = (): Promise<void> =>
      this.#write(
        userListOf(this.peer, user),
        team,
        old => (isMember ? { version, name, role, since: old?.since ?? version } : { version }),
        isMember
      )
    const renew = (): Promise<void> => this.#renew(user)
    const isLoss = !isMember || (shown !== undefined && losesAccess(this.rules, shown, role))
    // Once the team sees that she has gone, a restore from the continuous backup must give her no
    // ticket.
    const awaitBackup = async (): Promise<void> => backedUp(this.peer)
    let steps = [writeTeamRow, writeUserRow]
    if (isLoss) steps = [writeUserRow, renew, awaitBackup, writeTeamRow]
    else if (shown === role && !isNamed) steps = [writeUserRow]
    if (isMember && (isNamed || shown !== role)) steps.push(renew)
    for (const step of steps) await step()
  }

  async #write<Row extends { readonly version: number }>(
    list: CodecCollection<Row>,
    id: string,
    rowOf: (old: Row | undefined) => NoInfer<Row>,
    isPermanent: boolean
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

/** A backup may have a team's list, and lack its roster. `caughtUp` then takes the members in. */
function lostRoster(rows: TeamRows): Roster {
  const name = rows.find(({ id }) => id === aboutId)?.value.name ?? ''
  const isDeleted = rows.every(({ value }) => value.user === undefined) && {
    isDeleted: true as const
  }
  const lists = { members: [], invitations: [], barred: [], requests: [] }
  return { format: 1, version: 0, name, ...lists, ...isDeleted }
}

/** All work has ended when it rejects, so that nothing goes on behind the caller's back. */
export async function forEachConcurrently<Item>(
  items: readonly Item[],
  work: (item: Item) => Promise<void>
): Promise<void> {
  const waiting = items.values()
  const worker = async (): Promise<void> => {
    for (const item of waiting) await work(item)
  }
  const workers = Array.from({ length: Math.min(usersAtOnce, items.length) }, worker)
  await Promise.allSettled(workers)
  await Promise.all(workers)
}
