/** The names of a team's members. A user is only an id to the store. */
import { useEntries } from 'dynamesh/react'
import { authorOf, ownId } from 'dynamesh/teams'
import { useEffect, useEffectEvent } from 'react'
import { namesOf, type AppTeam, type FirstRows } from '../model.ts'
import type { AppSession } from '../server/rules.ts'

export type NameOf = (user: string | undefined) => string

export function useNames(
  session: AppSession | undefined,
  team: AppTeam,
  ownName: string | undefined,
  rows: FirstRows | undefined
): NameOf {
  const list = session && namesOf(session.peer, team.id)
  const { entries, isKnown } = useEntries(list, { initial: rows?.names })
  const names = new Map(entries.map(({ id, value }) => [authorOf(id), value]))

  // The user tells the team her own name, unless it has that already.
  const tell = useEffectEvent((user: string, name: string) => {
    if (names.get(user) !== name) void list?.put(ownId(user, 'name'), name)
  })
  const isReady = isKnown || team.isNew
  useEffect(() => {
    if (session && ownName && isReady) tell(session.user, ownName)
  }, [session, ownName, isReady])

  return user => names.get(user) || 'somebody'
}
