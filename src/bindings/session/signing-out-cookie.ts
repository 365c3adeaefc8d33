/**
 * Ada signs out offline, so her login's cookie stays valid until a page can call `logOut`. The
 * server would render her rows for whoever opens the app next. This cookie tells it not to.
 */
import { toHex } from '../../core/bytes/bytes.ts'
import { utf8 } from '../../support/text.ts'

/** The longest that browsers keep any cookie. */
const lifetimeSeconds = 400 * 86_400

const nameOf = (cluster: string): string => `dynamesh-signing-out-${toHex(utf8(cluster))}`

/** `undefined` says that nobody is signing out. */
export function noteSigningOut(cluster: string, user: string | undefined): void {
  const seconds = user === undefined ? 0 : lifetimeSeconds
  try {
    document.cookie = `${nameOf(cluster)}=${toHex(utf8(user ?? ''))}; path=/; max-age=${seconds}`
  } catch {
    // A page that may set no cookie, as in a sandbox, has no login by a cookie either.
  }
}

export function isSigningOut({ headers }: Request, cluster: string, user: string): boolean {
  const cookies = headers.get('cookie')?.split(/[;,]\s*/) ?? []
  return cookies.includes(`${nameOf(cluster)}=${toHex(utf8(user))}`)
}
