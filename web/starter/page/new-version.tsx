/** Starts the service worker, and offers a new version of the app as soon as it has one. */
import { useEffect, useState } from 'react'

const hourMs = 3_600_000

export function NewVersion() {
  const [registration, setRegistration] = useState<ServiceWorkerRegistration>()
  useEffect(() => {
    // In development, a service worker would hide your edits of the code.
    if (!import.meta.env.PROD || !('serviceWorker' in navigator)) return undefined
    const over = new AbortController()
    // Without a service worker the app works too, but needs the network to open.
    watchVersions(setRegistration, over.signal).catch(() => {})
    return () => over.abort()
  }, [])
  if (registration === undefined) return null
  return (
    <p role='status'>
      <span>A new version is there.</span>{' '}
      <button onClick={() => take(registration)}>Update</button>
    </p>
  )
}

async function watchVersions(
  offer: (registration: ServiceWorkerRegistration) => void,
  signal: AbortSignal
) {
  const { serviceWorker } = navigator
  const registration = await serviceWorker.register('/service-worker.js')
  // On a first visit no version is active, and the one that installs is the one on the screen.
  const look = () => registration.waiting && registration.active && offer(registration)
  const follow = () => registration.installing?.addEventListener('statechange', look, { signal })
  registration.addEventListener('updatefound', follow, { signal })
  follow()
  look()
  // A browser looks for a new version only when a page loads, and a tab may stay open for weeks.
  const ask = () => void registration.update().catch(() => {})
  const timer = setInterval(ask, hourMs)
  signal.addEventListener('abort', () => clearInterval(timer))
  document.addEventListener('visibilitychange', ask, { signal })
  // Once another tab has taken the new version, the files of this one are gone.
  const reloadAtMissingFile = () => addEventListener('vite:preloadError', () => location.reload())
  serviceWorker.addEventListener('controllerchange', reloadAtMissingFile, { signal })
}

/** Unsent work is on the disk, and while an edit is not there yet, the session holds a reload up. */
function take({ waiting }: ServiceWorkerRegistration) {
  // Another tab may have taken the new version already.
  if (waiting === null) return location.reload()
  waiting.addEventListener('statechange', () => waiting.state === 'activated' && location.reload())
  waiting.postMessage('take over')
}
