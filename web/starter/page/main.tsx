/** Starts the page. */
import { createRoot } from 'react-dom/client'
import { Page } from './page.tsx'

createRoot(document.querySelector('#app') as HTMLElement).render(<Page />)

// In development, a service worker would hide your edits of the code.
if (import.meta.env.PROD) void navigator.serviceWorker.register('/service-worker.js')
