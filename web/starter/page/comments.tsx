/** The comments on a task. Only its author can change a comment, whatever a page tries. */
import type { Entry } from 'dynamesh'
import { authorOf, ownId } from 'dynamesh/teams'
import { ask, TextForm } from './controls.tsx'
import { reasonOf } from './problems.tsx'
import { useShownTeam } from './shown-team.ts'

type Props = { task: string; comments: Entry<{ task: string; text: string }>[] }

export function Comments({ task, comments }: Props) {
  const { session, team, nameOf } = useShownTeam()
  const list = team.comments
  const add = (text: string) => session && list?.put(ownId(session.user), { task, text })
  async function edit(id: string, shown: string, question = 'Your comment'): Promise<void> {
    const text = await ask(question, 'Save', shown)
    const askAgain = (error: unknown) => edit(id, text, reasonOf(error))
    if (text) await list?.update(id, now => now && { ...now, text }).catch(askAgain)
  }
  return (
    <details>
      <summary>Comments{comments.length > 0 && ` (${comments.length})`}</summary>
      {comments.map(({ id, value }) => (
        <p key={id}>
          <span>
            <b>{nameOf(authorOf(id))}</b> {value.text}
          </span>
          {list?.can('edit', { id, value }) && (
            <>
              <button onClick={() => edit(id, value.text)}>Edit</button>
              <button onClick={() => list.delete(id)}>Remove</button>
            </>
          )}
        </p>
      ))}
      {list?.can('add') && <TextForm label='New comment' button='Send' onText={add} />}
    </details>
  )
}
