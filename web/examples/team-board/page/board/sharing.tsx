/**
 * Who has the board. Its owner changes that at the app server, which then changes the tickets.
 *
 * @jsxImportSource react
 */
import { useState } from 'react'
import { accounts } from '../../accounts.ts'
import type { Board } from '../../model.ts'
import { Avatar } from '../parts/avatar.tsx'
import { Dialog } from '../parts/dialog.tsx'
import { useDevice } from '../state/device.ts'
import { attempt } from '../state/problem.ts'
import { ask } from '../state/session.ts'

export function Sharing({ id, board: { name, owner, members } }: { id: string; board: Board }) {
  const { user } = useDevice()
  const [isOpen, setOpen] = useState(false)
  const toggle = (member: string) =>
    attempt(
      ask(user, members.includes(member) ? 'DELETE' : 'PUT', `boards/${id}/members/${member}`)
    )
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
              .filter(account => user === owner || members.includes(account.id))
              .map(account => (
                <li key={account.id}>
                  <Avatar user={account.id} />
                  <span>{account.name}</span>
                  {account.id === owner && <span className='soft'>Owner</span>}
                  {account.id !== owner && user === owner && (
                    <button onClick={() => toggle(account.id)}>
                      {members.includes(account.id) ? 'Unshare' : 'Share'}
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
