/** Shows the app of the user who is logged in, or else leads to the login. */
import { useSession } from 'dynamesh/session/react'
import { useEffect } from 'react'
import { cluster } from '../model.ts'
import type { AppActions } from '../server/rules.ts'
import { App } from './app.tsx'

async function logOut() {
  const response = await fetch('/logout', { redirect: 'manual' })
  if (response.status >= 400) throw new Error(`/logout answered ${response.status}.`)
}

export function Page() {
  const { session, login, error } = useSession<AppActions>({ cluster, url: '/api/mesh', logOut })
  // When a login ends, unsent work stays in this browser for that user's next login.
  useEffect(() => {
    if (login === 'ended' || login === 'signed out') location.assign('/login')
  }, [login])
  if (session !== undefined) return <App key={session.user} session={session} />
  if (login === 'signing out') return <p>Signed out. The login ends when the server answers.</p>
  return error && <p role='alert'>{error.message}</p>
}
