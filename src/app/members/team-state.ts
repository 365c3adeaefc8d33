/**
 * A team's *state* says who its members are, and has its invitations (*links*) and bans. Each
 * change is agreed by Paxos on one key, so all changes of a team take effect in one order: of two
 * admins who remove each other, the second is no admin any more.
 *
 * This file is the pure state machine, with `outcomeOf` as its transition function. To *found* a
 * team is to create it. `memberships.ts` agrees on the results, and writes them as *rows* to the
 * lists that pages read.
 *
 * An *erasure* deletes a user's account, and has two phases. It is first *prepared*: she is marked
 * as `leaving` in all her teams, each of which may refuse that. Then she is removed. If she was a
 * team's last admin, another member becomes its admin, and if she was its last member, the team is
 * deleted.
 */
import { assert } from '../../dynamo/core/errors.ts'
import type { Entry } from '../../store/api/collections.ts'
import { utf8Bytes } from '../../store/support/text.ts'
import { hashOf } from '../model/ids.ts'
import { teamLimits } from '../model/team-limits.ts'
import type { TeamRefusal } from '../model/refusals.ts'
import {
  accessesOfRole,
  losesAccess,
  rankOf,
  unlimitedAccesses,
  type CheckedRules
} from '../model/rules.ts'
import { arrivalsIn, arrivalsToKeep, invitationsUsedBy, type Arrival } from './arrivals.ts'
import { aboutId, type AboutRow, type MemberRow, type StoredInvitation } from './stored.ts'

export interface TeamState {
  readonly format: 1
  /**
   * Rises with each change, at least to the current time in milliseconds. A plain counter would not
   * do. A restore may bring back a state that is older than the team's rows, and the higher version
   * of a row wins. As a time, the next version exceeds those of all restored rows.
   */
  readonly version: number
  readonly name: string
  readonly founder?: string | undefined
  /** The members in the order of joining. A deleted team keeps them until its data is erased. */
  readonly members: readonly (readonly [user: string, role: string])[]
  readonly invitations: readonly (StoredInvitation & { readonly version: number })[]
  /**
   * The bans. A user whom an admin has removed, or given another role, cannot join again by an
   * older link, which would undo the admin's change.
   */
  readonly barred: readonly Ban[]
  /** By which open invitation each user came. It is absent if no invitation is open. */
  readonly arrivals?: readonly Arrival[] | undefined
  /**
   * The invitations that a removal has ended, until they would have expired. They admit nobody, and
   * serve only to tell the removed user why he is refused.
   */
  readonly ended?: readonly EndedInvitation[] | undefined
  /** The ids of the last requests, so that one which is repeated after a crash counts once. */
  readonly requests: readonly string[]
  /**
   * The hashes of the members whose erasure is prepared and not yet complete, which usually lasts
   * seconds. It is absent if there are none.
   */
  readonly leaving?: readonly string[] | undefined
  readonly isDeleted?: true
  /**
   * The time of the last restore from a backup that `afterRestore` has applied to this state, or 0.
   * An older stored state may lack it.
   */
  readonly restoredMs?: number
}

/**
 * A user may not join by an invitation that is older than `version`. `refusal` is what she is told.
 * An older stored ban may lack it, and she is then told `'no invitation'`.
 */
type Ban = readonly [userHash: string, version: number, refusal?: 'removed']

type EndedInvitation = Pick<TeamState['invitations'][number], 'id' | 'expiresAt' | 'version'>

export type Change =
  | { readonly type: 'found'; readonly name: string; readonly user: string }
  | { readonly type: 'rename'; readonly name: string }
  | ({ readonly type: 'invite' } & Omit<StoredInvitation, 'by'>)
  | { readonly type: 'withdraw'; readonly id: string }
  | { readonly type: 'join'; readonly id: string; readonly user: string }
  | { readonly type: 'add'; readonly users: readonly string[]; readonly role: string }
  | { readonly type: 'set-role'; readonly user: string; readonly role: string }
  | { readonly type: 'remove'; readonly user: string }
  | { readonly type: 'delete' }
  /**
   * The second phase of an erasure. Only a back end asks for it. Unlike `remove`, it is not refused
   * for the last admin.
   */
  | { readonly type: 'erase'; readonly user: string }
  /**
   * `prepare-erase` is the first phase of an erasure, which marks the user as `leaving`. If one of
   * her teams refuses it, `abort-erase` takes the mark off again in the others.
   */
  | { readonly type: 'prepare-erase' | 'abort-erase'; readonly user: string }

export interface TeamRequest {
  readonly id: string
  readonly change: Change
  /** The user who asks. It is `undefined` for a back end, which may do everything. */
  readonly by: string | undefined
  /**
   * Those of the change's users who can join no further team, because a user's ticket can hold the
   * grants of only so many teams.
   */
  readonly fullUsers: ReadonlySet<string>
  /** Those of the change's users who are erased, and so could never use a role. */
  readonly erasedUsers: ReadonlySet<string>
  /** The version of each member's row in the team's list, by the hash of her name. */
  readonly rowVersions: ReadonlyMap<string, number>
  readonly nowMs: number
}

export type Outcome =
  | { readonly refusal: TeamRefusal }
  /**
   * `users` are the users that the change names. Their rows must be written again, even if the
   * team's list already matches the state. A membership also has a row in the user's own list, and
   * a crash may have left that one unwritten.
   */
  | { readonly refusal?: undefined; readonly state: TeamState; readonly users: readonly string[] }

const requestsMax = 64

export function usersOf(change: Change): readonly string[] {
  if ('users' in change) return change.users
  return 'user' in change ? [change.user] : []
}

/** Applies a request to a team's state. Returns the next state, or the reason for a refusal. */
export function outcomeOf(
  rules: CheckedRules,
  old: TeamState | undefined,
  request: TeamRequest
): Outcome {
  const { id, change, by, nowMs } = request
  const users = usersOf(change)
  const isRepeated = old?.requests.includes(id) === true
  if (isRepeated) return { state: old, users }
  const state = old ?? (change.type === 'found' ? foundedBy(change) : undefined)
  if (state === undefined || state.isDeleted) return { refusal: 'no team' }
  if (change.type === 'found' && old !== undefined)
    return old.founder === change.user ? { state, users } : { refusal: 'team exists' }

  const rolesBefore = new Map(state.members)
  // A user needs no admin to create a team, to join by a link, or to leave.
  const isOwnChoice = ['found', 'join', 'remove'].includes(change.type) && users[0] === by
  if (!mayManage(rules, rolesBefore, by) && !isOwnChoice) return { refusal: 'not an admin' }
  const removesNonMember = change.type === 'remove' && !rolesBefore.has(change.user)
  // A non-member who leaves changes nothing. An admin's removal of a non-member goes on, because it
  // still bans that user (`withBans`).
  if (removesNonMember && isOwnChoice) return { state, users: [] }

  const version = Math.max(state.version + 1, Math.floor(nowMs))
  const arrivals = arrivalsIn(state, request.rowVersions)
  const changed = withChange(rules, { ...state, version, arrivals }, request)
  if (typeof changed === 'string') return { refusal: changed }
  if (users.some(user => request.erasedUsers.has(user))) return { refusal: 'erased user' }
  const withErasureMarks = withLeaving(changed, change)
  const next = pruned(rules, withBans(rules, rolesBefore, withErasureMarks, request), request)
  const refusal = violatedLimit(rules, state, next, request)
  assert(new Map(next.members).size === next.members.length, 'a user is a member once')
  // The back end writes a row into the list of each of `users`. So the removal of a non-member
  // names nobody, or an admin could make the back end write to any user's list.
  return refusal === undefined ? { state: next, users: removesNonMember ? [] : users } : { refusal }
}

function mayManage(
  { adminRoles }: CheckedRules,
  members: ReadonlyMap<string, string>,
  by: string | undefined
): boolean {
  return by === undefined || adminRoles.has(members.get(by) ?? '')
}

function foundedBy({ name, user }: { readonly name: string; readonly user: string }): TeamState {
  const lists = { members: [], invitations: [], barred: [], requests: [] }
  return { format: 1, version: 0, name, founder: user, ...lists }
}

/** Makes the change itself. The caller checks the rights and the limits. */
function withChange(
  rules: CheckedRules,
  state: TeamState,
  { change, by, nowMs }: TeamRequest
): TeamState | TeamRefusal {
  const { invitations, version } = state
  const members = new Map(state.members)
  const withRole = (role: string): TeamState | TeamRefusal => {
    for (const user of usersOf(change)) members.set(user, role)
    return rules.roles.has(role) ? { ...state, members: [...members] } : 'no role'
  }
  switch (change.type) {
    case 'found':
      return withRole(rules.founderRole)
    case 'rename':
      return { ...state, name: change.name }
    case 'invite': {
      const { id, role, expiresAt } = change
      const others = invitations.filter(invitation => invitation.id !== id)
      const invitation = { id, role, expiresAt, version, ...(by !== undefined && { by }) }
      return rules.roles.has(role) ? { ...state, invitations: [...others, invitation] } : 'no role'
    }
    case 'withdraw':
      return { ...state, invitations: invitations.filter(({ id }) => id !== change.id) }
    case 'join': {
      // A member who opens a link again keeps her role.
      if (members.has(change.user)) return state
      const link = invitationFor(state, change, nowMs)
      if (typeof link === 'string') return link
      const joined = withRole(link.role)
      const arrivals = [...(state.arrivals ?? []), [hashOf(change.user), link.version] as const]
      return typeof joined === 'string' ? joined : { ...joined, arrivals }
    }
    case 'add':
      return withRole(change.role)
    case 'set-role':
      return members.has(change.user) ? withRole(change.role) : 'no member'
    case 'remove':
      return { ...state, members: state.members.filter(([user]) => user !== change.user) }
    case 'delete':
      return { ...state, name: '', invitations: [], isDeleted: true }
    case 'erase':
      return afterErasureOf(rules, state, change.user)
    case 'prepare-erase':
    case 'abort-erase':
      return state
  }
}

/**
 * Returns the invitation by which a guest may join. Invitations and bans both have the version of
 * the state at which they were made. A ban shuts her out of the invitations with a lower version.
 * For a guest without a ban, `barredAt` is 0, so none is lower.
 */
function invitationFor(
  { invitations, barred, ended = [] }: TeamState,
  guest: { readonly id: string; readonly user: string },
  nowMs: number
): TeamState['invitations'][number] | TeamRefusal {
  const isNamed = ({ id, expiresAt }: EndedInvitation): boolean =>
    id === guest.id && expiresAt > nowMs
  const link = invitations.find(isNamed)
  const { version = Infinity } = link ?? ended.find(isNamed) ?? {}
  const hash = hashOf(guest.user)
  const [, barredAt = 0, refusal] = barred.find(([user]) => user === hash) ?? []
  return (version < barredAt ? refusal : link) ?? 'no invitation'
}

/**
 * Updates `leaving`, the members whose erasure is prepared. `prepare-erase` marks a member, and
 * `erase` or `abort-erase` clears her mark. But a crash between the phases can leave her marked and
 * never erased. So `add`, `set-role` and `remove` also clear the marks of the users they name.
 */
function withLeaving({ leaving: old = [], ...state }: TeamState, change: Change): TeamState {
  const affected = ['join', 'found'].includes(change.type) ? [] : usersOf(change).map(hashOf)
  const leaving = old.filter(hash => !affected.includes(hash))
  if (change.type === 'prepare-erase' && state.members.some(([user]) => user === change.user))
    leaving.push(...affected)
  return leaving.length === 0 || state.isDeleted ? state : { ...state, leaving }
}

/**
 * True if a change would break a prepared erasure. Say Ada erases her account, and relies on Ben as
 * the other admin. Until she has gone he counts as the last admin, so he can neither erase his
 * account nor leave.
 */
function breaksErasure(
  rules: CheckedRules,
  before: TeamState,
  after: TeamState,
  { type }: Change
): boolean {
  if (after.leaving === undefined || type === 'erase' || type === 'abort-erase') return false
  const adminsOf = ({ members }: TeamState): TeamState['members'] =>
    members.filter(([, role]) => rules.adminRoles.has(role))
  const keepsAdmin = (state: TeamState): boolean =>
    adminsOf(state).some(([user]) => state.leaving?.includes(hashOf(user)) !== true)
  // A *staying* admin is one who is not being erased. A team with a single admin is exempt: her
  // erasure is allowed, and gives the team a successor.
  const losesLastStayingAdmin =
    adminsOf(before).length > 1 && keepsAdmin(before) && !keepsAdmin(after)
  if (losesLastStayingAdmin) return true
  if (!isHarmedByErasures(rules, after)) return false
  // The erasures would do harm after this change. That refuses the change if it prepares an erasure
  // itself, or if it is what causes the harm. Any other change may go ahead.
  return type === 'prepare-erase' || !isHarmedByErasures(rules, before)
}

/**
 * True if completing the prepared erasures would do one of two harms:
 * - The member who succeeds the last admin would get to read a list that is closed to her role.
 * - The team would be deleted, in an app whose users cannot create teams (`foundedMax` is 0).
 */
function isHarmedByErasures(rules: CheckedRules, state: TeamState): boolean {
  const afterErasures = state.members
    .filter(([user]) => state.leaving?.includes(hashOf(user)))
    .reduce((soFar, [user]) => afterErasureOf(rules, soFar, user), state)
  if (afterErasures.isDeleted) return rules.space?.foundedMax === 0
  const oldRoles = new Map(state.members)
  const gainsList = ([user, newRole]: TeamState['members'][number]): boolean =>
    [...accessesOfRole(rules, newRole).keys()].some(
      list => !accessesOfRole(rules, oldRoles.get(user)).has(list)
    )
  return afterErasures.members.some(gainsList)
}

/**
 * The state after a user's erasure. If she was the last admin, her successor gets the founder's
 * role. If she was the last member, the team is deleted.
 */
function afterErasureOf(rules: CheckedRules, old: TeamState, user: string): TeamState {
  const state = old.founder === user ? { ...old, founder: undefined } : old
  const successor = successorOf(rules, state.members, user)
  const members = state.members
    .filter(([member]) => member !== user)
    .map(([member, role]) => [member, member === successor ? rules.founderRole : role] as const)
  return members.length > 0
    ? { ...state, members }
    : { ...state, name: '', invitations: [], isDeleted: true }
}

/**
 * The successor of `user`, if she is the last admin: the member whose role has the most access.
 * Among equals it is the member who has joined first.
 */
export function successorOf(
  rules: CheckedRules,
  members: TeamState['members'],
  user: string
): string | undefined {
  const admins = members.filter(([, role]) => rules.adminRoles.has(role))
  const isLastAdmin = admins.length === 1 && admins.some(([admin]) => admin === user)
  if (!isLastAdmin) return undefined
  // A role scores for each list to which it has unlimited access, and more for higher access.
  const trustOf = (role: string): number =>
    [...unlimitedAccesses(rules, role).values()].reduce(
      (sum, access) => sum + 1 + rankOf(access),
      0
    )
  const others = members.filter(([member]) => member !== user)
  const [mostTrusted] = others.toSorted(([, a], [, b]) => trustOf(b) - trustOf(a))
  const [successor] = mostTrusted ?? []
  return successor
}

/**
 * Bans the users whom a change removes or gives another role. A member who leaves by his own choice
 * may come back by his link. But if Ada removes Ben just after he has left, that bans him too, or
 * he could dodge each removal.
 *
 * A ban holds for one account. So the invitation by which Ben came ends too, if it would give his
 * second account any access that he no longer has.
 */
function withBans(
  rules: CheckedRules,
  before: ReadonlyMap<string, string>,
  state: TeamState,
  { change, by }: TeamRequest
): TeamState {
  const after = new Map(state.members)
  const barred = new Map(state.barred.map(ban => [ban[0], ban]))
  const isChanged = (user: string): boolean =>
    change.type === 'remove' || (before.has(user) && before.get(user) !== after.get(user))
  const users = usersOf(change).filter(user => user !== by && isChanged(user))
  for (const hash of users.map(hashOf)) barred.set(hash, [hash, state.version, 'removed'])
  const ending = new Set(
    users.flatMap(user => {
      const role = after.get(user)
      return invitationsUsedBy(user, state.arrivals ?? [], state.invitations).filter(
        invitation => role === undefined || losesAccess(rules, invitation.role, role)
      )
    })
  )
  const ended = [...ending].map(({ id, expiresAt, version }) => ({ id, expiresAt, version }))
  return {
    ...state,
    invitations: state.invitations.filter(invitation => !ending.has(invitation)),
    ended: [...(state.ended ?? []), ...ended],
    barred: [...barred.values()].toSorted(([, a], [, b]) => a - b)
  }
}

/**
 * Drops the invitations and bans that are over. An invitation ends when its maker is no longer an
 * admin, or a removed admin could let her friends in.
 */
function pruned(rules: CheckedRules, state: TeamState, { id, nowMs }: TeamRequest): TeamState {
  const members = new Map(state.members)
  // Only the newest bans are kept. If Ben's ban is dropped, he could join again by an invitation
  // from before that ban. So all invitations that are older than a dropped ban end too.
  const newestDroppedBan = state.barred.at(-teamLimits.barred - 1)
  const [, forgottenAt = 0] = newestDroppedBan ?? []
  const invitations = state.invitations.filter(
    ({ by, expiresAt, version }) =>
      expiresAt > nowMs && version > forgottenAt && mayManage(rules, members, by)
  )
  const ended = (state.isDeleted ? [] : (state.ended ?? []))
    .filter(({ expiresAt }) => expiresAt > nowMs)
    .slice(-teamLimits.invitations)
  // A ban matters only while an older invitation exists. Without invitations this is `Infinity`,
  // and all bans go.
  const oldest = Math.min(...[...invitations, ...ended].map(({ version }) => version))
  return {
    ...state,
    invitations,
    arrivals: arrivalsToKeep({ ...state, invitations }),
    ended: ended.length === 0 ? undefined : ended,
    barred: state.barred.filter(([, version]) => version > oldest),
    requests: [...state.requests, id].slice(-requestsMax)
  }
}

function violatedLimit(
  rules: CheckedRules,
  before: TeamState,
  after: TeamState,
  { change, fullUsers }: TeamRequest
): TeamRefusal | undefined {
  const hasAdmin = ({ members }: TeamState): boolean =>
    members.some(([, role]) => rules.adminRoles.has(role))
  // Only the loss of the last admin is refused. A team may have no admin to begin with, if a
  // rollback has dropped the admins' role, and its members may still leave.
  if (hasAdmin(before) && !hasAdmin(after)) return 'last admin'
  if (breaksErasure(rules, before, after, change)) return 'last admin'
  if (after.invitations.length > teamLimits.invitations) return 'too many invitations'
  // New members are appended, so they are those beyond the old length.
  const joined = after.members.slice(before.members.length)
  if (joined.some(([user]) => fullUsers.has(user))) return 'too many teams'
  const isTooLarge = (): boolean =>
    after.members.length > teamLimits.members ||
    utf8Bytes(JSON.stringify(after.members)) > teamLimits.membersBytes
  return joined.length > 0 && isTooLarge() ? 'too many members' : undefined
}

/**
 * Ends a team's invitations after a restore, because a backup does not tell which of them were
 * withdrawn later. `restoredMs` is the time of the last restore. It is only compared for equality
 * with the time in the state, so a wrong clock keeps no invitation open.
 */
export function afterRestore(state: TeamState, restoredMs: number): TeamState {
  if (state.restoredMs === restoredMs) return state
  // An older state without `restoredMs` cannot tell whether there was a restore since it was
  // written. It only gets the time, and keeps its invitations.
  return state.restoredMs === undefined || state.invitations.length === 0
    ? { ...state, restoredMs }
    : { ...state, restoredMs, version: state.version + 1, invitations: [] }
}

/**
 * Brings a team state up to date with `rows`, the team's list. That has a row for each member, and
 * a row `about` with the team's name. Each row has the version of the state that it was written
 * from. A backup is no snapshot of one moment, so a restore may bring back a state in which Ben is
 * a member, and a later list from which he is removed. The old state must not make him a member
 * again. Rows are written only from agreed states, so a row with a higher version than the state
 * proves such a restore, and the state takes that row in. Newer rows have one other source:
 * `dynamesh undo` writes them to bring a deleted team back.
 */
export function caughtUp(
  state: TeamState,
  rows: readonly Entry<MemberRow & AboutRow>[]
): TeamState {
  const newer = rows.filter(({ value }) => value.version > state.version)
  if (newer.length === 0) return state
  const about = newer.find(({ id }) => id === aboutId)?.value
  // A deleted team comes back if a newer row names it, as after an undo.
  if (state.isDeleted) {
    const { isDeleted: _isDeleted, ...rest } = state
    const name = about?.name
    return name === undefined ? state : caughtUp({ ...rest, name, members: [] }, rows)
  }
  const version = Math.max(...newer.map(({ value }) => value.version))
  // Only the delete of a team takes the name out of its row `about`. The state gets a higher
  // version than the rows, so that `memberships.ts` carries out the whole delete again.
  const wasDeletedLater = about !== undefined && about.name === undefined
  if (wasDeletedLater)
    return { ...state, version: version + 1, name: '', invitations: [], isDeleted: true }
  const ids = new Set(newer.map(({ id }) => id))
  const members = [
    ...state.members.filter(([user]) => !ids.has(hashOf(user))),
    ...newer.flatMap(({ value: { user, role } }) =>
      user === undefined || role === undefined ? [] : [[user, role] as const]
    )
  ]
  // Nothing tells which links were withdrawn, so all are dropped.
  return { ...state, version, members, invitations: [] }
}
