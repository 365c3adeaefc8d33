/**
 * What is stored, and where. All data of a board lies under `board:ID`, so one grant shares it.
 * The boards of a user are listed under `user:ID`, which only the app server writes.
 */
import { record, register, text, type Peer, type ValueOf } from 'dynamesh'
import { place } from 'dynamesh/order'

export const cluster = 'team-board'
export const columns = ['To do', 'Doing', 'Review', 'Done'] as const
export const labels = ['Bug', 'Design', 'Docs', 'Feature'] as const

const board = record({ name: text(), owner: text(), members: register<readonly string[]>([]) })
const card = record({ title: text(), label: text(), assignee: text(), place: place('To do') })
const comment = record({ author: text(), text: text(), writtenAt: text() })

export type Board = ValueOf<typeof board>
export type Card = ValueOf<typeof card>
export type Comment = ValueOf<typeof comment>

export const boardsOf = (peer: Peer, user: string) =>
  peer.collection('user', { of: board }).in(user)
/** Each board is a group of this collection. */
export const allCards = (peer: Peer) => peer.collection('board', { of: card })
export const commentsOf = (peer: Peer, board: string, card: string) =>
  peer.collection('board', { of: comment }).in(board).in(card)
export const descriptionOf = (board: string, card: string) =>
  [`board:${board}:descriptions`, card] as const
export const roomOf = (board: string) => `board:${board}`

export const grantsOf = (user: string, boards: readonly string[]) => [
  { prefix: `user:${user}`, read: true },
  ...boards.map(board => ({ prefix: `board:${board}`, read: true, write: true, itemsMax: 20_000 }))
]

/** Ids sort by time, so boards and comments stay in the order in which they were made. */
export const newId = (timeMs = Date.now()) =>
  `${timeMs.toString(36)}-${crypto.randomUUID().slice(0, 8)}`
