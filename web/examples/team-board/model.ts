/** What is stored, where, and who may change it. A board is a team. */
import { number, record, register, text, type Peer, type ValueOf } from 'dynamesh'
import type { FileReference } from 'dynamesh/files'
import { place } from 'dynamesh/order'
import { defineTeams, type Team } from 'dynamesh/teams'

export const cluster = 'team-board'
export const columns = ['To do', 'Doing', 'Review', 'Done'] as const
export const labels = ['Bug', 'Design', 'Docs', 'Feature'] as const
export const fileBytesMax = 50_000_000

// An owner has only her own comments too, so that nobody can write one in another's name.
const member = { board: 'write', comments: 'own', records: 'read' } as const
export const rules = defineTeams({
  roles: { owner: { ...member, members: 'manage' }, member },
  private: { mine: 'read' },
  itemsMax: 20_000
})

const card = record({ title: text(), label: text(), assignee: text(), place: place('To do') })
const comment = record({ text: text(), writtenAt: text() })
const attachment = record({ name: text(), file: register<FileReference | null>(null) })
const myCard = record({ board: text(), card: text(), title: text(), label: text(), column: text() })

export type Board = Team<typeof rules>
export type Card = ValueOf<typeof card>

/** Each board is a group of this collection. Its `list` also names the board's files and its room. */
export const allCards = (peer: Peer) => peer.collection('board', { of: card })
export const commentsOf = (peer: Peer, board: string, card: string) =>
  peer.collection('comments', { of: comment }).in(board).in(card)
export const attachmentsOf = (peer: Peer, board: string, card: string) =>
  peer.collection('board', { of: attachment }).in(board).in(card).in('attachments')
export const descriptionOf = (peer: Peer, board: string, card: string) =>
  [`${allCards(peer).in(board).list}:descriptions`, card] as const
export const numbersOf = (peer: Peer, board: string) =>
  peer.collection('records', { of: number() }).in(board)
/** A key of `agree`. */
export const lastNumberOf = (board: string) => `last-number:${board}`
/** Each user has a group in this collection. */
export const allMyCards = (peer: Peer) => peer.collection('mine', { of: myCard })

export const newId = () => `${Date.now().toString(36)}-${crypto.randomUUID().slice(0, 8)}`
