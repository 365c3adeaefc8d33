/** The actions: changes that the server decides, because a rule on one entry is not enough. */
import type { Peer } from 'dynamesh'
import { defineAction, refuse } from 'dynamesh/actions'
import type { AppServer, TeamServer } from 'dynamesh/server'
import type { Session } from 'dynamesh/session'
import { collectionsOf } from 'dynamesh/teams'
import { z } from 'zod'
import { mayTake, model } from '../model.ts'

export function defineActions(peer: Peer, teams: TeamServer<typeof model>) {
  const collections = collectionsOf(peer, model)
  return {
    take: defineAction({
      input: z.object({ team: z.string().max(100), id: z.string().max(100) }),
      // `decide` may run more than once, so it changes nothing. It returns a plan for `apply`.
      async decide({ team, id }, { user, claim }) {
        if (!mayTake(await teams.roleOf(team, user))) return refuse('You may not take this task.')
        if (!(await claim(`task/${team}/${id}`))) return refuse('That task is taken already.')
        return { team, id }
      },
      async apply({ team, id }, { user, update }) {
        await update(collections.team(team).takers, id, () => user)
      }
    })
  }
}

export type AppActions = ReturnType<typeof defineActions>
export type AppSession = Session<AppActions>
export type Mesh = AppServer<void, typeof model>
