/**
 * The stored lists of memberships: each team's members, each user's teams, and all teams. The
 * authority on a team's members and invitations is one key, its *state*, which changes by Paxos
 * (`team-state.ts`). These lists are materialized views of those states. Pages read the lists, and
 * a user's grants are computed from them. Only back ends write them.
 *
 * A user's *generation* is a counter that is part of the id of each team that she creates. She has
 * a grant for all ids of her current generation, so that she can fill a new team offline, before
 * any server knows it. Raising her generation revokes that grant.
 */
import { reservedKeys } from '../keys/reserved-keys.ts'
import type { Codec, CodecCollection, Entry } from '../../store/api/collections.ts'
import type { Peer } from '../../store/api/peer.ts'
import { json } from '../../store/peer/collections/json-codec.ts'
import { teamsActionName } from '../keys/action-keys.ts'
import { userGroup } from '../model/ids.ts'
import type { AppRules, CheckedRules } from '../model/rules.ts'
import type { TeamMember, TeamSummary } from './types.ts'

/** Of two values of a row, the higher version counts. So a late write undoes no later change. */
interface Versioned {
  readonly version: number
}

/**
 * A row of a team's list. Its id is the hash of the user's name. A past member's row has only a
 * version.
 */
export interface MemberRow extends Versioned {
  readonly user?: string
  readonly role?: string
}

export interface StoredInvitation {
  /** The public key that the link's secret belongs to. */
  readonly id: string
  readonly role: string
  readonly expiresAt: number
  /** The admin who made it. A back end's link has none. */
  readonly by?: string | undefined
}

/** The row `about` of a team's list. */
export interface AboutRow extends Versioned {
  readonly name?: string
  readonly invitations?: readonly StoredInvitation[]
}

/** A row of a user's list, under the team's id. The row of a past team has only a version. */
export interface TeamRow extends Versioned {
  readonly name?: string
  readonly role?: string
  /** The version at which the user has joined. */
  readonly since?: number
}

/**
 * A row of the list of all teams. `founder` is the user who has created the team. When she is
 * erased, this field finds the team states that still have her name.
 */
export interface SummaryRow extends Versioned, TeamSummary {
  readonly founder?: string
}

export type Membership = Required<TeamRow> & { readonly id: string }

export const teamListName = reservedKeys.membersOfTeam
export const userListName = reservedKeys.teamsOfUser
export const erasingListName = reservedKeys.erasingTeams
export const allTeamsListName = reservedKeys.allTeams
export const aboutId = '@about'
/**
 * The id of a special row in a user's list, whose field `version` holds her generation
 * (`../model/ids.ts`).
 */
export const generationId = '@generation'
export const actionName = teamsActionName
/** The key of a team's state. The word `roster` in it is part of the stored format. */
export const teamStateKey = (team: string): string => `${reservedKeys.teamState}roster:${team}`

function versioned<Row extends Versioned>(peer: Peer, name: string): CodecCollection<Row> {
  const merge = (rows: readonly Row[]): Row =>
    rows.reduce((newest, row) => (row.version > newest.version ? row : newest))
  return peer.collection<Row>(name, {
    codec: json<unknown>() as Codec<Row>,
    merge,
    checkMerge: false
  })
}

export const teamListOf = (peer: Peer, team: string): CodecCollection<MemberRow & AboutRow> =>
  versioned<MemberRow & AboutRow>(peer, teamListName).in(team)

export const userListOf = (peer: Peer, user: string): CodecCollection<TeamRow> =>
  versioned<TeamRow>(peer, userListName).in(userGroup(user))

export const allTeamsOf = (peer: Peer): CodecCollection<SummaryRow> =>
  versioned(peer, allTeamsListName)

/** The deleted teams whose lists and files are not erased yet. */
export const erasingOf = (peer: Peer): CodecCollection<Versioned> =>
  versioned(peer, erasingListName)

/**
 * The intent records of team changes. When the app's server code changes a team directly, and not
 * for a page's action, the back end first stores the team's id here. If that back end crashes
 * midway, another back end finds the record, and finishes the work.
 */
export const unsettledOf = (peer: Peer): CodecCollection<string> =>
  peer.collection(reservedKeys.unsettledTeams, { codec: json<string>(), merge: 'last-write-wins' })

/**
 * Returns a user's teams in the order of joining. If she has more teams than fit into her ticket,
 * only the first ones get grants. With this order, joining a team never costs her an earlier one.
 */
export function membershipsIn(rows: readonly Entry<TeamRow>[]): readonly Membership[] {
  return rows
    .flatMap(({ id, value: { role, name = '', since = 0, version } }) =>
      role === undefined ? [] : [{ id, name, role, since, version }]
    )
    .toSorted((a, b) => a.since - b.since)
}

export function generationIn(rows: readonly Entry<TeamRow>[]): number {
  return rows.find(({ id }) => id === generationId)?.value.version ?? 0
}

export function membersIn(
  { adminRoles }: CheckedRules,
  rows: readonly Entry<MemberRow>[]
): readonly TeamMember<AppRules>[] {
  const members = rows.flatMap(({ value: { user, role } }) =>
    user === undefined || role === undefined ? [] : [{ user, role }]
  )
  const hasOneAdmin = members.filter(({ role }) => adminRoles.has(role)).length === 1
  return members
    .map(member => ({ ...member, isLastAdmin: hasOneAdmin && adminRoles.has(member.role) }))
    .toSorted((a, b) => (a.user < b.user ? -1 : 1))
}
