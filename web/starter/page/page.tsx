/** Shows the app of the user who is logged in, or else leads to the login. */
import { useSession } from 'dynamesh/session/react'
import { useEffect, useState } from 'react'
import type { FirstRows } from '../model.ts'
import type { AppActions } from '../server/rules.ts'
import { Account, post } from './account.tsx'
import { App } from './app.tsx'
import { NewVersion } from './new-version.tsx'

const logOut = () => post('sign-out')

export function Page({ rows }: { rows?: FirstRows }) {
  const { session, login, error } = useSession<AppActions>({ logOut })
  const [isDeleting, setDeleting] = useState(false)
  // When a login ends, unsent work stays in this browser for that user's next login.
  useEffect(() => {
    if (!isDeleting && (login === 'ended' || login === 'signed out')) location.assign('/login')
  }, [login, isDeleting])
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
      {session && <Account session={session} setDeleting={setDeleting} />}
    </>
  )
}
