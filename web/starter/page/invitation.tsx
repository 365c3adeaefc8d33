/** The guest's side of an invitation. Its code is a secret: after a `#`, it gets into no log. */
import { guestPass } from 'dynamesh/teams'
import { useEffect, useState } from 'react'

export const linkOf = (code: string) => `${location.origin}/#invitation=${code}`

/** Moves a code out of the address bar, and keeps it for a day: a sign-up's mail opens a new tab. */
export function keepInvitation() {
  const [, code] = location.hash.split('#invitation=')
  if (!/(^| )guest=/.test(document.cookie)) localStorage.removeItem('invitation')
  if (!code) return
  localStorage.setItem('invitation', code)
  // With INVITE_ONLY, the sign-up asks for this.
  document.cookie = `guest=${guestPass(code)}; max-age=86400; samesite=lax`
  history.replaceState(null, '', location.pathname + location.search)
}

/** The guest confirms, or else any link could put her into a stranger's team. */
export function Invitation({ join }: { join: (code: string) => Promise<void> }) {
  const [code, setCode] = useState<string | null>(null)
  const [isJoining, setJoining] = useState(false)
  useEffect(() => {
    const read = () => setCode(localStorage.getItem('invitation'))
    read()
    // `main.tsx` listens first, so the code of a pasted link is kept by then.
    addEventListener('hashchange', read)
    return () => removeEventListener('hashchange', read)
  }, [])
  if (!code) return null

  function forget() {
    localStorage.removeItem('invitation')
    setCode(null)
  }
  const accept = async () => {
    setJoining(true)
    await join(code).finally(() => setJoining(false))
    forget()
  }
  return (
    <p role='status'>
      You are invited to a team. Its members will see your name.
      <button disabled={isJoining} onClick={accept}>
        Join
      </button>
      <button disabled={isJoining} onClick={forget}>
        Decline
      </button>
    </p>
  )
}
