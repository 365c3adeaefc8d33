/**
 * What every app server does beside the roles of `model.ts`: it numbers the cards, deletes what
 * belongs to a deleted card, and says which cards are whose.
 */
import type { Peer } from 'dynamesh'
import { defineAction, serveActions } from 'dynamesh/actions'
import { agree } from 'dynamesh/agree'
import { derive } from 'dynamesh/derive'
import { collectionsOf, userGroup } from 'dynamesh/teams'
import type { TeamServer } from 'dynamesh/teams/server'
import { deleteDoc } from 'dynamesh/yjs'
import { z } from 'zod'
import { accounts } from '../accounts.ts'
import { lastNumberOf, model } from '../model.ts'

const ofCard = z.object({ board: z.string().max(40), card: z.string().max(40) })

export type Boards = TeamServer<typeof model>
export type BoardActions = ReturnType<typeof actionsFor>

export function serveRules(peer: Peer, teams: Boards): void {
  serveActions(peer, { ...actionsFor(peer, teams), ...teams.actions })
  const { all } = collectionsOf(peer, model)
  derive(peer, {
    from: all.board,
    fromGroups: teams.all,
    into: all.mine,
    intoGroups: accounts.map(({ id }) => userGroup(id)),
    // Raise it when anything that `rows` uses changes. Without it, each start checks all rows.
    version: 1,
    // A row is outside the board's grant, so only a member may get one.
    rows: ({ title, label, assignee, place: { column } }, { members }, { id: card, group = '' }) =>
      members.some(({ user }) => user === assignee)
        ? [{ group: userGroup(assignee), value: { board: group, card, title, label, column } }]
        : []
  })
}

/** All follow direct edits, whose refusal tells the user already. So they are never refused. */
export function actionsFor(peer: Peer, teams: Boards) {
  const { team } = collectionsOf(peer, model)
  return {
    numberCard: defineAction({
      input: ofCard,
      async decide({ board, card }, { user, claim }) {
        if ((await teams.roleOf(board, user)) === undefined) return null
        const { value: known } = await team(board).records.get(card)
        if (known !== undefined || !(await claim(`number/${board}/${card}`))) return null
        const number = await agree<number>(peer, lastNumberOf(board), (last = 0) => last + 1)
        return { board, card, number }
      },
      apply: (plan, { update }) =>
        plan && update(team(plan.board).records, plan.card, () => plan.number)
    }),

    // `apply` may be repeated much later. So the plan names the comments, which spares newer ones.
    removeComments: defineAction({
      input: ofCard,
      async decide({ board, card }, { user }) {
        if ((await teams.roleOf(board, user)) === undefined) return null
        return { board, card, ids: await team(board).comments.in(card).keys() }
      },
      async apply(plan) {
        if (plan === null) return
        for (const id of plan.ids) await team(plan.board).comments.in(plan.card).delete(id)
      }
    }),

    // A page cannot do this offline, because only the servers know all edits and attachments.
    removeContents: defineAction({
      input: ofCard,
      async decide({ board, card }, { user }) {
        if ((await teams.roleOf(board, user)) === undefined) return null
        // Ben's edit may have kept the card that Ada has deleted.
        if ((await team(board).board.get(card)).value !== undefined) return null
        return { board, card, ids: await team(board).attachments.in(card).keys() }
      },
      async apply(plan, { step }) {
        if (plan === null) return
        const { attachments, descriptions } = team(plan.board)
        await step('description', () => deleteDoc(peer, [descriptions.list, plan.card]))
        for (const id of plan.ids) await attachments.in(plan.card).delete(id)
      }
    })
  }
}
