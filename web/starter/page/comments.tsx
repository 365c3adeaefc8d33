/** The comments on a task. Only its author can change a comment, whatever a page tries. */
import type { Entry } from 'dynamesh'
import { authorOf, ownId } from 'dynamesh/teams'
import { commentsOf, type AppTeam } from '../model.ts'
import type { AppSession } from '../server/rules.ts'
import { askFor } from './ask.tsx'
import type { NameOf } from './names.ts'
import { TextForm } from './text-form.tsx'

interface Props {
  session: AppSession | undefined
  team: AppTeam
  task: string
  comments: Entry<{ text: string }>[]
  nameOf: NameOf
}

export function Comments({ session, team, task, comments, nameOf }: Props) {
  const list = session && commentsOf(session.peer, team.id)
  const add = (text: string) => session && list?.put(ownId(session.user), { task, text })
  async function edit(id: string, shown: string) {
    const text = await askFor('Your comment', 'Save', shown)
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
