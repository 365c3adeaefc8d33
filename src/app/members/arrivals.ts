/**
 * Remembers by which invitation each member of a team came, so that his removal can end it. Ada
 * removes Ben, who still has her invitation in his chat. A ban on his name would not keep him from
 * using it with a second account.
 *
 * Only the invitations that are open matter, so a team without any stores no arrivals.
 */
import { hashOf } from '../model/ids.ts'
import { teamLimits } from '../model/team-limits.ts'

/**
 * A user came by an invitation whose version is in the range `from` to `to`. Nearly always it is
 * exactly `from`, and `to` is left out. For a member who came by no open invitation, `from` is 0.
 */
export type Arrival = readonly [userHash: string, from: number, to?: number]

interface Versioned {
  readonly version: number
}

interface Team extends Versioned {
  readonly members: readonly (readonly [user: string, role: string])[]
  readonly invitations: readonly Versioned[]
  readonly arrivals?: readonly Arrival[] | undefined
}

const covers = ([, from, to = from]: Arrival, { version }: Versioned): boolean =>
  from <= version && version <= to

/**
 * Returns the team's arrivals, with one for each member. Release 0.10.0 stores none, so a member
 * whom it has admitted may have come by any invitation that is older than his row in the team's
 * list. `rowVersions` has the versions of the members' rows.
 */
export function arrivalsIn(
  { members, invitations, arrivals = [], version }: Team,
  rowVersions: ReadonlyMap<string, number>
): readonly Arrival[] {
  if (invitations.length === 0) return []
  const known = new Set(arrivals.map(([hash]) => hash))
  const unknown = members.map(([user]) => hashOf(user)).filter(hash => !known.has(hash))
  return [
    ...arrivals,
    ...unknown.map((hash): Arrival => [hash, 0, rowVersions.get(hash) ?? version])
  ]
}

/** Returns the open invitations by which this user came, or may have come. */
export function invitationsUsedBy<Invitation extends Versioned>(
  user: string,
  arrivals: readonly Arrival[],
  invitations: readonly Invitation[]
): readonly Invitation[] {
  const hash = hashOf(user)
  const own = arrivals.filter(([each]) => each === hash)
  return invitations.filter(invitation => own.some(arrival => covers(arrival, invitation)))
}

/**
 * Returns the arrivals to store. One of a past member stays while its invitation is open, or Ben
 * could dodge its end by leaving just before Ada removes him.
 */
export function arrivalsToKeep({
  members,
  invitations,
  arrivals = []
}: Team): readonly Arrival[] | undefined {
  if (invitations.length === 0) return undefined
  const hashes = new Set(members.map(([user]) => hashOf(user)))
  const distinct = [...new Map(arrivals.map(arrival => [arrival.join(), arrival])).values()]
  const open = distinct.filter(arrival => invitations.some(each => covers(arrival, each)))
  const ofMembers = open.filter(([hash]) => hashes.has(hash))
  const ofPast = open.filter(([hash]) => !hashes.has(hash))
  const byInvitation = new Set(ofMembers.map(([hash]) => hash))
  const byNone = [...hashes]
    .filter(hash => !byInvitation.has(hash))
    .map((hash): Arrival => [hash, 0])
  // The past members are the first to be dropped. A member whose only arrival is dropped counts as
  // one of 0.10.0, whose removal ends too many invitations rather than too few.
  return [...ofPast, ...byNone, ...ofMembers].slice(-teamLimits.arrivals)
}
