/** Who is in the team. Each change waits for the server, also through a reload. */
import { useMembers, useSpace } from 'dynamesh/teams/react'
import { useState } from 'react'
import { model, type Role } from '../model.ts'
import { ask } from './controls.tsx'
import { linkOf } from './invitation.tsx'
import { useShownTeam } from './shown-team.ts'

const inMb = (bytes = Infinity) => (bytes / 1e6).toFixed(1)

export function Members() {
  const { session, team, nameOf } = useShownTeam()
  const { members, invitations, isKnown } = useMembers(team)
  const space = useSpace(team)
  // No server has the code of an invitation, so only this page can show its link, and only now.
  const [made, setMade] = useState<{ id: string; code: string }>()
  const isAdmin = team.can('manage')
  const me = session?.user

  async function remove(user: string) {
    if (user !== me) return (await ask(`Remove ${nameOf(user)}?`, 'Remove')) && team.remove(user)
    return (await ask(`Leave ${team.name}?`, 'Leave')) && team.leave()
  }
  async function erase() {
    if (await ask(`Delete ${team.name} with all its tasks, for good?`, 'Delete'))
      await team.delete()
  }

  return (
    <details className='members'>
      <summary>Members{isKnown && ` (${members.length})`}</summary>
      <div className='card'>
        {!isKnown && <p>The members are shown when the server answers.</p>}
        {members.map(({ user, role, isLastAdmin }) => (
          <p key={user}>
            <span>{nameOf(user)}</span>
            <select
              aria-label={`Role of ${nameOf(user)}`}
              disabled={!isAdmin || isLastAdmin}
              value={role}
              onChange={event => team.setRole(user, event.target.value as Role)}
            >
              {Object.keys(model.roles).map(each => (
                <option key={each}>{each}</option>
              ))}
            </select>
            {(isAdmin || user === me) && !isLastAdmin && (
              <button onClick={() => remove(user)}>{user === me ? 'Leave' : 'Remove'}</button>
            )}
          </p>
        ))}
        {isAdmin &&
          invitations.map(({ id, expiresAt }) => (
            <p key={id}>
              <span>Invitation until {new Date(expiresAt).toLocaleDateString()}</span>
              <button onClick={() => team.withdraw(id)}>Withdraw</button>
              {made?.id === id && (
                <label>
                  <small>Link to send</small>
                  <input
                    value={linkOf(made.code)}
                    readOnly
                    autoFocus
                    onFocus={event => event.target.select()}
                  />
                </label>
              )}
            </p>
          ))}
        {space.isKnown && (
          <p>
            {inMb(space.bytes)} of {inMb(space.bytesMax)} MB are used.
          </p>
        )}
        {isAdmin && isKnown && (
          <p>
            <button onClick={() => team.invite('member').then(setMade)}>Invite</button>
            <button onClick={erase}>Delete team</button>
          </p>
        )}
      </div>
    </details>
  )
}
