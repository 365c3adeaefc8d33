/**
 * React's hook for editing a team's collections on a server-rendered page. Until the session has
 * opened, the page has no peer. An edit is then shown on top of the rows that the server has
 * rendered, and is written once the peer exists.
 */
import { useEffect, useInsertionEffect, useRef, useState } from 'react'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { DataTypeCollection } from '../../store/api/collections.ts'
import type { Rendered } from '../../store/api/rendered.ts'
import type { Asking, TeamCollections } from '../../app/model/types.ts'
import { editsOn, type EditDependencies } from '../../app/rendered/edits.ts'
import { makeWaitingEdits } from '../../app/rendered/waiting-edits.ts'
import { listOf } from '../../app/model/ids.ts'
import type { AppRules } from '../../app/model/rules.ts'
import { dependenciesOfTeam } from '../../app/teams/team.ts'
import type { Team } from '../../app/members/types.ts'

type Calls = 'put' | 'update' | 'delete' | 'can'

/**
 * `put`, `update`, `delete` and `can` for each of a team's collections whose values have a data
 * type.
 */
export type TeamEdits<Rules extends AppRules, All = TeamCollections<Rules>> = {
  readonly [Name in keyof All]: Pick<All[Name], Calls & keyof All[Name]>
}

type Rows = Readonly<Record<string, Rendered | undefined>>

/**
 * Returns `put`, `update`, `delete` and `can` for each collection of a team. Like the calls of
 * `useEdits`, they work even before the session has opened. `initial` has the rendered rows under
 * the names of their collections. Throws `ERR_OPTIONS` for a team that has no model.
 *
 * @example const { jobs } = useTeamEdits(useTeams(session, model).teams[0]!)
 */
export function useTeamEdits<Rules extends AppRules>(
  team: Team<Rules>,
  initial?: { readonly [Name in keyof TeamCollections<Rules>]?: Rendered | undefined } | null
): TeamEdits<Rules> {
  const { rules, opened } = dependenciesOfTeam.get(team) ?? {}
  const model = rules?.model
  if (model === undefined)
    throw new StoreError('ERR_OPTIONS', 'useTeamEdits needs a team of useTeams(session, model).')
  const peer = opened?.peer
  const dependenciesOf = (name: string): EditDependencies<unknown> => {
    const rendered = (initial as Rows | null | undefined)?.[name]
    return {
      peer,
      collectionOf: openPeer =>
        Reflect.get(model.open(openPeer).team(team.id), name) as DataTypeCollection<unknown>,
      rendered: rendered?.list === listOf(name, team.id) ? rendered : undefined
    }
  }
  // An event handler may have been created before the session opened. It reads this ref, and so
  // still gets the peer.
  const latest = useRef(dependenciesOf)
  useInsertionEffect(() => void (latest.current = dependenciesOf))
  useEffect(() => peer && makeWaitingEdits(peer), [peer])
  const [edits] = useState(() =>
    [...model.collections.values()]
      .filter(({ audience }) => audience === 'team')
      .map(({ name }) => [name, editsOn(() => latest.current(name))] as const)
  )
  const canIn =
    (name: string): Asking<Record<string, unknown>>['can'] =>
    (verb, entry, field) =>
      (team as unknown as Team).can(verb, name, entry, field)
  const all = edits.map(([name, calls]) => [name, { ...calls, can: canIn(name) }])
  return Object.fromEntries(all) as TeamEdits<Rules>
}
