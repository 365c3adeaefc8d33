/**
 * Which tab's ticket a shared peer takes by itself. A ticket names no user, so only its grants can
 * tell a tab without a login, or the tab of another user, from one more tab of the same user.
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
  const lost = (right: Right): number => {
    const kept = asReading(after, right)
    // `keepsReading` is about keys, and passes over grants for rooms.
    const rooms = new Set(kept.filter(isForRooms).map(({ prefix }) => toMapKey(prefix)))
    const keeping = (ending: Uint8Array | undefined): readonly Grant[] =>
      kept.filter(
        grant =>
          right === 'read' ||
          grant.ending === undefined ||
          (ending !== undefined && equalBytes(grant.ending, ending))
      )
    // The right to write own entries keeps only that right, and only for the same author.
    const byEnding = new Map<string, readonly Grant[]>()
    const isKept = (grant: Grant): boolean => {
      if (isForRooms(grant)) return rooms.has(toMapKey(grant.prefix))
      const name = grant.ending === undefined ? '' : toMapKey(grant.ending)
      byEnding.set(name, byEnding.get(name) ?? keeping(grant.ending))
      return keepsReading([grant], byEnding.get(name) ?? [])
    }
    return asReading(before, right).filter(grant => !isKept(grant)).length
  }
  return lost('read') + lost('write')
}

/**
 * The choice when no tab has given a valid ticket with all rights of the `held` one. `usual` is the
 * ticket of the tab whose login the peer goes by, and `others` are those of the other tabs.
 */
export function nextBest<Ticket extends Candidate>(
  held: Candidate | undefined,
  usual: Ticket | undefined,
  others: readonly Ticket[]
): Ticket | undefined {
  // Ada's route fails once. A visitor's ticket from another tab must not end her valid one.
  if (usual === undefined && held?.isValid === true) return undefined
  const lost = ({ terms }: Ticket): number => rightsLost(held?.terms, terms)
  // A ticket that has `user:ben` in place of `user:ada` would send her unsent writes in his name.
  const ofSameUser = others.filter(
    other => lost(other) === 0 || rightsLost(other.terms, held?.terms) === 0
  )
  const candidates = usual === undefined ? ofSameUser : [usual, ...ofSameUser]
  return candidates.toSorted(
    (a, b) => Number(b.isValid) - Number(a.isValid) || lost(a) - lost(b)
  )[0]
}

/** The grants with this right, in the form that `keepsReading` compares. */
function asReading(terms: TicketTerms | undefined, right: Right): readonly Grant[] {
  if (terms === undefined) return []
  const grants = terms.role === 'client' ? terms.grants : [everything]
  return grants.filter(grant => grant[right]).map(grant => ({ ...grant, read: true }))
}
