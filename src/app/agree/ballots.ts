/**
 * Paxos ballots, and the lineage of an agreed value: the proposals that it was made from.
 *
 * Suppose that 200 seats are free, and Ada takes one. Her proposal "199" reaches only one owner
 * before Ben's higher ballot ends her round. Ben reads 199 at that owner, takes a seat too, and
 * gets 198 agreed. Ada's round has failed, so she tries again, but she must not take a second seat.
 * She finds her ballot in the lineage of Ben's value, and so knows that her change has taken
 * effect.
 */
import { agreeLineageMax } from '../../dynamo/core/limits.ts'

/**
 * A ballot orders proposals. Its tie-breaker begins with the id of its author, who makes one
 * proposal for a key at a time.
 */
export type Ballot = readonly [round: number, tieBreaker: string]

/**
 * The ballots of the proposals that have gone into a value, in rising order. The list is bounded,
 * so it says nothing about the proposals before its first ballot. From there on, it has only each
 * author's latest proposal that has gone into the value. An author makes one proposal at a time, so
 * it is done with its earlier ones.
 */
export type Lineage = readonly Ballot[]

export const authorBytes = 6

export function isBallot(part: unknown): part is Ballot {
  return Array.isArray(part) && Number.isSafeInteger(part[0]) && typeof part[1] === 'string'
}

export function compare(a: Ballot, b: Ballot): number {
  return a[0] - b[0] || Number(a[1] > b[1]) - Number(a[1] < b[1])
}

/**
 * Extends a lineage by `ballot`, and drops the earlier ballot of the same author. The lineage's
 * first ballot is exempt, because it shows `includes` how far back the lineage reaches. An author's
 * id takes two hex digits for each byte.
 */
export function continued(lineage: Lineage, ballot: Ballot): Lineage {
  const author = ballot[1].slice(0, 2 * authorBytes)
  const others = lineage.filter(([, tieBreaker], at) => at === 0 || !tieBreaker.startsWith(author))
  return [...others, ballot].slice(-agreeLineageMax)
}

/**
 * Whether the proposal of this ballot has gone into the value. Returns `undefined` if the lineage
 * does not reach back so far.
 */
export function includes(lineage: Lineage, ballot: Ballot): boolean | undefined {
  if (lineage.some(each => compare(each, ballot) === 0)) return true
  return lineage.some(each => compare(each, ballot) < 0) ? false : undefined
}
