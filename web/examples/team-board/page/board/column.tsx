/**
 * One column. It draws its first cards only, so that a board of thousands is as quick as a small
 * one.
 *
 * @jsxImportSource react
 */
import type { Entry } from 'dynamesh'
import { useState } from 'react'
import { lengthsMax, type Card } from '../../model.ts'
import { Ask } from '../parts/ask.tsx'
import { CardTile } from './card-tile.tsx'
import type { Drag } from './use-drag.ts'

const pageSize = 20

interface ColumnProps {
  board: string
  name: string
  cards: readonly Entry<Card>[]
  drag: Drag | undefined
  /**
   * The card that the user has moved last. It stays in sight when it passes the end of those that
   * are drawn.
   */
  movedId: string | undefined
  onAdd: (title: string) => void
}

export function Column({ board, name, cards, drag, movedId, onAdd }: ColumnProps) {
  const [count, setCount] = useState(pageSize)
  const shown = cards.filter(({ id }, index) => index < count || id === movedId)
  const markOf = (id: string) =>
    id === drag?.id
      ? 'dragged'
      : id === drag?.to?.before
        ? 'before'
        : id === drag?.to?.after
          ? 'after'
          : undefined
  return (
    <section
      className='column'
      aria-label={name}
      data-column={name}
      data-is-target={drag?.to?.column === name}
    >
      <h2>
        {name} <span className='count'>{cards.length}</span>
      </h2>
      <Ask label='Add a card' lengthMax={lengthsMax.title} onAnswer={onAdd} />
      <ul>
        {shown.map(card => (
          <CardTile key={card.id} board={board} card={card} mark={markOf(card.id)} />
        ))}
        {cards.length > count && (
          <li>
            <button className='quiet' onClick={() => setCount(count + pageSize)}>
              Show more
            </button>
          </li>
        )}
      </ul>
    </section>
  )
}
