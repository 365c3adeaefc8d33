/** The data of the simulated app, and who may write it. */
import { counter, map, type Peer, type TicketGrant } from '../../../src/entry/public.ts'

export const cluster = 'simulation'
export const fileBytesMax = 1_250_000
export const documentKey = 'minutes'

/** Users write `jobs` and `sheets`. Only the back end writes `bills`. */
export const lists = ['jobs', 'sheets', 'bills'] as const

export type List = (typeof lists)[number]

/** Each piece of work adds 1 under its token, so an entry says what it has, and how often. */
export const entriesOf = (peer: Peer, list: List) => peer.collection(list, { of: map(counter()) })

export const marked =
  (token: string) =>
  (marks: Readonly<Record<string, number>> = {}): Record<string, number> => ({
    ...marks,
    [token]: (marks[token] ?? 0) + 1
  })

/** What a user can lose the grant to write. Files are in the group `photos`. */
export const writable = ['jobs', 'sheets', 'photos', documentKey] as const

export function grantsWithout(withheld: readonly string[]): readonly TicketGrant[] {
  return [
    ...writable.map(prefix => ({ prefix, read: true, write: !withheld.includes(prefix) })),
    { prefix: 'bills', read: true }
  ]
}
