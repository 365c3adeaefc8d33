/**
 * A cookie that marks a pending sign-out. Ada signs out offline, so her login's cookie stays valid
 * until a page can call `logOut`. The server would render her rows for whoever opens the app next.
 * This cookie tells it not to.
 */
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { utf8 } from '../../store/support/text.ts'
import { appsOf } from './app-namespaces.ts'

/** The longest that browsers keep any cookie. */
const lifetimeSeconds = 400 * 86_400

/**
 * The cookie's name. The `authority`, an app's public key, tells apart two apps of one origin whose
 * clusters have the same name.
 */
const nameOf = (cluster: string, authority?: string): string =>
  `dynamesh-signing-out-${toHex(utf8(cluster))}${authority === undefined ? '' : `-${toHex(utf8(authority))}`}`

/**
 * Sets the cookie of the app at `url`, or removes it if `user` is `undefined`.
 *
 * One origin may have several apps with the same cluster name, such as `/shop/` and `/club/`, and
 * they share their cookies. If this browser knows only one such app, the cookie has the *plain*
 * name, without an authority. Otherwise each app puts its authority into the name, so that a
 * sign-out of the shop does not affect the club.
 */
export function markSigningOut(url: string, cluster: string, user: string | undefined): void {
  const apps = appsOf(cluster)
  if (apps.every(app => app.url === url)) return setCookie(nameOf(cluster), user)
  const own = apps.find(app => app.url === url)
  // An empty `suffix` marks the app that this browser met first. That app may have set the plain
  // cookie while it was the only one, so the plain cookie is removed here.
  if (own?.suffix === '') setCookie(nameOf(cluster), undefined)
  if (own !== undefined) setCookie(nameOf(cluster, own.authority), user)
}

function setCookie(name: string, user: string | undefined): void {
  const seconds = user === undefined ? 0 : lifetimeSeconds
  try {
    document.cookie = `${name}=${toHex(utf8(user ?? ''))}; path=/; max-age=${seconds}`
  } catch {
    // A page that may set no cookie, as in a sandbox, has no login by a cookie either.
  }
}

export function isSigningOut(
  { headers }: Request,
  { cluster, authority }: { readonly cluster: string; readonly authority: string },
  user: string
): boolean {
  const cookies = headers.get('cookie')?.split(/[;,]\s*/) ?? []
  return [nameOf(cluster), nameOf(cluster, authority)].some(name =>
    cookies.includes(`${name}=${toHex(utf8(user))}`)
  )
}
