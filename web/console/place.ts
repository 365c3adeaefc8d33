/**
 * What the console shows. It is in the state of the tab's history, so Back and a reload work, and no
 * address has the name of a user's data.
 */
import { useEffect, useState } from 'preact/hooks'

export type Place =
  | { readonly view: 'list'; readonly list: string }
  | { readonly view: 'find'; readonly id: string }
  | { readonly view: 'team'; readonly team: string }
  | { readonly view: 'keys' | 'teams' | 'actions' }

const stored = (): Place | undefined => (history.state as Place | null) ?? undefined

export function usePlace(): readonly [Place | undefined, (place: Place) => void] {
  const [place, setPlace] = useState(stored)
  useEffect(() => {
    const follow = (): void => setPlace(stored())
    window.addEventListener('popstate', follow)
    return () => window.removeEventListener('popstate', follow)
  }, [])
  const go = (next: Place): void => {
    history.pushState(next, '')
    setPlace(next)
  }
  return [place, go]
}
