/** Starts the page. */
import { createRoot } from 'react-dom/client'
import { App } from './app.tsx'
import { openDevice } from './device.ts'

const root = createRoot(document.querySelector('#app') as HTMLElement)
openDevice().then(
  device => root.render(<App device={device} />),
  (error: unknown) => root.render(<p role='alert'>{String(error)}</p>)
)

// In development, a service worker would hide your edits of the code.
if (import.meta.env.PROD) void navigator.serviceWorker.register('/service-worker.js')
