/** Starts the page. */
import { takeRendered } from 'dynamesh/rendered'
import { createRoot, hydrateRoot } from 'react-dom/client'
import type { FirstRows } from '../model.ts'
import { Page } from './page.tsx'

const root = document.querySelector('#app') as HTMLElement
// There are none in development, or when the page comes from the service worker.
const rows = takeRendered() as FirstRows | undefined
if (rows) hydrateRoot(root, <Page rows={rows} />)
else createRoot(root).render(<Page />)
