/**
 * The links to the user's cards and boards, and the field that makes a board.
 *
 * @jsxImportSource react
 */
import type { Board } from '../../model.ts'
import { Ask } from '../parts/ask.tsx'
import { attempt } from '../state/problem.ts'
import { goTo, linkTo, myCards } from '../state/route.ts'

interface NavigationProps {
  boards: readonly Board[]
  open: string | undefined
  found: (name: string) => Promise<string>
}

export function Navigation({ boards, open, found }: NavigationProps) {
  return (
    <nav>
      <a href={linkTo(myCards)} aria-current={open === myCards}>
        My cards
      </a>
      <h2>Boards</h2>
      {boards.map(({ id, name }) => (
        <a key={id} href={linkTo(id)} aria-current={open === id}>
          {name}
        </a>
      ))}
      <Ask label='New board' lengthMax={80} onAnswer={name => attempt(found(name).then(goTo))} />
    </nav>
  )
}
