/**
 * Makes teams of the boards that 0.4.0 has stored. A team gets the id of its board, so cards, text
 * and files stay where they are. It may be repeated. A new app needs no such file.
 */
import { flag, record, set, text, type Peer } from 'dynamesh'
import { ownId } from 'dynamesh/teams'
import { allCards, commentsOf } from '../model.ts'
import type { Boards } from './rules.ts'

const oldBoard = record({ name: text(), owner: text(), shares: set() })
const oldComment = record({ author: text(), text: text(), writtenAt: text(), isRemoved: flag() })
const fresh = { r: 2 }

export async function upgradeBoards(peer: Peer, teams: Boards): Promise<void> {
  const boards = peer.collection('boards', { of: oldBoard })
  for (const { id: board, value } of (await boards.entries(fresh)).entries) {
    await teams.found(value.owner, value.name, { id: board })
    // A share is `NUMBER:USER:in` or `NUMBER:USER:out`, and a user's last one counts.
    const ways = new Map(value.shares.toSorted().map(share => share.split(':').slice(1) as Share))
    for (const [user, way] of ways) if (way === 'in') await teams.add(board, user, 'member')
    for (const card of await allCards(peer).in(board).keys(fresh)) await move(peer, board, card)
    for (const user of [value.owner, ...ways.keys()])
      await peer.collection('user', { of: oldBoard }).in(user).delete(board)
    await boards.delete(board)
  }
}

type Share = [user: string, way: string]

async function move(peer: Peer, board: string, card: string): Promise<void> {
  const comments = peer.collection('records', { of: oldComment }).in(board).in(card)
  for (const { id, value } of (await comments.entries(fresh)).entries) {
    const { author, text, writtenAt, isRemoved } = value
    // The time in an own id has one digit more.
    if (!isRemoved)
      await commentsOf(peer, board, card).put(ownId(author, `0${id}`), { text, writtenAt })
    await comments.delete(id)
  }
}
