/** The list of tasks. An edit is on the screen at once, so the page keeps no copy of the data. */
import { isStoreError } from 'dynamesh'
import { useEntries, useSyncState } from 'dynamesh/react'
import { takersOf, tasksOf } from '../model.ts'
import type { AppSession } from '../server/rules.ts'
import { Problems } from './problems.tsx'
import { TaskRow } from './task-row.tsx'

export function App({ session }: { session: AppSession }) {
  const tasks = tasksOf(session.peer)
  const { entries, isKnown, error } = useEntries(tasks)
  // One watch of the list is far cheaper than a `useEntry` in each row.
  const taken = useEntries(takersOf(session.peer)).entries
  const takers = new Map(taken.map(({ id, value }) => [id, value]))
  const sync = useSyncState(session)

  function add(form: FormData) {
    // Entries are listed in the order of their ids, so an id begins with the time.
    const id = `${Date.now()}-${crypto.randomUUID()}`
    const title = form.get('title') as string
    void tasks.put(id, { title, done: false, photo: null })
  }

  return (
    <>
      <header>
        <h1>Tasks</h1>
        <output>{sync}</output>
        <a href='/login'>{session.user}</a>
        <button onClick={() => signOut(session)}>Sign out</button>
      </header>
      <Problems session={session} />
      <form action={add}>
        <input name='title' aria-label='New task' placeholder='New task' required />
        <button>Add</button>
      </form>
      {!isKnown && <p>{error?.message ?? 'Loading'}</p>}
      <ul>
        {entries.map(({ id, value }) => (
          <TaskRow key={id} session={session} id={id} task={value} taker={takers.get(id)} />
        ))}
      </ul>
    </>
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
