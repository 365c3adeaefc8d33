/** Starts the page. */
import { createRoot } from 'react-dom/client'
import { NewVersion } from './new-version.tsx'
import { Page } from './page.tsx'

createRoot(document.querySelector('#app') as HTMLElement).render(
  <>
    <NewVersion />
    <Page />
  </>
)
