/**
 * The columns of a board. A drag or a key says where a card is to go, and `dynamesh/order` does the
 * rest.
 *
 * @jsxImportSource react
 */
import type { DataTypeCollection, Entry } from 'dynamesh'
import { inColumns, move, placeFor, type Destination } from 'dynamesh/order'
import { useEffect, useState, type KeyboardEvent } from 'react'
import { columns, newId, type Card } from '../../model.ts'
import { useBoardSession } from '../state/session.ts'
import { attempt } from '../state/problem.ts'
import { Column } from './column.tsx'
import { destinationOfKey } from './key-moves.ts'
import { cardIdAt, useDrag } from './use-drag.ts'

interface ColumnsProps {
  board: string
  cards: DataTypeCollection<Card>
  entries: readonly Entry<Card>[]
  search: string
}

export function Columns({ board, cards, entries, search }: ColumnsProps) {
  const { actions } = useBoardSession()
  const sought = search.trim().toLowerCase()
  const found =
    sought === ''
      ? entries
      : entries.filter(({ value }) => value.title.toLowerCase().includes(sought))
  const sorted = inColumns(found, columns)
  const [movedId, setMovedId] = useState<string>()

  const add = (column: string, title: string): void => {
    const id = newId()
    attempt(
      cards.put(id, {
        title,
        label: '',
        assignee: '',
        place: placeFor(entries, id, { column, index: 0 })
      })
    )
    attempt(actions.send('numberCard', { board, card: id }))
  }
  const moveTo = (id: string, destination: Destination): void => {
    attempt(move(cards, entries, id, destination))
    setMovedId(id)
  }
  const onKeyDown = (event: KeyboardEvent): void => {
    const id = cardIdAt(event.target)
    const destination =
      event.shiftKey && id !== undefined ? destinationOfKey(event.key, id, sorted) : undefined
    if (id === undefined || destination === undefined) return
    event.preventDefault()
    moveTo(id, destination)
  }
  const { drag, onPointerDown } = useDrag(moveTo)
  // A card in another column is another element, so it needs the focus again, unless the user has
  // gone on to something else.
  const movedTo = entries.find(({ id }) => id === movedId)?.value.place.position
  useEffect(() => {
    if (document.activeElement?.closest('input, dialog') === null)
      document.getElementById(`card-${movedId}`)?.focus()
  }, [movedId, movedTo])

  return (
    <>
      <div
        className='columns'
        role='presentation'
        onKeyDown={onKeyDown}
        onPointerDown={onPointerDown}
      >
        {[...sorted].map(([name, own]) => (
          <Column
            key={name}
            board={board}
            name={name}
            cards={own}
            drag={drag}
            movedId={movedId}
            onAdd={title => add(name, title)}
          />
        ))}
      </div>
      <p id='how-to-move' className='hint soft'>
        Drag a card, or focus it and press Shift with an arrow key.
      </p>
    </>
  )
}
