/** The data of the simulated app, and who may write it. */
import {
  counter,
  map,
  record,
  text,
  type Peer,
  type TicketGrant
} from '../../../../src/entry/public.ts'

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

/** Each task has a field that is bound to its title. The day begins with so many of them. */
export const tasksOf = (peer: Peer) => peer.collection('tasks', { of: record({ title: text() }) })
export const taskCount = 16

/** No page shows these. Each device has one, which its user deletes when the servers are full. */
export const draftsOf = (peer: Peer) => peer.collection('drafts', { of: text() })
export const deviceNames = ['phone', 'tablet', 'laptop', 'new-phone'] as const

/** What the back end writes before the users come. */
export function writeFirstEntries(peer: Peer): Promise<unknown> {
  return Promise.all([
    ...Array.from({ length: taskCount }, (_, id) => tasksOf(peer).put(`${id}`, { title: 'Buy ' })),
    ...deviceNames.map(name => draftsOf(peer).put(name, name))
  ])
}

/** What a user can lose the grant to write. Files are in the group `photos`. */
export const writable = ['jobs', 'sheets', 'photos', documentKey] as const

export function grantsWithout(withheld: readonly string[]): readonly TicketGrant[] {
  return [
    ...writable.map(prefix => ({ prefix, read: true, write: !withheld.includes(prefix) })),
    ...['tasks', 'drafts'].map(prefix => ({ prefix, read: true, write: true })),
    { prefix: 'bills', read: true }
  ]
}
