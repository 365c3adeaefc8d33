/** Gives all components inside it the team that is shown, and the names of its members. */
import { useEntries } from 'dynamesh/react'
import { authorOf, ownId } from 'dynamesh/teams'
import { useEffect, useEffectEvent, type PropsWithChildren } from 'react'
import { nameLengthMax } from '../model.ts'
import { TeamContext, type TeamProps } from './shown-team.ts'

export function ShownTeam({ children, ...props }: PropsWithChildren<TeamProps>) {
  const { team, ownName, session, rows } = props
  const { entries, isKnown } = useEntries(team.names, { initial: rows?.names })
  const names = new Map(entries.map(({ id, value }) => [authorOf(id), value]))
  // An entry from before the schema is shown too, so a name may be longer than it allows.
  const nameOf = (user: string | undefined) =>
    names.get(user)?.slice(0, nameLengthMax) || 'somebody'

  // A user is only an id to the store, so she tells the team her name, unless it has that already.
  const tell = useEffectEvent((user: string, name: string) => {
    if (names.get(user) !== name) void team.names?.put(ownId(user, 'name'), name)
  })
  const isReady = isKnown || team.isNew
  useEffect(() => {
    if (session && ownName && isReady) tell(session.user, ownName)
  }, [session, ownName, isReady])

  return <TeamContext value={{ ...props, nameOf }}>{children}</TeamContext>
}
