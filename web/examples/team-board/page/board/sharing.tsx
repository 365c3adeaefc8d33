/**
 * The members of a board. An owner invites by a link, and `can` says which buttons to draw.
 *
 * @jsxImportSource react
 */
import { useMembers } from 'dynamesh/teams/react'
import { useState } from 'react'
import { accountOf } from '../../accounts.ts'
import type { Board } from '../../model.ts'
import { Avatar } from '../parts/avatar.tsx'
import { Dialog } from '../parts/dialog.tsx'
import { attempt } from '../state/problem.ts'
import { joining, linkTo } from '../state/route.ts'
import { useBoardSession } from '../state/session.ts'

export function Sharing({ board }: { board: Board }) {
  const { user: self } = useBoardSession()
  const { members, invitations } = useMembers(board)
  const [isOpen, setOpen] = useState(false)
  const [link, setLink] = useState<string>()
  const isOwner = board.can('manage')
  const invite = async (): Promise<void> =>
    setLink(`${location.origin}/${linkTo(joining, (await board.invite('member')).code)}`)
  const withdraw = async (): Promise<void> => {
    await Promise.all(invitations.map(({ id }) => board.withdraw(id)))
    setLink(undefined)
  }
  return (
    <>
      <button className='main' onClick={() => setOpen(true)}>
        {isOwner ? 'Share' : 'Members'}
      </button>
      {isOpen && (
        <Dialog label='Members' onClose={() => setOpen(false)}>
          <h2>Members of “{board.name}”</h2>
          <ul className='members'>
            {members.map(({ user, role, isLastAdmin }) => (
              <li key={user}>
                <Avatar user={user} />
                <span>{accountOf(user)?.name}</span>
                {role === 'owner' && <span className='soft'>Owner</span>}
                {!isLastAdmin && (isOwner || user === self) && (
                  <button onClick={() => attempt(board.remove(user))}>
                    {user === self ? 'Leave' : 'Remove'}
                  </button>
                )}
              </li>
            ))}
          </ul>
          {isOwner && (
            <p className='invitation'>
              <button onClick={() => attempt(invite())}>Make a link</button>
              {invitations.length > 0 && (
                <button onClick={() => attempt(withdraw())}>Withdraw all links</button>
              )}
              {link && (
                <input
                  aria-label='Invitation link'
                  readOnly
                  value={link}
                  onFocus={({ target }) => target.select()}
                />
              )}
            </p>
          )}
        </Dialog>
      )}
    </>
  )
}
