/** One team's tasks. An edit is on the screen at once, so the page keeps no copy of the data. */
import { useFile } from 'dynamesh/files/react'
import { useActions, useEntries } from 'dynamesh/react'
import { useTeamEdits } from 'dynamesh/teams/react'
import type { PropsWithChildren } from 'react'
import { mayTake, type Task } from '../model.ts'
import { Comments } from './comments.tsx'
import { TextForm } from './controls.tsx'
import { History } from './history.tsx'
import { useShownTeam } from './shown-team.ts'

export function Tasks() {
  const { team, rows } = useShownTeam()
  const { tasks } = useTeamEdits(team, rows)
  const list = useEntries(team.tasks, { initial: rows?.tasks })
  // One watch of a whole list is far cheaper than a watch in each row.
  const taken = useEntries(team.takers, { initial: rows?.takers }).entries
  const comments = useEntries(team.comments).entries
  const takers = new Map(taken.map(({ id, value }) => [id, value]))
  const isKnown = list.isKnown || team.isNew

  function add(title: string) {
    // Entries are listed in the order of their ids, so an id begins with the time.
    const id = `${Date.now()}-${crypto.randomUUID()}`
    return tasks.put(id, { title, done: false, photo: null })
  }

  return (
    <>
      {tasks.can('add') && <TextForm label='New task' button='Add' onText={add} />}
      {!isKnown && <p className='card empty'>{list.error?.message ?? 'Loading'}</p>}
      {isKnown && list.entries.length === 0 && <p className='card empty'>No tasks yet.</p>}
      <ul className='card' hidden={list.entries.length === 0}>
        {list.entries.map(({ id, value }) => (
          <Row key={id} id={id} task={value} taker={takers.get(id)}>
            <Comments task={id} comments={comments.filter(each => each.value.task === id)} />
            <History task={id} />
          </Row>
        ))}
      </ul>
    </>
  )
}

type RowProps = PropsWithChildren<{ id: string; task: Task; taker: string | undefined }>

/** One task: edits that merge, an action that the server decides, and a photo. */
function Row({ id, task, taker, children }: RowProps) {
  const { session, team, rows, nameOf } = useShownTeam()
  const { tasks } = useTeamEdits(team, rows)
  const isAsking = useActions(session?.actions).waiting.some(({ input }) => input.id === id)
  const { url, state } = useFile(session?.files, task.photo)
  const entry = { id, value: task }
  const mayEdit = (field: keyof Task) => tasks.can('edit', entry, field)

  const edit = (fields: Partial<Task>) => tasks.update(id, old => old && { ...old, ...fields })
  const take = () => session?.actions.send('take', { team: team.id, id })
  const remove = () => tasks.delete(id)
  const removePhoto = () => edit({ photo: null })

  async function attach({ target }: { target: HTMLInputElement }) {
    const file = target.files?.[0]
    target.value = '' // or the same file could not be chosen again
    if (!file || !session || !team.tasks) return
    // Under the name of the list, a photo is open to the same users as its task.
    // The server deletes the old photo once no task has had it for 30 days.
    await edit({ photo: await session.files.add(team.tasks.list, file) })
  }

  return (
    <li aria-label={task.title} tabIndex={-1}>
      <label className='tick'>
        <input
          type='checkbox'
          aria-label='Done'
          disabled={!mayEdit('done')}
          checked={task.done}
          onChange={event => edit({ done: event.target.checked })}
        />
      </label>
      <textarea
        aria-label='Title'
        rows={1}
        readOnly={!mayEdit('title')}
        value={task.title}
        onChange={event => edit({ title: event.target.value })}
        onKeyDown={event => event.key === 'Enter' && event.preventDefault()}
      />
      {task.photo && (
        <figure>
          {url ? <img src={url} alt={task.title} /> : <small>Photo: {state}</small>}
          {mayEdit('photo') && <button onClick={removePhoto}>Remove photo</button>}
        </figure>
      )}
      {taker && <span>taken by {nameOf(taker)}</span>}
      {!taker && mayTake(team.role) && (
        <button disabled={!session || isAsking} onClick={take}>
          {isAsking ? 'Asking' : 'Take'}
        </button>
      )}
      {mayEdit('photo') && (
        <label className='button'>
          Photo
          <input type='file' accept='image/*' disabled={!session} onChange={attach} />
        </label>
      )}
      {tasks.can('delete', entry) && <button onClick={remove}>Delete</button>}
      {children}
    </li>
  )
}
