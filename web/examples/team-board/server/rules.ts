/**
 * The rules of the board, which every app server runs: who may share, who wrote a comment, which
 * number a card has, and which cards are whose.
 */
import type { Peer } from 'dynamesh'
import { defineAction, refuse, serveActions, type Applying, type Deciding } from 'dynamesh/actions'
import { agree } from 'dynamesh/agree'
import { derive } from 'dynamesh/derive'
import { z } from 'zod'
import { accountOf, accounts } from '../accounts.ts'
import {
  allBoards,
  allCards,
  allMyCards,
  boardsOf,
  commentsOf,
  lastNumberOf,
  membersOf,
  numbersOf,
  sharedWith,
  shareOf,
  usersOf,
  type Board
} from '../model.ts'

/** A ticket holds about a thousand grants. */
const boardsMax = 200
/** Ids go into grants, so they have neither `/` nor `:`. */
const id = z.string().regex(/^[\da-z]{1,12}-[\da-f]{8}$/)
const ofCard = z.object({ board: id, card: id })

/** Makes the devices of a user fetch tickets with the new grants. */
type Renew = (user: string) => Promise<void>

export type BoardActions = ReturnType<typeof actionsFor>

export function serveRules(peer: Peer, renew: Renew): void {
  serveActions(peer, actionsFor(peer, renew))
  derive(peer, {
    from: allCards(peer),
    fromGroups: allBoards(peer),
    into: allMyCards(peer),
    intoGroups: accounts.map(account => account.id),
    // A row is outside the board's grant, so only a member may get one.
    rows: ({ title, label, assignee, place: { column } }, board, { id: card, group = '' }) =>
      membersOf(board).includes(assignee)
        ? [{ group: assignee, value: { board: group, card, title, label, column } }]
        : []
  })
}

export function actionsFor(peer: Peer, renew: Renew) {
  const next = (key: string) => agree<number>(peer, key, (last = 0) => last + 1)
  const isMember = async (board: string, { user, strict }: Deciding): Promise<boolean> => {
    const { value } = await allBoards(peer).get(board, strict)
    return value !== undefined && membersOf(value).includes(user)
  }
  const isFull = async (user: string) =>
    sharedWith(user, (await boardsOf(peer, user).entries()).entries).length >= boardsMax
  const full = refuse(`An account has at most ${boardsMax} boards.`)
  const notShared = refuse('The board is no longer shared with you.')

  /** Shares are only ever added, so it does not matter in which order app servers write them. */
  const write = async (id: string, board: Board, { update, strict }: Applying): Promise<void> => {
    const joined = (known: Board) => (old: Board | undefined) => ({
      ...known,
      shares: [...new Set([...(old?.shares ?? []), ...known.shares])]
    })
    await update(allBoards(peer), id, joined(board))
    const { value: all = board } = await allBoards(peer).get(id, strict)
    for (const user of usersOf(all)) await update(boardsOf(peer, user), id, joined(all))
  }

  return {
    createBoard: defineAction({
      input: z.object({ id, name: z.string().trim().min(1).max(80) }),
      async decide(input, { user, claim, strict }) {
        if (await isFull(user)) return full
        const isNew = (await allBoards(peer).get(input.id, strict)).value === undefined
        return isNew && (await claim(`board/${input.id}`))
          ? input
          : refuse('This board exists already.')
      },
      async apply({ id, name }, applying) {
        await write(id, { name, owner: applying.user, shares: [] }, applying)
        await renew(applying.user)
      }
    }),

    share: defineAction({
      input: z.object({ board: id, member: z.string(), isMember: z.boolean() }),
      async decide({ board: id, member, isMember }, { user, strict }) {
        const { value: board } = await allBoards(peer).get(id, strict)
        if (board?.owner !== user) return refuse('Only the owner of a board can share it.')
        if (accountOf(member) === undefined || member === user)
          return refuse('Choose another account.')
        if (isMember && (await isFull(member))) return full
        const share = shareOf(await next(`last-share:${id}`), member, isMember)
        return { id, member, board: { ...board, shares: [share] } }
      },
      async apply({ id, member, board }, applying) {
        await write(id, board, applying)
        await renew(member)
      }
    }),

    comment: defineAction({
      input: ofCard.extend({ id, text: z.string().min(1).max(2000), writtenAt: z.iso.datetime() }),
      decide: async (input, deciding) =>
        (await isMember(input.board, deciding)) ? input : notShared,
      // The author is the user of the ticket, and is part of the id, so nobody replaces another's.
      apply: ({ board, card, id, text, writtenAt }, { update, user: author }) =>
        update(
          commentsOf(peer, board, card),
          `${id}:${author}`,
          old => old ?? { author, text, writtenAt, isRemoved: false }
        )
    }),

    // These two follow direct edits, whose refusal tells the user already. So they are never
    // refused.
    numberCard: defineAction({
      input: ofCard,
      async decide({ board, card }, deciding) {
        if (!(await isMember(board, deciding))) return null
        const { value: known } = await numbersOf(peer, board).get(card, deciding.strict)
        if (known !== undefined || !(await deciding.claim(`number/${board}/${card}`))) return null
        return { board, card, number: await next(lastNumberOf(board)) }
      },
      apply: (plan, { update }) =>
        plan && update(numbersOf(peer, plan.board), plan.card, () => plan.number)
    }),

    // A step may be repeated much later. So the plan names the comments, which spares newer ones,
    // and `apply` marks them, because a repeated step of `comment` would undo a delete.
    removeComments: defineAction({
      input: ofCard,
      async decide({ board, card }, deciding) {
        if (!(await isMember(board, deciding))) return null
        const { entries } = await commentsOf(peer, board, card).entries(deciding.strict)
        return { board, card, ids: entries.flatMap(({ id, value }) => (value.isRemoved ? [] : id)) }
      },
      async apply(plan, { update }) {
        if (plan === null) return
        const comments = commentsOf(peer, plan.board, plan.card)
        for (const id of plan.ids)
          await update(comments, id, old => old && { ...old, text: '', isRemoved: true })
      }
    })
  }
}
