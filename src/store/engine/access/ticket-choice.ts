/**
 * Chooses a *ticket*, the signed access token of a peer, when the tabs that share the peer offer
 * different ones. `ticket-holder.ts` calls it.
 *
 * The peer must not slip into another user's identity, but a ticket may name no user. So this file
 * compares the tickets' permissions (*grants*). Say that the peer holds Ada's ticket, with a grant
 * for `user:ada`. Her second tab offers a ticket with the same grants, which is safe to take. Ben's
 * tab offers one with `user:ben` in place of `user:ada`. It has both lost and gained a grant, so it
 * counts as another user's. A tab without a login offers one that has only lost grants, which is a
 * last resort (`peer/tabs/README.md`, "Tabs with different logins").
 */
import { equalBytes, toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import {
  isForRooms,
  keepsReading,
  type Grant,
  type Right
} from '../../../dynamo/core/members/grants.ts'
import type { TicketTerms } from '../../../dynamo/core/members/ticket.ts'

const everything: Grant = { prefix: new Uint8Array(), read: true, write: true }

export interface Candidate {
  readonly terms: TicketTerms
  /** False if it has expired, or an operator has ended it. */
  readonly isValid: boolean
}

/** Counts the grants to read and the grants to write that `before` has and `after` lacks. */
export function rightsLost(
  before: TicketTerms | undefined,
  after: TicketTerms | undefined
): number {
  // A grant is lost unless the remaining grants cover its keys. `keepsReading` makes that test, but
  // only for the right to read. So `grantsWith` presents the grants of either right as grants to
  // read.
  const countLost = (right: Right): number => {
    const remaining = grantsWith(after, right)
    // `keepsReading` ignores grants for presence rooms. Such a grant counts as kept only if one
    // with the very same prefix remains.
    const rooms = new Set(remaining.filter(isForRooms).map(({ prefix }) => toMapKey(prefix)))
    // A grant's `ending` is an author suffix, such as `~ada`, which limits its writes to Ada's own
    // entries. So for writing, a remaining grant with a suffix can cover only grants with the same
    // suffix. This returns the remaining grants that can cover a grant with this `ending`.
    const grantsCovering = (ending: Uint8Array | undefined): readonly Grant[] =>
      remaining.filter(
        grant =>
          right === 'read' ||
          grant.ending === undefined ||
          (ending !== undefined && equalBytes(grant.ending, ending))
      )
    // Caches the result of `grantsCovering` for each suffix.
    const byAuthorSuffix = new Map<string, readonly Grant[]>()
    const isCovered = (grant: Grant): boolean => {
      if (isForRooms(grant)) return rooms.has(toMapKey(grant.prefix))
      const name = grant.ending === undefined ? '' : toMapKey(grant.ending)
      byAuthorSuffix.set(name, byAuthorSuffix.get(name) ?? grantsCovering(grant.ending))
      return keepsReading([grant], byAuthorSuffix.get(name) ?? [])
    }
    return grantsWith(before, right).filter(grant => !isCovered(grant)).length
  }
  return countLost('read') + countLost('write')
}

/**
 * Chooses the next best ticket when no tab has given a valid ticket with all rights of the `held`
 * one. Tabs may have different logins, and the peer acts under that of one tab. `preferred` is the
 * ticket from that tab, and `others` are from the other tabs. Returns `undefined` if none should be
 * taken.
 */
export function nextBest<Ticket extends Candidate>(
  held: Candidate | undefined,
  preferred: Ticket | undefined,
  others: readonly Ticket[]
): Ticket | undefined {
  // Ada's ticket request fails once. A signed-out tab's ticket must not replace her valid one.
  if (preferred === undefined && held?.isValid === true) return undefined
  const countLost = ({ terms }: Ticket): number => rightsLost(held?.terms, terms)
  // A ticket counts as the same user's if its rights include those of the held one, or the other
  // way round. Ben's ticket, with `user:ben` in place of `user:ada`, is left out. The peer would
  // otherwise send Ada's unsent writes in his name.
  const ofSameUser = others.filter(
    other => countLost(other) === 0 || rightsLost(other.terms, held?.terms) === 0
  )
  const candidates = preferred === undefined ? ofSameUser : [preferred, ...ofSameUser]
  // A valid ticket is best, and among equals the one that loses the fewest rights.
  return candidates.toSorted(
    (a, b) => Number(b.isValid) - Number(a.isValid) || countLost(a) - countLost(b)
  )[0]
}

/** The grants with this right, in the form that `keepsReading` compares. */
function grantsWith(terms: TicketTerms | undefined, right: Right): readonly Grant[] {
  if (terms === undefined) return []
  const grants = terms.role === 'client' ? terms.grants : [everything]
  return grants.filter(grant => grant[right]).map(grant => ({ ...grant, read: true }))
}
