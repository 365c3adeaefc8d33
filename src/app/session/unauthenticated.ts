/**
 * Recognises the responses by which an authentication middleware before `sessionHandler` says that
 * nobody is logged in. Any other answer that is not the handler's counts as offline: a captive
 * portal such as a hotel's Wi-Fi page, a proxy's error, a page about maintenance, the 404 of a
 * deploy, or what a service worker makes up without a network.
 *
 * A mistake loses no work either way. But an ended login that is taken for offline shows Ada's data
 * to the next person at her computer, so if an answer could mean either, it counts as "not logged
 * in".
 */
import { isRedirectedAway, isOtherPage, isOutage } from '../files/responses.ts'
import { mediaTypeOf } from '../../store/support/responses.ts'

export interface Answer {
  readonly response: Response
  readonly text: string
  readonly fields: Readonly<Record<string, unknown>>
}

/** Laravel says 419 for a login that has expired, and IIS says 440. */
const unauthenticatedStatuses = [403, 419, 440]
/** As in `{"code":401}`, `{"user":null}`, `{"loggedIn":false}` and `{"error":"Not signed in"}`. */
const loggedOutJsonPatterns = [
  /"(code|status|statusCode)":\s*"?(401|403|419|440)\b/i,
  /^\s*null\s*$|"(user|session)":\s*null/,
  /authenticated":\s*false|un(authenticated|authori[sz]ed)|not[ _-]?auth|auth\w{0,20}[ _-]required/i,
  /(\b|_|is)(log|logged|sign|signed)[ _-]?(in|out)(?!g)|(session|token)[ _-](has )?expired/i
]
/** A password field, or a title such as "Sign in". */
const loginPagePatterns = [
  /<input\s[^<>]*\btype=["']?password/i,
  /<title[^<>]*>[^<]{0,200}\b(log|sign)[ -]?in\b/i
]

/**
 * Classifies an answer to `GET url` that names no user: true for "not logged in", and false for
 * "offline".
 */
export function isUnauthenticated({ response, text, fields }: Answer, url: string): boolean {
  const { code } = Object(fields['error']) as { code?: unknown }
  // The handler's own 403 is for a page of another site, and no new login fixes that.
  if (typeof code === 'string' && code.startsWith('ERR_')) return false
  if (unauthenticatedStatuses.includes(response.status) || isRedirectedAway(response, url))
    return true
  if (isOutage(response)) return false
  if (isRewritten(response, url)) return true
  if (mediaTypeOf(response).endsWith('json'))
    return loggedOutJsonPatterns.some(pattern => pattern.test(text))
  // A captive portal looks like a login page too, but cannot answer for the site over HTTPS.
  const isOfSite = response.ok && response.url.startsWith('https:')
  return isOfSite && loginPagePatterns.some(pattern => pattern.test(text))
}

/**
 * True if a Next.js middleware has answered with another page, such as its login, without a
 * redirect (a *rewrite*). A deploy that lacks the handler may also answer with a page, and only a
 * header tells the two apart. Next.js and Vercel each have such a header. The login service Clerk
 * rewrites to a 404 page, and has a header of its own.
 */
function isRewritten(response: Response, url: string): boolean {
  const { headers, ok } = response
  if (headers.get('x-clerk-auth-reason')?.includes('protect-rewrite') === true) return true
  const target = headers.get('x-middleware-rewrite') ?? headers.get('x-matched-path')
  if (!ok || mediaTypeOf(response) !== 'text/html' || target === null) return false
  return URL.canParse(target, response.url) && isOtherPage(response, target, url)
}

/**
 * Fetches a URL. Resolves to `undefined` for a redirect that the page may not follow, as to the
 * login of another origin. Such a redirect fails just as a broken network does, and only a request
 * that stops at the redirect tells which it was.
 */
export async function fetchUnlessRedirected(
  url: string,
  init: RequestInit
): Promise<Response | undefined> {
  const followed = await fetch(url, init).catch(() => undefined)
  if (followed !== undefined) return followed
  const first = await fetch(url, { ...init, redirect: 'manual' })
  if (first.type !== 'opaqueredirect') return first
  // The redirect may be harmless, and the first request may have failed only because the network
  // comes and goes. So both requests are made once more.
  const again = await fetch(url, init).catch(() => undefined)
  if (again !== undefined) return again
  const last = await fetch(url, { ...init, redirect: 'manual' })
  return last.type === 'opaqueredirect' ? undefined : last
}
