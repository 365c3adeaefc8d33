/**
 * What the link of an invitation opens. The guest confirms, so that no other site can make her join.
 *
 * @jsxImportSource react
 */
import { useState } from 'react'
import { attempt } from '../state/problem.ts'
import { linkTo } from '../state/route.ts'

export function Invitation({
  code,
  join
}: {
  code: string
  join: (code: string) => Promise<string>
}) {
  const [isWaiting, setWaiting] = useState(false)
  const accept = async (): Promise<void> => {
    setWaiting(true)
    // The code is a secret, so it leaves the tab's history.
    location.replace(linkTo(await join(code).finally(() => setWaiting(false))))
  }
  return (
    <p className='note'>
      You are invited to a board.{' '}
      <button className='main' disabled={isWaiting} onClick={() => attempt(accept())}>
        {isWaiting ? 'Waiting for the server…' : 'Join it'}
      </button>
    </p>
  )
}
