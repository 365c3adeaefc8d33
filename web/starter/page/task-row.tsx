/** One task: edits that merge, an action that the server decides, and a photo. */
import { useFile } from 'dynamesh/files/react'
import { useActions } from 'dynamesh/react'
import type { Edits } from 'dynamesh/rendered'
import type { ReactNode } from 'react'
import { mayTake, tasksOf, type AppTeam, type Task } from '../model.ts'
import type { AppSession } from '../server/rules.ts'

interface Props {
  session: AppSession | undefined
  team: AppTeam
  tasks: Edits<Task>
  id: string
  task: Task
  taker: string | undefined
  children: ReactNode
}

export function TaskRow({ session, team, tasks, id, task, taker, children }: Props) {
  const { actions, files } = session ?? {}
  const isAsking = useActions(actions).waiting.some(({ input }) => input.id === id)
  const photo = useFile(files, task.photo)
  const mayEdit = team.can('edit', 'tasks', id)

  const edit = (fields: Partial<Task>) => tasks.update(id, old => old && { ...old, ...fields })
  const take = () => actions?.send('take', { team: team.id, id })

  async function attach(input: HTMLInputElement) {
    const file = input.files?.[0]
    input.value = '' // or the same file could not be chosen again
    if (!file || !session) return
    // Under the name of the list, a photo is open to the same users as its task.
    await edit({ photo: await session.files.add(tasksOf(session.peer, team.id).list, file) })
  }

  async function removePhoto() {
    // A delete is final, so it comes after the edit, which may fail.
    await edit({ photo: null })
    if (task.photo) await files?.delete(task.photo)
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
          {photo.url ? (
            <img src={photo.url} alt={task.title} />
          ) : (
            <small>Photo: {photo.state}</small>
          )}
          {mayEdit && (
            <button disabled={!files} onClick={removePhoto}>
              Remove photo
            </button>
          )}
        </figure>
      )}
      {taker && <span>taken by {taker}</span>}
      {!taker && mayTake(team.role) && (
        <button disabled={!actions || isAsking} onClick={take}>
          {isAsking ? 'Asking' : 'Take'}
        </button>
      )}
      {mayEdit && (
        <>
          <label className='button'>
            Photo
            <input
              type='file'
              disabled={!files}
              accept='image/*'
              onChange={event => attach(event.target)}
            />
          </label>
          <button onClick={() => tasks.delete(id)}>Delete</button>
        </>
      )}
      {children}
    </li>
  )
}
