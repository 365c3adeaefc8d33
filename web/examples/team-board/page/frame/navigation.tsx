/**
 * The links to the user's cards and boards, and the field that makes a board.
 *
 * @jsxImportSource react
 */
import type { Entry } from 'dynamesh'
import type { Board } from '../../model.ts'
import { Ask } from '../parts/ask.tsx'
import { useDevice } from '../state/device.ts'
import { attempt } from '../state/problem.ts'
import { goTo, linkTo, myCards } from '../state/route.ts'
import { ask } from '../state/session.ts'

export function Navigation({
  boards,
  open
}: {
  boards: readonly Entry<Board>[]
  open: string | undefined
}) {
  const { peer, user } = useDevice()
  const create = async (name: string): Promise<void> => {
    const { id } = await ask<{ id: string }>(user, 'POST', 'boards', {
      body: JSON.stringify({ name })
    })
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
      <Ask label='New board' lengthMax={80} onAnswer={name => attempt(create(name))} />
    </nav>
  )
}
