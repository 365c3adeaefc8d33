/** Who is in the team. Each change waits for the server, also through a reload. */
import { useMembers } from 'dynamesh/teams/react'
import { useState } from 'react'
import { rules, type AppTeam, type Role } from '../model.ts'
import { linkOf } from './invitation.tsx'
import type { NameOf } from './names.ts'

interface Props {
  user: string | undefined
  team: AppTeam
  nameOf: NameOf
}

export function Members({ user: me, team, nameOf }: Props) {
  const { members, isKnown } = useMembers(team)
  const isAdmin = team.can('manage')
  const remove = (user: string) =>
    user === me
      ? confirm(`Leave ${team.name}?`) && team.leave()
      : confirm(`Remove ${nameOf(user)}?`) && team.remove(user)
  return (
    <details className='members'>
      <summary>Members{isKnown && ` (${members.length})`}</summary>
      {members.map(({ user, role, isLastAdmin }) => (
        <p key={user}>
          <b>{nameOf(user)}</b>
          {isAdmin && !isLastAdmin ? (
            <select
              aria-label={`Role of ${nameOf(user)}`}
              value={role}
              onChange={event => team.setRole(user, event.target.value as Role)}
            >
              {Object.keys(rules.roles).map(each => (
                <option key={each}>{each}</option>
              ))}
            </select>
          ) : (
            <small>{role}</small>
          )}
          {(isAdmin || user === me) && !isLastAdmin && (
            <button onClick={() => remove(user)}>{user === me ? 'Leave' : 'Remove'}</button>
          )}
        </p>
      ))}
      {isAdmin && isKnown && <Manage team={team} />}
    </details>
  )
}

function Manage({ team }: { team: AppTeam }) {
  const { invitations } = useMembers(team)
  // No server has the code of an invitation, so only this page can show its link, and only now.
  const [made, setMade] = useState<{ id: string; code: string }>()
  function rename() {
    const name = prompt('The name of the team', team.name)
    if (name) void team.rename(name)
  }
  const erase = () => confirm(`Delete ${team.name} with all its tasks, for good?`) && team.delete()
  return (
    <>
      {invitations.map(({ id, expiresAt }) => (
        <p key={id}>
          <span>Invitation until {new Date(expiresAt).toLocaleDateString()}</span>
          <button onClick={() => team.withdraw(id)}>Withdraw</button>
          {made?.id === id && (
            <input
              aria-label='Link to send'
              value={linkOf(made.code)}
              readOnly
              onFocus={event => event.target.select()}
            />
          )}
        </p>
      ))}
      <p>
        <button onClick={() => team.invite('member').then(setMade)}>Invite</button>
        <button onClick={rename}>Rename</button>
        <button onClick={erase}>Delete team</button>
      </p>
    </>
  )
}
