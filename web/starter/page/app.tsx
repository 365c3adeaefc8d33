/** The list of tasks. An edit is on the screen at once, so the page keeps no copy of the data. */
import { isStoreError } from 'dynamesh'
import { useEdits, useEntries, useSyncState } from 'dynamesh/react'
import { useEffect, useState } from 'react'
import { namesOf, takersOf, tasksOf, type FirstRows } from '../model.ts'
import type { AppSession } from '../server/rules.ts'
import { Problems } from './problems.tsx'
import { TaskRow } from './task-row.tsx'

interface Props {
  user: string
  /** Until it has opened, the app shows the `rows` from its HTML. */
  session: AppSession | undefined
  rows: FirstRows | undefined
}

export function App({ user, session, rows }: Props) {
  const peer = session?.peer
  const tasks = useEdits(peer, tasksOf, rows?.tasks)
  const { entries, isKnown, error } = useEntries(peer && tasksOf(peer), { initial: rows?.tasks })
  // One watch of the list is far cheaper than a `useEntry` in each row.
  const taken = useEntries(peer && takersOf(peer), { initial: rows?.takers }).entries
  const named = useEntries(peer && namesOf(peer), { initial: rows?.names }).entries
  const names = new Map(named.map(({ id, value }) => [id, value]))
  const takers = new Map(taken.map(({ id, value }) => [id, names.get(value) || 'somebody']))
  const sync = useSyncState(session)
  // What the user did to the HTML before this script ran would be lost.
  const [isHydrated, setHydrated] = useState(rows === undefined)
  useEffect(() => setHydrated(true), [])

  function add(form: FormData) {
    // Entries are listed in the order of their ids, so an id begins with the time.
    const id = `${Date.now()}-${crypto.randomUUID()}`
    const title = form.get('title') as string
    void tasks.put(id, { title, done: false, photo: null })
  }

  return (
    <fieldset disabled={!isHydrated}>
      <header>
        <h1>Tasks</h1>
        <output>{sync}</output>
        <a href='/login'>{names.get(user) || 'Account'}</a>
        <button disabled={!session} onClick={() => session && signOut(session)}>
          Sign out
        </button>
      </header>
      <Problems session={session} />
      {/* For an action, the server would add an inline script, which a strict policy blocks. */}
      <form action={isHydrated ? add : undefined}>
        <input name='title' aria-label='New task' placeholder='New task' required />
        <button>Add</button>
      </form>
      {!isKnown && <p>{error?.message ?? 'Loading'}</p>}
      <ul>
        {entries.map(({ id, value }) => (
          <TaskRow
            key={id}
            session={session}
            tasks={tasks}
            id={id}
            task={value}
            taker={takers.get(id)}
          />
        ))}
      </ul>
    </fieldset>
  )
}

/** Deletes the user's data from this browser, and asks first if that would lose work. */
async function signOut(session: AppSession) {
  try {
    await session.signOut()
  } catch (error) {
    if (!isStoreError(error) || error.code !== 'ERR_UNSENT_WRITES') throw error
    const question = `Changes that are not saved: ${String(error.details['total'])}. Sign out anyway?`
    // oxlint-disable-next-line no-alert -- The browser's own dialog keeps the starter small.
    if (confirm(question)) await session.signOut({ force: true })
  }
}
