/** The list of tasks. An edit is on the screen at once, so the page keeps no copy of the data. */
import { useEntries, useSyncState } from 'dynamesh/react'
import { signOut, type Device } from './device.ts'
import { Problems } from './problems.tsx'
import { TaskRow } from './task-row.tsx'

export function App({ device }: { device: Device }) {
  const { entries, isKnown, error } = useEntries(device.tasks)
  // One watch of the list is far cheaper than a `useEntry` in each row.
  const takers = new Map(useEntries(device.takers).entries.map(({ id, value }) => [id, value]))
  const sync = useSyncState(device.actions)

  function add(form: FormData) {
    // Entries are listed in the order of their ids, so an id begins with the time.
    const id = `${Date.now()}-${crypto.randomUUID()}`
    const title = form.get('title') as string
    void device.tasks.put(id, { title, done: false, photo: null })
  }

  return (
    <>
      <header>
        <h1>Tasks</h1>
        <output>{sync}</output>
        <a href='/login'>{device.user}</a>
        <button onClick={() => signOut(device)}>Sign out</button>
      </header>
      <Problems device={device} />
      <form action={add}>
        <input name='title' aria-label='New task' placeholder='New task' required />
        <button>Add</button>
      </form>
      {!isKnown && <p>{error?.message ?? 'Loading'}</p>}
      <ul>
        {entries.map(({ id, value }) => (
          <TaskRow key={id} device={device} id={id} task={value} taker={takers.get(id)} />
        ))}
      </ul>
    </>
  )
}
