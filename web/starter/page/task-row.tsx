/** One task: edits that merge, an action that the server decides, and a photo. */
import { useFile } from 'dynamesh/files/react'
import { useActions } from 'dynamesh/react'
import type { Edits } from 'dynamesh/rendered'
import type { Task } from '../model.ts'
import type { AppSession } from '../server/rules.ts'

interface Props {
  session: AppSession | undefined
  tasks: Edits<Task>
  id: string
  task: Task
  taker: string | undefined
}

export function TaskRow({ session, tasks, id, task, taker }: Props) {
  const { actions, files } = session ?? {}
  const isAsking = useActions(actions).waiting.some(({ input }) => input.id === id)
  const photo = useFile(files, task.photo)

  const edit = (fields: Partial<Task>) => tasks.update(id, old => old && { ...old, ...fields })
  const attach = async (file?: File) =>
    file && files && edit({ photo: await files.add('tasks', file) })

  async function removePhoto() {
    // A delete is final, so it comes after the edit, which may fail.
    await edit({ photo: null })
    if (task.photo) await files?.delete(task.photo)
  }

  return (
    <li>
      <input
        type='checkbox'
        aria-label='Done'
        checked={task.done}
        onChange={event => edit({ done: event.target.checked })}
      />
      <input
        aria-label='Title'
        value={task.title}
        onChange={event => edit({ title: event.target.value })}
      />
      {taker ? (
        <span>taken by {taker}</span>
      ) : (
        <button disabled={!actions || isAsking} onClick={() => actions?.send('take', { id })}>
          {isAsking ? 'Asking' : 'Take'}
        </button>
      )}
      <label>
        Photo
        <input
          type='file'
          disabled={!files}
          accept='image/*'
          onChange={event => attach(event.target.files?.[0])}
        />
      </label>
      {task.photo && (
        <button disabled={!files} onClick={removePhoto}>
          Remove photo
        </button>
      )}
      <button onClick={() => tasks.delete(id)}>Delete</button>
      {task.photo && (
        <figure>{photo.url ? <img src={photo.url} alt={task.title} /> : photo.state}</figure>
      )}
    </li>
  )
}
