/** An invitation's code is a secret. After a `#`, it gets into no log and no referrer. */
import { useState, useSyncExternalStore } from 'react'

const mark = '#invitation='

export const linkOf = (code: string) => `${location.origin}/${mark}${code}`

/** Moves a code out of the address bar, to where it outlasts a login or a sign-up in this tab. */
export function keepInvitation() {
  if (!location.hash.startsWith(mark)) return
  sessionStorage.setItem('invitation', location.hash.slice(mark.length))
  history.replaceState(null, '', location.pathname + location.search)
  dispatchEvent(new Event('invitation'))
}

function forget() {
  sessionStorage.removeItem('invitation')
  dispatchEvent(new Event('invitation'))
}

function subscribe(redraw: () => void) {
  addEventListener('invitation', redraw)
  return () => removeEventListener('invitation', redraw)
}

/** The guest confirms, or else any link could put her into a stranger's team. */
export function Invitation({ join }: { join: ((code: string) => Promise<void>) | undefined }) {
  const code = useSyncExternalStore(subscribe, () => sessionStorage.getItem('invitation'))
  const [isJoining, setJoining] = useState(false)
  if (!code) return null
  const accept = () => {
    setJoining(true)
    return join?.(code)
      .then(forget)
      .finally(() => setJoining(false))
  }
  return (
    <p role='status'>
      <span>You are invited to a team. Its members will see your name.</span>
      {join && (
        <button disabled={isJoining} onClick={accept}>
          Join
        </button>
      )}
      <button disabled={isJoining} onClick={forget}>
        Decline
      </button>
    </p>
  )
}
