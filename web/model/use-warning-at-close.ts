/** Has the browser ask before it closes a tab that has something unsent. */
import { useEffect } from 'preact/hooks'

export function useWarningAtClose(hasUnsent: boolean): void {
  useEffect(() => {
    const warn = (event: Event): void => event.preventDefault()
    if (hasUnsent) window.addEventListener('beforeunload', warn)
    return () => window.removeEventListener('beforeunload', warn)
  }, [hasUnsent])
}
