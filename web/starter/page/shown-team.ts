/** It imports only types of the app, so that a hot update of the model makes no second context. */
import type { EarlyTeamOf } from 'dynamesh/teams'
import { createContext, use } from 'react'
import type { FirstRows, model } from '../model.ts'
import type { AppSession } from '../server/rules.ts'

export interface TeamProps {
  team: EarlyTeamOf<typeof model>
  ownName: string | undefined
  /** Until it has opened, the team has no collections, and the app shows the `rows` of its HTML. */
  session: AppSession | undefined
  rows: FirstRows | undefined
}
type Shown = TeamProps & { nameOf: (user: string | undefined) => string }

export const TeamContext = createContext<Shown | undefined>(undefined)
export const useShownTeam = () => use(TeamContext) as Shown
