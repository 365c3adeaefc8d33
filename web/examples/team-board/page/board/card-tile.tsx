/**
 * A card in its column. An entry that has not changed stays the same object, so `memo` redraws only
 * the cards that have.
 *
 * @jsxImportSource react
 */
import type { Entry } from 'dynamesh'
import { memo } from 'react'
import type { Card } from '../../model.ts'
import { Avatar } from '../parts/avatar.tsx'
import { Label } from '../parts/label.tsx'
import { linkTo } from '../state/route.ts'

interface CardTileProps {
  board: string
  card: Entry<Card>
  /** During a drag: this is the card, or the card would land before or after this one. */
  mark: 'dragged' | 'before' | 'after' | undefined
}

export const CardTile = memo(function CardTile({
  board,
  card: { id, value },
  mark
}: CardTileProps) {
  return (
    <li data-card={id} data-mark={mark}>
      <a
        className='card'
        id={`card-${id}`}
        href={linkTo(board, id)}
        draggable={false}
        aria-describedby='how-to-move'
      >
        <span className='title'>{value.title}</span>
        <span className='grip' aria-hidden />
        <Label name={value.label} />
        <Avatar user={value.assignee} />
      </a>
    </li>
  )
})
