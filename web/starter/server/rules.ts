/** What users may do: the grants for their own edits, and the actions that the server decides. */
import type { Peer, TicketGrant } from 'dynamesh'
import { defineAction, refuse } from 'dynamesh/actions'
import type { Session } from 'dynamesh/session'
import { z } from 'zod'
import { takersOf } from '../model.ts'

export function grantsOf(user: string): TicketGrant[] {
  return [
    { prefix: 'tasks', read: true, write: user !== 'guest' },
    // Nobody may write these, so a rule can trust them. A user could forge any field of a task.
    { prefix: 'takers', read: true },
    { prefix: 'names', read: true }
  ]
}

export function defineActions(peer: Peer) {
  return {
    take: defineAction({
      input: z.object({ id: z.string().max(100) }),
      // `decide` may run more than once, so it changes nothing. It returns a plan for `apply`.
      async decide({ id }, { user, claim }) {
        if (user === 'guest') return refuse('A guest cannot take a task.')
        if (!(await claim(`task/${id}`))) return refuse('That task is taken already.')
        return { id }
      },
      async apply({ id }, { user, update }) {
        await update(takersOf(peer), id, () => user)
      }
    })
  }
}

export type AppActions = ReturnType<typeof defineActions>
export type AppSession = Session<AppActions>
