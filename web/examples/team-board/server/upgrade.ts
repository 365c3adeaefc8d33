/**
 * Brings the boards of earlier versions of this example to today's model. It may be repeated. A new
 * app needs no such file.
 */
import { flag, record, set, text, type Peer } from 'dynamesh'
import { collectionsOf, ownId } from 'dynamesh/teams'
import { deleteDoc, syncDoc } from 'dynamesh/yjs'
import { applyUpdate, Doc, encodeStateAsUpdate } from 'yjs'
import { attachment, model } from '../model.ts'
import type { Boards } from './rules.ts'

const oldBoard = record({ name: text(), owner: text(), shares: set() })
const oldComment = record({ author: text(), text: text(), writtenAt: text(), isRemoved: flag() })
const fresh = { r: 2 }

export async function upgradeBoards(peer: Peer, teams: Boards): Promise<void> {
  const done = peer.collection('upgrades', { of: flag() })
  const made = await makeTeams(peer, teams)
  if (made.length === 0 && (await done.get('model', fresh)).value === true) return
  // The list of all teams has a new one only a moment later.
  const { entries } = await teams.all.entries(fresh)
  for (const board of new Set([...made, ...entries.map(({ id }) => id)]))
    for (const card of await collectionsOf(peer, model).team(board).board.keys(fresh))
      await moveParts(peer, board, card)
  await done.put('model', true)
}

/** 0.4.0 had no teams. A team gets the id of its board, so the cards and files stay where they are. */
async function makeTeams(peer: Peer, teams: Boards): Promise<readonly string[]> {
  const boards = peer.collection('boards', { of: oldBoard })
  const { entries } = await boards.entries(fresh)
  for (const { id: board, value } of entries) {
    await teams.found(value.owner, value.name, { id: board })
    // A share is `NUMBER:USER:in` or `NUMBER:USER:out`, and a user's last one counts.
    const ways = new Map(value.shares.toSorted().map(share => share.split(':').slice(1) as Share))
    for (const [user, way] of ways) if (way === 'in') await teams.add(board, user, 'member')
    for (const card of await collectionsOf(peer, model).team(board).board.keys(fresh))
      await moveComments(peer, board, card)
    for (const user of [value.owner, ...ways.keys()])
      await peer.collection('user', { of: oldBoard }).in(user).delete(board)
    await boards.delete(board)
  }
  return entries.map(({ id }) => id)
}

type Share = [user: string, way: string]

async function moveComments(peer: Peer, board: string, card: string): Promise<void> {
  const comments = peer.collection('records', { of: oldComment }).in(board).in(card)
  for (const { id, value } of (await comments.entries(fresh)).entries) {
    const { author, text, writtenAt, isRemoved } = value
    // The time in an own id has one digit more.
    if (!isRemoved)
      await collectionsOf(peer, model)
        .team(board)
        .comments.in(card)
        .put(ownId(author, `0${id}`), { text, writtenAt })
    await comments.delete(id)
  }
}

/** 0.5.0 had these in groups of the cards' collection. In a model, a collection has one type. */
async function moveParts(peer: Peer, board: string, card: string): Promise<void> {
  const { board: cards, attachments, descriptions } = collectionsOf(peer, model).team(board)
  const old = peer.collection('board', { of: attachment }).in(board).in(card).in('attachments')
  for (const { id, value } of (await old.entries(fresh)).entries) {
    await attachments.in(card).put(id, value)
    await old.delete(id)
  }
  const oldKey = [cards.in('descriptions').list, card] as const
  if ((await peer.get(oldKey, fresh)).values.length === 0) return
  const [from, to] = [new Doc(), new Doc()]
  const [source, target] = [
    syncDoc(peer, oldKey, from),
    syncDoc(peer, [descriptions.list, card], to)
  ]
  try {
    await Promise.all([source.caughtUp(), target.caughtUp()])
    applyUpdate(to, encodeStateAsUpdate(from))
    await target.saved()
  } finally {
    await Promise.all([source.stop(), target.stop()])
  }
  await deleteDoc(peer, oldKey)
}
