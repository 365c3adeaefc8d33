/**
 * The comments of a card, the newest first. A larger limit keeps what is shown, and loads only the
 * older ones.
 *
 * @jsxImportSource react
 */
import { useActions, useEntries } from 'dynamesh/react'
import { useState } from 'react'
import { accountOf } from '../../accounts.ts'
import { commentsOf, newId } from '../../model.ts'
import { Ask } from '../parts/ask.tsx'
import { Avatar } from '../parts/avatar.tsx'
import { useBoardSession } from '../state/session.ts'
import { attempt } from '../state/problem.ts'

const pageSize = 5

export function Comments({ board, card }: { board: string; card: string }) {
  const { peer, user, actions } = useBoardSession()
  const comments = commentsOf(peer, board, card)
  const [limit, setLimit] = useState(pageSize)
  const { entries, next, isKnown, isWhole } = useEntries(comments, { reverse: true, limit })
  const add = (text: string) =>
    attempt(
      actions.send('comment', {
        board,
        card,
        id: newId(),
        text,
        writtenAt: new Date().toISOString()
      })
    )
  // A comment may be stored before its action is answered, and is then shown once.
  const waiting = useActions(actions)
    .waiting.flatMap(({ name, input }) =>
      name === 'comment' && input.card === card
        ? { id: `${input.id}:${user}`, value: { ...input, author: user } }
        : []
    )
    .filter(({ id }) => !entries.some(entry => entry.id === id))
  const shown = entries.filter(({ value }) => !value.isRemoved)
  return (
    <section className='comments' aria-label='Comments'>
      <h3>
        Comments{' '}
        {!(isKnown && isWhole) && <span className='soft'>are not all on this device yet</span>}
      </h3>
      <Ask label='Write a comment' lengthMax={2000} onAnswer={add} />
      <ul>
        {[...waiting.toReversed(), ...shown].map(({ id, value: { author, text, writtenAt } }) => (
          <li key={id}>
            <Avatar user={author} />
            <div>
              <strong>{accountOf(author)?.name}</strong>{' '}
              <time className='soft' dateTime={writtenAt}>
                {new Date(writtenAt).toLocaleString(undefined, {
                  dateStyle: 'medium',
                  timeStyle: 'short'
                })}
              </time>
              <p>{text}</p>
            </div>
          </li>
        ))}
      </ul>
      {next !== undefined && <button onClick={() => setLimit(limit + pageSize)}>Load older</button>}
    </section>
  )
}
