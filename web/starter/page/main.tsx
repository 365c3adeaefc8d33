/** Starts the page. */
import { takeRendered } from 'dynamesh/rendered'
import { createRoot, hydrateRoot } from 'react-dom/client'
import type { FirstRows } from '../model.ts'
import { keepFocus } from './controls.tsx'
import { keepInvitation } from './invitation.tsx'
import { Page } from './page.tsx'

keepInvitation()
// A link that is pasted into this tab loads no new page.
addEventListener('hashchange', keepInvitation)

const root = document.querySelector('#app') as HTMLElement
keepFocus(root)
// There are none in development, or when the page comes from the service worker.
const rows = takeRendered() as FirstRows | undefined
if (rows) hydrateRoot(root, <Page rows={rows} />)
else createRoot(root).render(<Page />)

// A login lasts a week from its last use, if the page asks for it. Offline, the next hour will do.
const extendLogin = () => void fetch('/api/auth/get-session').catch(() => {})
extendLogin()
setInterval(extendLogin, 3_600_000)
