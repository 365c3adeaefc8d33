/** Gives all components inside it the team that is shown, and the names of its members. */
import { useEntries } from 'dynamesh/react'
import { authorOf, ownId } from 'dynamesh/teams'
import { createContext, use, useEffect, useEffectEvent, type PropsWithChildren } from 'react'
import { namesOf, type AppTeam, type FirstRows } from '../model.ts'
import type { AppSession } from '../server/rules.ts'

interface Props {
  team: AppTeam
  ownName: string | undefined
  /** Until it has opened, the app shows the `rows` from its HTML. */
  session: AppSession | undefined
  rows: FirstRows | undefined
}
type Shown = Props & { nameOf: (user: string | undefined) => string }

const Context = createContext<Shown | undefined>(undefined)
export const useShownTeam = () => use(Context) as Shown

export function ShownTeam({ children, ...props }: PropsWithChildren<Props>) {
  const { team, ownName, session, rows } = props
  const list = session && namesOf(session.peer, team.id)
  const { entries, isKnown } = useEntries(list, { initial: rows?.names })
  const names = new Map(entries.map(({ id, value }) => [authorOf(id), value]))
  const nameOf = (user: string | undefined) => names.get(user) || 'somebody'

  // A user is only an id to the store, so she tells the team her name, unless it has that already.
  const tell = useEffectEvent((user: string, name: string) => {
    if (names.get(user) !== name) void list?.put(ownId(user, 'name'), name)
  })
  const isReady = isKnown || team.isNew
  useEffect(() => {
    if (session && ownName && isReady) tell(session.user, ownName)
  }, [session, ownName, isReady])

  return <Context value={{ ...props, nameOf }}>{children}</Context>
}
