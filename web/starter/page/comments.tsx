/** The comments on a task. Only its author can change a comment, whatever a page tries. */
import type { Entry } from 'dynamesh'
import { authorOf, ownId } from 'dynamesh/teams'
import { commentsOf } from '../model.ts'
import { ask, TextForm } from './controls.tsx'
import { useShownTeam } from './team.tsx'

export function Comments({
  task,
  comments
}: {
  task: string
  comments: Entry<{ text: string }>[]
}) {
  const { session, team, nameOf } = useShownTeam()
  const list = session && commentsOf(session.peer, team.id)
  const add = (text: string) => session && list?.put(ownId(session.user), { task, text })
  async function edit(id: string, shown: string) {
    const text = await ask('Your comment', 'Save', shown)
    if (text) await list?.update(id, now => now && { ...now, text })
  }
  return (
    <details>
      <summary>Comments{comments.length > 0 && ` (${comments.length})`}</summary>
      {comments.map(({ id, value: { text } }) => (
        <p key={id}>
          <span>
            <b>{nameOf(authorOf(id))}</b> {text}
          </span>
          {team.can('edit', 'comments', id) && (
            <>
              <button onClick={() => edit(id, text)}>Edit</button>
              <button onClick={() => list?.delete(id)}>Remove</button>
            </>
          )}
        </p>
      ))}
      {session && team.can('add', 'comments') && (
        <TextForm label='New comment' button='Send' onText={add} />
      )}
    </details>
  )
}
