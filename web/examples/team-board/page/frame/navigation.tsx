/**
 * The links to the user's cards and boards, and the field that makes a board.
 *
 * @jsxImportSource react
 */
import type { Entry } from 'dynamesh'
import { useActions } from 'dynamesh/react'
import { newId, type Board } from '../../model.ts'
import { Ask } from '../parts/ask.tsx'
import { useBoardSession } from '../state/session.ts'
import { attempt } from '../state/problem.ts'
import { goTo, linkTo, myCards } from '../state/route.ts'

export function Navigation({
  boards,
  open
}: {
  boards: readonly Entry<Board>[]
  open: string | undefined
}) {
  const { peer, actions } = useBoardSession()
  const coming = useActions(actions).waiting.flatMap(({ name, input }) =>
    name === 'createBoard' && !boards.some(({ id }) => id === input.id) ? input : []
  )
  const create = async (name: string): Promise<void> => {
    const id = newId()
    const { refusal } = await actions.answer(await actions.send('createBoard', { id, name }))
    if (refusal !== undefined) return
    await peer.renewTicket()
    goTo(id)
  }
  return (
    <nav>
      <a href={linkTo(myCards)} aria-current={open === myCards}>
        My cards
      </a>
      <h2>Boards</h2>
      {boards.map(({ id, value }) => (
        <a key={id} href={linkTo(id)} aria-current={open === id}>
          {value.name}
        </a>
      ))}
      {coming.map(({ id, name }) => (
        <p key={id} className='soft'>
          {name} waits for the server
        </p>
      ))}
      <Ask label='New board' lengthMax={80} onAnswer={name => attempt(create(name))} />
    </nav>
  )
}
