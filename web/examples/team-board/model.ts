/**
 * What is stored, and where. Members edit what lies under `board:ID`. Only the app server writes
 * the rest: a board's comments and numbers under `records:ID`, and a user's boards and cards.
 */
import { flag, number, record, set, text, type Entry, type Peer, type ValueOf } from 'dynamesh'
import { place } from 'dynamesh/order'

export const cluster = 'team-board'
export const columns = ['To do', 'Doing', 'Review', 'Done'] as const
export const labels = ['Bug', 'Design', 'Docs', 'Feature'] as const

const board = record({ name: text(), owner: text(), shares: set() })
const card = record({ title: text(), label: text(), assignee: text(), place: place('To do') })
const comment = record({ author: text(), text: text(), writtenAt: text(), isRemoved: flag() })
const myCard = record({ board: text(), card: text(), title: text(), label: text(), column: text() })

export type Board = ValueOf<typeof board>
export type Card = ValueOf<typeof card>

export const allBoards = (peer: Peer) => peer.collection('boards', { of: board })
/** Copies of the boards that a user has, or once had. */
export const boardsOf = (peer: Peer, user: string) =>
  peer.collection('user', { of: board }).in(user)
/** Each board is a group of this collection. */
export const allCards = (peer: Peer) => peer.collection('board', { of: card })
export const commentsOf = (peer: Peer, board: string, card: string) =>
  peer.collection('records', { of: comment }).in(board).in(card)
export const numbersOf = (peer: Peer, board: string) =>
  peer.collection('records', { of: number() }).in(board)
/** A key of `agree`. */
export const lastNumberOf = (board: string) => `last-number:${board}`
/** Each user is a group of this collection. */
export const allMyCards = (peer: Peer) => peer.collection('mine', { of: myCard })
export const descriptionOf = (board: string, card: string) =>
  [`board:${board}:descriptions`, card] as const
export const roomOf = (board: string) => `board:${board}`

/** Takes the entries of `boardsOf` and not their ids, because some of them may be unshared. */
export const grantsOf = (user: string, boards: readonly Entry<Board>[]) => [
  { prefix: `user:${user}`, read: true },
  { prefix: `mine:${user}`, read: true },
  ...sharedWith(user, boards).flatMap(({ id }) => [
    { prefix: `records:${id}`, read: true },
    { prefix: `board:${id}`, read: true, write: true, itemsMax: 20_000 }
  ])
]

export const sharedWith = (user: string, boards: readonly Entry<Board>[]) =>
  boards.filter(({ value }) => membersOf(value).includes(user))

/** Shares are numbered, and a user's last one counts. So a late repetition undoes no unsharing. */
export const shareOf = (number: number, user: string, isMember: boolean) =>
  `${String(number).padStart(9, '0')}:${user}:${isMember ? 'in' : 'out'}`

function standings({ owner, shares }: Board): ReadonlyMap<string, boolean> {
  const parts = shares.toSorted().map(share => share.split(':'))
  return new Map([
    [owner, true],
    ...parts.map(([, user = '', way]) => [user, way === 'in'] as const)
  ])
}

/** All who are or were members. */
export const usersOf = (board: Board) => [...standings(board).keys()]
export const membersOf = (board: Board) =>
  [...standings(board)].flatMap(([user, isMember]) => (isMember ? user : []))

/** Ids sort by time, so boards and comments stay in the order in which they were made. */
export const newId = (timeMs = Date.now()) =>
  `${timeMs.toString(36)}-${crypto.randomUUID().slice(0, 8)}`
