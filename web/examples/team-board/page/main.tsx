/**
 * The team board: the login, or the app of the user who is logged in.
 *
 * @jsxImportSource react
 */
import { useSession } from 'dynamesh/session/react'
import { StrictMode } from 'react'
import { createRoot } from 'react-dom/client'
import type { BoardActions } from '../server/rules.ts'
import { App } from './frame/app.tsx'
import { Crash, Stopped } from './frame/crash.tsx'
import { Login } from './frame/login.tsx'
import { sessionOptions } from './state/session.ts'

function Page() {
  const { session, login, error, refresh } = useSession<BoardActions>(sessionOptions())
  if (session !== undefined) return <App key={session.user} session={session} />
  if (login !== undefined) return <Login hasEnded={login === 'ended'} onLogin={refresh} />
  return error ? <Stopped message={error.message} /> : <p className='note'>Starting…</p>
}

createRoot(document.querySelector('#page') as HTMLElement).render(
  <StrictMode>
    <Crash>
      <Page />
    </Crash>
  </StrictMode>
)

// Without a service worker the board works as well, but needs the network to open.
navigator.serviceWorker?.register('/service-worker.js').catch(() => undefined)
