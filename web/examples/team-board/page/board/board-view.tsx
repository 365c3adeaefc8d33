/**
 * One board: its heading, its columns, and the card that is open. What the hooks give is all the
 * state that it has of them.
 *
 * @jsxImportSource react
 */
import { useEntries } from 'dynamesh/react'
import { lazy, Suspense, useDeferredValue, useMemo, useState } from 'react'
import { allCards, membersOf, type Board } from '../../model.ts'
import { useBoardSession } from '../state/session.ts'
import { wordsOf } from '../state/problem.ts'
import { Columns } from './columns.tsx'
import { Sharing } from './sharing.tsx'
import { WhoIsHere } from './who-is-here.tsx'

const CardDialog = lazy(async () => ({
  default: (await import('../card/card-dialog.tsx')).CardDialog
}))

export function BoardView({
  id,
  board,
  openCard
}: {
  id: string
  board: Board
  openCard: string | undefined
}) {
  const { peer } = useBoardSession()
  const cards = useMemo(() => allCards(peer).in(id), [peer, id])
  const { entries, isKnown, from, error } = useEntries(cards)
  // React makes a deferred draw in slices, and the first one has to sort all cards.
  const isDrawn = useDeferredValue(isKnown) && isKnown
  const [search, setSearch] = useState('')
  const card = entries.find(entry => entry.id === openCard)
  // A board that has just been shared is listed a moment before the ticket for it comes.
  const reason = error === undefined || error.code === 'ERR_FORBIDDEN' ? 'Loading…' : wordsOf(error)
  return (
    <>
      <header className='board-head'>
        <h1>{board.name}</h1>
        {isKnown && from === 'kept' && <span className='pill'>Offline copy</span>}
        <WhoIsHere board={id} />
        <input
          type='search'
          aria-label='Find a card'
          placeholder='Find a card'
          onChange={event => setSearch(event.target.value)}
        />
        <Sharing id={id} board={board} />
      </header>
      {isDrawn ? (
        <Columns board={id} cards={cards} entries={entries} search={search} />
      ) : (
        <p className='note'>{reason}</p>
      )}
      <Suspense>
        {card && (
          <CardDialog
            key={card.id}
            board={id}
            members={membersOf(board)}
            cards={cards}
            entries={entries}
            card={card}
          />
        )}
      </Suspense>
    </>
  )
}
