/**
 * Who has the board. Its owner changes that by an action, which is shown while it waits.
 *
 * @jsxImportSource react
 */
import { useActions } from 'dynamesh/react'
import { useState } from 'react'
import { accounts } from '../../accounts.ts'
import { membersOf, type Board } from '../../model.ts'
import { Avatar } from '../parts/avatar.tsx'
import { Dialog } from '../parts/dialog.tsx'
import { useBoardSession } from '../state/session.ts'
import { attempt } from '../state/problem.ts'

export function Sharing({ id, board }: { id: string; board: Board }) {
  const { user, actions } = useBoardSession()
  const { name, owner } = board
  const [isOpen, setOpen] = useState(false)
  const members = new Set(membersOf(board))
  for (const { name, input } of useActions(actions).waiting)
    if (name === 'share' && input.board === id)
      members[input.isMember ? 'add' : 'delete'](input.member)
  const toggle = (member: string) =>
    attempt(actions.send('share', { board: id, member, isMember: !members.has(member) }))
  return (
    <>
      <button className='main' onClick={() => setOpen(true)}>
        {user === owner ? 'Share' : 'Members'}
      </button>
      {isOpen && (
        <Dialog label='Members' onClose={() => setOpen(false)}>
          <h2>Members of “{name}”</h2>
          <ul className='members'>
            {accounts
              .filter(account => user === owner || members.has(account.id))
              .map(account => (
                <li key={account.id}>
                  <Avatar user={account.id} />
                  <span>{account.name}</span>
                  {account.id === owner && <span className='soft'>Owner</span>}
                  {account.id !== owner && user === owner && (
                    <button onClick={() => toggle(account.id)}>
                      {members.has(account.id) ? 'Unshare' : 'Share'}
                    </button>
                  )}
                </li>
              ))}
          </ul>
        </Dialog>
      )}
    </>
  )
}
