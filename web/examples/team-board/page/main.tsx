/**
 * The team board: the login, or the app of the user who is logged in.
 *
 * @jsxImportSource react
 */
import { StrictMode } from 'react'
import { createRoot } from 'react-dom/client'
import { App } from './frame/app.tsx'
import { Crash } from './frame/crash.tsx'
import { Login } from './frame/login.tsx'
import { useSession } from './state/session.ts'

function Page() {
  const session = useSession()
  return session === undefined || session.hasEnded ? (
    <Login hasEnded={session !== undefined} />
  ) : (
    <App key={session.user} session={session} />
  )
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
