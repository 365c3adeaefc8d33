/**
 * The users who have the board open. Each is shown once, however many tabs they have.
 *
 * @jsxImportSource react
 */
import { usePresence } from 'dynamesh/react'
import { Avatar } from '../parts/avatar.tsx'
import { useBoardSession } from '../state/session.ts'

export function WhoIsHere({ room }: { room: string }) {
  const { peer, user } = useBoardSession()
  const visitors = usePresence(peer, room, { name: user })
  return (
    <div className='who-is-here' role='group' aria-label='Here now'>
      <span className='soft'>Here now</span>
      {[...new Set(visitors.map(({ name }) => name))].map(name => (
        <Avatar key={name} user={name} />
      ))}
    </div>
  )
}
