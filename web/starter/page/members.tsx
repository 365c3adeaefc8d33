/** Who is in the team. Each change waits for the server, also through a reload. */
import { useMembers } from 'dynamesh/teams/react'
import { useState } from 'react'
import { rules, type AppTeam, type Role } from '../model.ts'
import { askFor, askIf } from './ask.tsx'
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
  async function remove(user: string) {
    if (user !== me) return (await askIf(`Remove ${nameOf(user)}?`, 'Remove')) && team.remove(user)
    return (await askIf(`Leave ${team.name}?`, 'Leave')) && team.leave()
  }
  return (
    <details className='members'>
      <summary>Members{isKnown && ` (${members.length})`}</summary>
      <div className='card'>
        {!isKnown && (
          <p>
            <span>The members are shown when the server answers.</span>
          </p>
        )}
        {members.map(({ user, role, isLastAdmin }) => (
          <p key={user}>
            <span>{nameOf(user)}</span>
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
      </div>
    </details>
  )
}

function Manage({ team }: { team: AppTeam }) {
  const { invitations } = useMembers(team)
  // No server has the code of an invitation, so only this page can show its link, and only now.
  const [made, setMade] = useState<{ id: string; code: string }>()
  async function rename() {
    const name = await askFor('The name of the team', 'Save', team.name)
    if (name) await team.rename(name)
  }
  const erase = async () =>
    (await askIf(`Delete ${team.name} with all its tasks, for good?`, 'Delete')) && team.delete()
  return (
    <>
      {invitations.map(({ id, expiresAt }) => (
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
      <p>
        <button onClick={() => team.invite('member').then(setMade)}>Invite</button>
        <button onClick={rename}>Rename</button>
        <button className='danger' onClick={erase}>
          Delete team
        </button>
      </p>
    </>
  )
}
