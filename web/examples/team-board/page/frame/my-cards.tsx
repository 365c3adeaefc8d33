/**
 * The user's cards on all their boards. The app server derives this list, so no board is downloaded.
 *
 * @jsxImportSource react
 */
import { useEntries } from 'dynamesh/react'
import { teamsOf } from 'dynamesh/teams'
import { useState } from 'react'
import { model, type Board } from '../../model.ts'
import { Label } from '../parts/label.tsx'
import { useBoardSession } from '../state/session.ts'
import { linkTo } from '../state/route.ts'

const pageSize = 50

export function MyCards({ boards }: { boards: readonly Board[] }) {
  const { mine } = teamsOf(useBoardSession(), model).mine
  const { entries, isKnown } = useEntries(mine)
  const cards = entries.toSorted((a, b) => (a.value.title < b.value.title ? -1 : 1))
  const [shown, setShown] = useState(pageSize)
  return (
    <section className='my-cards'>
      <h1>
        My cards <span className='count'>{isKnown && cards.length}</span>
      </h1>
      {cards.length === 0 && (
        <p className='note'>{isKnown ? 'No card is assigned to you.' : 'Loading…'}</p>
      )}
      <ul>
        {cards.slice(0, shown).map(({ id, value: card }) => (
          <li key={id}>
            <a href={linkTo(card.board, card.card)}>
              <strong>{card.title}</strong>
              <Label name={card.label} />
              <span className='soft'>
                {boards.find(board => board.id === card.board)?.name} · {card.column}
              </span>
            </a>
          </li>
        ))}
      </ul>
      {cards.length > shown && (
        <button onClick={() => setShown(shown + pageSize)}>Show more</button>
      )}
    </section>
  )
}
