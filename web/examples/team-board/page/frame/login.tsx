/**
 * The choice of a sample account.
 *
 * @jsxImportSource react
 */
import { accounts } from '../../accounts.ts'
import { Avatar } from '../parts/avatar.tsx'
import { Problem } from '../parts/problem.tsx'
import { attempt, setProblem } from '../state/problem.ts'
import { ask } from '../state/session.ts'

export function Login({ hasEnded, onLogin }: { hasEnded: boolean; onLogin: () => Promise<void> }) {
  const logIn = async (user: string): Promise<void> => {
    // A sign-out may still be under way, and its `logOut` would end the new login.
    await onLogin()
    await ask('PUT', `login/${user}`)
    setProblem(undefined)
    await onLogin()
  }
  return (
    <main className='login'>
      <h1 className='brand'>Team board</h1>
      <p>
        {hasEnded
          ? 'Your login has ended. Your edits are kept on this device until you log in again.'
          : 'Log in with a sample account.'}
      </p>
      <Problem />
      {accounts.map(({ id, name }) => (
        <button key={id} aria-label={`Log in as ${name}`} onClick={() => attempt(logIn(id))}>
          <Avatar user={id} /> {name}
        </button>
      ))}
      <p className='soft'>To be two people at once, open a private window too.</p>
    </main>
  )
}
