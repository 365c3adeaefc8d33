/**
 * One board: its heading, its columns, and the card that is open. What the hooks give is all the
 * state that it has of them.
 *
 * @jsxImportSource react
 */
import { useEntries } from 'dynamesh/react'
import { lazy, Suspense, useDeferredValue, useState } from 'react'
import type { Board } from '../../model.ts'
import { wordsOf } from '../state/problem.ts'
import { Columns } from './columns.tsx'
import { Sharing } from './sharing.tsx'
import { WhoIsHere } from './who-is-here.tsx'

const CardDialog = lazy(async () => ({
  default: (await import('../card/card-dialog.tsx')).CardDialog
}))

export function BoardView({ board, openCard }: { board: Board; openCard: string | undefined }) {
  const { id, board: cards } = board
  const { entries, isKnown, from, error } = useEntries(cards)
  // A board that was made here has nothing to wait for, also offline.
  const [isMadeHere] = useState(board.isNew)
  // React makes a deferred draw in slices, and the first one has to sort all cards.
  const isDrawn = (useDeferredValue(isKnown) && isKnown) || isMadeHere
  const [search, setSearch] = useState('')
  const card = entries.find(entry => entry.id === openCard)
  return (
    <>
      <header className='board-head'>
        <h1>{board.name}</h1>
        {isKnown && from === 'kept' && <span className='pill'>Offline copy</span>}
        <WhoIsHere room={cards.list} />
        <input
          type='search'
          aria-label='Find a card'
          placeholder='Find a card'
          onChange={event => setSearch(event.target.value)}
        />
        <Sharing board={board} />
      </header>
      {isDrawn ? (
        <Columns board={id} cards={cards} entries={entries} search={search} />
      ) : (
        <p className='note'>{wordsOf(error ?? 'Loading…')}</p>
      )}
      <Suspense>
        {card && (
          <CardDialog key={card.id} board={board} cards={cards} entries={entries} card={card} />
        )}
      </Suspense>
    </>
  )
}
