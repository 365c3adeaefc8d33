/** One team's tasks. An edit is on the screen at once, so the page keeps no copy of the data. */
import { isFileOf } from 'dynamesh/files'
import { useFile } from 'dynamesh/files/react'
import { useActions, useEdits, useEntries } from 'dynamesh/react'
import type { Edits } from 'dynamesh/rendered'
import type { ReactNode } from 'react'
import { commentsOf, mayTake, takersOf, tasksOf, type Task } from '../model.ts'
import { Comments } from './comments.tsx'
import { TextForm } from './controls.tsx'
import { useShownTeam } from './team.tsx'

export function Tasks() {
  const { session, team, rows } = useShownTeam()
  const peer = session?.peer
  const tasks = useEdits(peer, opened => tasksOf(opened, team.id), rows?.tasks)
  const list = useEntries(peer && tasksOf(peer, team.id), { initial: rows?.tasks })
  // One watch of a whole list is far cheaper than a watch in each row.
  const taken = useEntries(peer && takersOf(peer, team.id), { initial: rows?.takers }).entries
  const comments = useEntries(peer && commentsOf(peer, team.id)).entries
  const takers = new Map(taken.map(({ id, value }) => [id, value]))
  const isKnown = list.isKnown || team.isNew

  function add(title: string) {
    // Entries are listed in the order of their ids, so an id begins with the time.
    const id = `${Date.now()}-${crypto.randomUUID()}`
    void tasks.put(id, { title, done: false, photo: null })
  }

  return (
    <>
      {team.can('add', 'tasks') && <TextForm label='New task' button='Add' onText={add} />}
      {!isKnown && <p className='card empty'>{list.error?.message ?? 'Loading'}</p>}
      {isKnown && list.entries.length === 0 && <p className='card empty'>No tasks yet.</p>}
      <ul className='card' hidden={list.entries.length === 0}>
        {list.entries.map(({ id, value }) => (
          <Row key={id} id={id} task={value} taker={takers.get(id)} tasks={tasks}>
            <Comments task={id} comments={comments.filter(each => each.value.task === id)} />
          </Row>
        ))}
      </ul>
    </>
  )
}

interface RowProps {
  id: string
  task: Task
  taker: string | undefined
  tasks: Edits<Task>
  children: ReactNode
}

/** One task: edits that merge, an action that the server decides, and a photo. */
function Row({ id, task, taker, tasks, children }: RowProps) {
  const { session, team, nameOf } = useShownTeam()
  const isAsking = useActions(session?.actions).waiting.some(({ input }) => input.id === id)
  const { url, state } = useFile(session?.files, task.photo)
  const mayEdit = team.can('edit', 'tasks', id)

  const edit = (fields: Partial<Task>) => tasks.update(id, old => old && { ...old, ...fields })
  const take = () => session?.actions.send('take', { team: team.id, id })

  async function attach({ target }: { target: HTMLInputElement }) {
    const file = target.files?.[0]
    target.value = '' // or the same file could not be chosen again
    if (!file || !session) return
    // Under the name of the list, a photo is open to the same users as its task.
    await edit({ photo: await session.files.add(tasksOf(session.peer, team.id).list, file) })
  }

  async function removePhoto() {
    // A delete is final, so it comes after the edit, which may fail.
    await edit({ photo: null })
    if (!task.photo || !session) return
    // A teammate can put any reference into a task, also that of a photo in another of your teams.
    const group = tasksOf(session.peer, team.id).list
    if (isFileOf(task.photo, { group })) await session.files.delete(task.photo)
  }

  return (
    <li aria-label={task.title} tabIndex={-1}>
      <label className='tick'>
        <input
          type='checkbox'
          aria-label='Done'
          disabled={!mayEdit}
          checked={task.done}
          onChange={event => edit({ done: event.target.checked })}
        />
      </label>
      <textarea
        aria-label='Title'
        rows={1}
        readOnly={!mayEdit}
        value={task.title}
        onChange={event => edit({ title: event.target.value })}
        onKeyDown={event => event.key === 'Enter' && event.preventDefault()}
      />
      {task.photo && (
        <figure>
          {url ? <img src={url} alt={task.title} /> : <small>Photo: {state}</small>}
          {mayEdit && session && <button onClick={removePhoto}>Remove photo</button>}
        </figure>
      )}
      {taker && <span>taken by {nameOf(taker)}</span>}
      {!taker && mayTake(team.role) && (
        <button disabled={!session || isAsking} onClick={take}>
          {isAsking ? 'Asking' : 'Take'}
        </button>
      )}
      {mayEdit && (
        <label className='button'>
          Photo
          <input type='file' accept='image/*' disabled={!session} onChange={attach} />
        </label>
      )}
      {mayEdit && <button onClick={() => tasks.delete(id)}>Delete</button>}
      {children}
    </li>
  )
}
