/** The user's teams, of which one is shown. */
import { isStoreError } from 'dynamesh'
import { useEntry, useGroup, useHasConflicts, useSyncState } from 'dynamesh/react'
import { useTeams } from 'dynamesh/teams/react'
import { useEffect, useState } from 'react'
import { model, shownTeam, type FirstRows } from '../model.ts'
import type { AppSession } from '../server/rules.ts'
import { Conflicts } from './conflicts.tsx'
import { ask } from './controls.tsx'
import { Invitation } from './invitation.tsx'
import { Members } from './members.tsx'
import { Problems } from './problems.tsx'
import { Tasks } from './tasks.tsx'
import { ShownTeam } from './team.tsx'

interface Props {
  session: AppSession | undefined
  rows: FirstRows | undefined
}

export function App({ session, rows }: Props) {
  const { teams, mine, found, join, ...state } = useTeams(session, model, { initial: rows })
  const ownName = useEntry(mine?.account, 'name', { initial: rows?.name }).value
  const [chosen, setChosen] = useState(
    rows?.team ?? new URL(location.href).searchParams.get('team')
  )
  const team = shownTeam(teams, chosen)
  // The page stays with its team when the user joins another one elsewhere.
  if (team && !chosen) setChosen(team.id)
  const sync = useSyncState(session)
  const hasConflicts = useHasConflicts(session?.peer)
  // What the user did to the HTML before this script ran would be lost.
  const [isHydrated, setHydrated] = useState(rows === undefined)
  useEffect(() => setHydrated(true), [])

  function show(id: string) {
    setChosen(id)
    history.replaceState(null, '', `?team=${id}`)
  }

  async function foundTeam() {
    const name = await ask('The name of the new team', 'Create', '')
    if (name) show(await found(name))
  }

  return (
    <fieldset disabled={!isHydrated}>
      <header>
        <div>
          <h1>Tasks</h1>
          <output data-state={sync}>
            {sync ?? 'opening'}
            {hasConflicts && ' · edits to review'}
          </output>
        </div>
        <a href='/login'>{ownName || 'Account'}</a>
        <SignOut session={session} />
      </header>
      <div className='notices' aria-live='polite'>
        <Problems session={session} />
        {session && <Invitation join={code => join(code).then(show)} />}
      </div>
      <nav>
        {team && (
          <select
            aria-label='Team'
            disabled={!session}
            value={team.id}
            onChange={event => show(event.target.value)}
          >
            {teams.map(({ id, name }) => (
              <option key={id} value={id}>
                {name}
              </option>
            ))}
          </select>
        )}
        <button disabled={!session || state.isFull} onClick={foundTeam}>
          New team
        </button>
      </nav>
      {team ? (
        <ShownTeam key={team.id} team={team} ownName={ownName} session={session} rows={rows}>
          <Members />
          {hasConflicts && <Conflicts />}
          <Tasks />
        </ShownTeam>
      ) : (
        <p className='card empty'>
          {state.isKnown
            ? 'You are in no team. Make one, or ask for an invitation.'
            : (state.error?.message ?? 'Loading')}
        </p>
      )}
    </fieldset>
  )
}

function SignOut({ session }: Pick<Props, 'session'>) {
  const { isOnIsland } = useGroup(session?.peer)

  async function onClick() {
    const question = 'Nobody can sign in until the internet is back. Sign out anyway?'
    if (session && (!isOnIsland || (await ask(question, 'Sign out')))) await signOut(session)
  }

  return (
    <button disabled={!session} onClick={onClick}>
      Sign out
    </button>
  )
}

/** Deletes the user's data from this browser, and asks first if that would lose work. */
async function signOut(session: AppSession) {
  try {
    await session.signOut()
  } catch (error) {
    if (!isStoreError(error) || error.code !== 'ERR_UNSENT_WRITES') throw error
    const question = `Changes that are not saved: ${String(error.details['total'])}. Sign out anyway?`
    if (await ask(question, 'Sign out')) await session.signOut({ force: true })
  }
}
