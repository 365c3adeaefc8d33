/**
 * The user's cards on all their boards. TanStack DB runs the query on the device, and updates it
 * with each change, also offline.
 *
 * @jsxImportSource react
 */
import { createCollection, eq, useLiveQuery } from '@tanstack/react-db'
import type { Entry } from 'dynamesh'
import { dynameshOptions } from 'dynamesh/tanstack'
import { useState, useSyncExternalStore } from 'react'
import { allCards, boardsOf, type Board } from '../../model.ts'
import { Label } from '../parts/label.tsx'
import { useDevice } from '../state/device.ts'
import { linkTo } from '../state/route.ts'

const pageSize = 50

export function MyCards({ boards }: { boards: readonly Entry<Board>[] }) {
  const { peer, user } = useDevice()
  // The table has a group for each board that the user has, and stops watching them soon after this
  // view is closed.
  const [cards] = useState(() =>
    createCollection({
      ...dynameshOptions(allCards(peer), { groups: boardsOf(peer, user) }),
      gcTime: 5000
    })
  )
  const { data } = useLiveQuery({
    queryKey: [cards.id, user],
    query: query =>
      query
        .from({ card: cards })
        .where(({ card }) => eq(card.assignee, user))
        .orderBy(({ card }) => card.title)
  })
  const { isWhole } = useSyncExternalStore(cards.utils.state.subscribe, cards.utils.state.snapshot)
  const [shown, setShown] = useState(pageSize)
  return (
    <section className='my-cards'>
      <h1>
        My cards <span className='count'>{isWhole && data.length}</span>
      </h1>
      {data.length === 0 && (
        <p className='note'>{isWhole ? 'No card is assigned to you.' : 'Loading…'}</p>
      )}
      <ul>
        {data.slice(0, shown).map(card => (
          <li key={`${card.group}/${card.id}`}>
            <a href={linkTo(card.group, card.id)}>
              <strong>{card.title}</strong>
              <Label name={card.label} />
              <span className='soft'>
                {boards.find(({ id }) => id === card.group)?.value.name} · {card.place.column}
              </span>
            </a>
          </li>
        ))}
      </ul>
      {data.length > shown && <button onClick={() => setShown(shown + pageSize)}>Show more</button>}
    </section>
  )
}
