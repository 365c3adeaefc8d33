/** Shows the app of the user who is logged in, or else leads to the login. */
import { useSession } from 'dynamesh/session/react'
import { useEffect, useState } from 'react'
import type { FirstRows } from '../model.ts'
import type { AppActions } from '../server/rules.ts'
import { App } from './app.tsx'
import { NewVersion } from './new-version.tsx'

async function logOut() {
  const headers = { 'content-type': 'application/json' }
  const response = await fetch('/api/auth/sign-out', { method: 'POST', headers, body: '{}' })
  if (!response.ok) throw new Error(`The sign-out was answered with ${response.status}.`)
}

export function Page({ rows }: { rows?: FirstRows }) {
  const { session, login, error } = useSession<AppActions>({ logOut })
  // When a login ends, unsent work stays in this browser for that user's next login.
  useEffect(() => {
    if (login === 'ended' || login === 'signed out') location.assign('/login')
  }, [login])
  const user = login === undefined ? rows?.user : session?.user
  // A service worker from before the login would serve the empty page in place of the rendered one.
  const [isPastLogin, setPastLogin] = useState(false)
  if (!isPastLogin && (session || error)) setPastLogin(true)
  return (
    <>
      {isPastLogin && <NewVersion />}
      {login === 'signing out' ? (
        <p className='card empty'>Signed out. The login ends when the server answers.</p>
      ) : (
        error && <p role='alert'>{error.message}</p>
      )}
      {user && <App key={user} session={session} rows={rows} />}
    </>
  )
}
