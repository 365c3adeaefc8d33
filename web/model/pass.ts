/** The pass in the link of `dynamesh browse`, which each question to that command must have. */
import { useEffect, useMemo } from 'preact/hooks'

const passKey = 'dynamesh:pass'

/** Moves the pass from the address into this tab's session, so that a shared screen lacks it. */
export function usePass(): void {
  useMemo(() => {
    const pass = new URLSearchParams(location.hash.slice(1)).get('pass')
    if (pass === null) return
    sessionStorage.setItem(passKey, pass)
    history.replaceState(history.state, '', location.pathname + location.search)
  }, [])
  useEffect(() => {
    // A browser does not load the page again for a link that is pasted into its tab.
    const reload = (): void => void (location.hash.startsWith('#pass=') && location.reload())
    window.addEventListener('hashchange', reload)
    return () => window.removeEventListener('hashchange', reload)
  }, [])
}

export const passHeaders = (): Record<string, string> => ({
  authorization: `Bearer ${sessionStorage.getItem(passKey) ?? ''}`
})
