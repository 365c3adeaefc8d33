/** A hash router, which works on any static host: `#/` is the home screen, and `#/lists/ID` a list. */
import { linkKindOf, usePageLink } from 'dynamesh/groups/react'
import { useEffect, useState } from 'react'

interface Route {
  readonly listId?: string | undefined
  /** A link of any kind, until it has been opened. */
  readonly link?: string
}

export const homePath = '#/'
export const listPath = (id: string) => `#/lists/${id}`

export function useRoute(): Route {
  const link = usePageLink()
  const [route, setRoute] = useState(() => currentRoute() ?? {})
  useEffect(() => {
    const follow = () => {
      const next = currentRoute() ?? route
      // An anchor's address names no list, so a reload and the Back button find it here.
      history.replaceState({ ...(history.state as object | null), listId: next.listId }, '')
      setRoute(next)
    }
    addEventListener('hashchange', follow)
    return () => removeEventListener('hashchange', follow)
  }, [route])
  return link ? { link } : { listId: route.listId }
}

/** `undefined` for a new anchor such as `#help`, which leaves the screen as it is. */
function currentRoute(): Route | undefined {
  const { href, hash } = location
  if (linkKindOf(href)) return {}
  if (hash !== '' && !hash.startsWith(homePath)) return (history.state as Route | null) ?? undefined
  return { listId: /^#\/lists\/(\w+)/.exec(hash)?.[1] }
}
