/**
 * The open card. Its fields show the entry and write to it directly, because an edit is in the view
 * before its call returns.
 *
 * @jsxImportSource react
 */
import type { DataTypeCollection, Entry } from 'dynamesh'
import { move } from 'dynamesh/order'
import { useMembers } from 'dynamesh/teams/react'
import { accountOf } from '../../accounts.ts'
import { columns, labels, lengthsMax, type Board, type Card } from '../../model.ts'
import { Dialog } from '../parts/dialog.tsx'
import { useBoardSession } from '../state/session.ts'
import { attempt } from '../state/problem.ts'
import { goTo } from '../state/route.ts'
import { Attachments } from './attachments.tsx'
import { CardNumber } from './card-number.tsx'
import { Choice } from './choice.tsx'
import { Comments } from './comments.tsx'
import { Description } from './description.tsx'

interface CardDialogProps {
  board: Board
  cards: DataTypeCollection<Card>
  entries: readonly Entry<Card>[]
  card: Entry<Card>
}

export function CardDialog({ board, cards, entries, card: { id, value } }: CardDialogProps) {
  const { actions } = useBoardSession()
  const members = useMembers(board).members.map(({ user }) => user)
  const edit = (change: Partial<Card>) =>
    attempt(cards.update(id, old => old && { ...old, ...change }))
  const remove = (): void => {
    attempt(cards.delete(id))
    attempt(actions.send('removeComments', { board: board.id, card: id }))
    attempt(actions.send('removeContents', { board: board.id, card: id }))
    goTo(board.id)
  }
  return (
    <Dialog label='Card' onClose={() => goTo(board.id)}>
      <textarea
        className='card-title'
        rows={1}
        aria-label='Title'
        maxLength={lengthsMax.title}
        value={value.title}
        onChange={({ target }) => edit({ title: target.value })}
        onKeyDown={event => event.key === 'Enter' && event.preventDefault()}
      />
      <CardNumber board={board} card={id} />
      <div className='choices'>
        <Choice
          label='Column'
          value={value.place.column}
          among={columns}
          onChoose={column => attempt(move(cards, entries, id, { column, index: 0 }))}
        />
        <Choice
          label='Assignee'
          value={value.assignee}
          among={['', ...members]}
          nameOf={user => accountOf(user)?.name}
          onChoose={assignee => edit({ assignee })}
        />
        <Choice
          label='Label'
          value={value.label}
          among={['', ...labels]}
          onChoose={label => edit({ label })}
        />
      </div>
      <Description board={board} card={id} />
      <Attachments board={board} card={id} />
      <Comments board={board} card={id} />
      <details className='danger'>
        <summary>Delete this card…</summary>
        <button onClick={remove}>Delete it, with its description and comments</button>
      </details>
    </Dialog>
  )
}
