/**
 * The number of a card, which the app server gives out.
 *
 * @jsxImportSource react
 */
import { useActions, useEntry } from 'dynamesh/react'
import type { Board } from '../../model.ts'
import { useBoardSession } from '../state/session.ts'
import { attempt } from '../state/problem.ts'

export function CardNumber({ board, card }: { board: Board; card: string }) {
  const { actions } = useBoardSession()
  const { value: number, isKnown } = useEntry(board.records, card)
  const { waiting } = useActions(actions)
  if (number !== undefined) return <p className='soft'>Card {number}</p>
  if (!isKnown || waiting.some(each => each.name === 'numberCard' && each.input.card === card))
    return <p className='soft'>Its number is on the way</p>
  // A card that was added while its user was no member has got none.
  const ask = () => attempt(actions.send('numberCard', { board: board.id, card }))
  return <button onClick={ask}>Give it a number</button>
}
