/**
 * The comments of a card, the newest first. They are own entries, so their ids prove their authors.
 * A larger limit keeps what is shown, and loads only the older ones.
 *
 * @jsxImportSource react
 */
import { useEntries } from 'dynamesh/react'
import { authorOf, ownId } from 'dynamesh/teams'
import { useState } from 'react'
import { accountOf } from '../../accounts.ts'
import { lengthsMax, type Board } from '../../model.ts'
import { Ask } from '../parts/ask.tsx'
import { Avatar } from '../parts/avatar.tsx'
import { useBoardSession } from '../state/session.ts'
import { attempt } from '../state/problem.ts'

const pageSize = 5

export function Comments({ board, card }: { board: Board; card: string }) {
  const { user } = useBoardSession()
  const comments = board.comments.in(card)
  const [limit, setLimit] = useState(pageSize)
  const { entries, next, isKnown, isWhole } = useEntries(comments, { reverse: true, limit })
  const add = (text: string) =>
    attempt(comments.put(ownId(user), { text, writtenAt: new Date().toISOString() }))
  return (
    <section className='comments' aria-label='Comments'>
      <h3>
        Comments{' '}
        {!(isKnown && isWhole) && !board.isNew && (
          <span className='soft'>are not all on this device yet</span>
        )}
      </h3>
      <Ask label='Write a comment' lengthMax={lengthsMax.comment} onAnswer={add} />
      <ul>
        {entries.map(({ id, value: { text, writtenAt } }) => (
          <li key={id}>
            <Avatar user={authorOf(id) ?? ''} />
            <div>
              <strong>{accountOf(authorOf(id))?.name}</strong>{' '}
              <time className='soft' dateTime={writtenAt}>
                {new Date(writtenAt).toLocaleString(undefined, {
                  dateStyle: 'medium',
                  timeStyle: 'short'
                })}
              </time>
              <p>{text}</p>
            </div>
            {board.comments.can('delete', { id, value: { text, writtenAt } }) && (
              <button className='quiet' onClick={() => attempt(comments.delete(id))}>
                Delete
              </button>
            )}
          </li>
        ))}
      </ul>
      {next !== undefined && <button onClick={() => setLimit(limit + pageSize)}>Load older</button>}
    </section>
  )
}
