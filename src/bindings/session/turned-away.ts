/**
 * How a guard before `sessionHandler` says that nobody is logged in. Any other answer that is not
 * the handler's counts as offline: a hotel's page, a proxy's error, a page about maintenance.
 *
 * A mistake loses no work either way. But an ended login that is taken for offline shows Ada's data
 * to the next person at her computer, so an answer that could be both ends the login.
 */
import { isLedAway } from '../files/answers.ts'

export interface Answer {
  readonly response: Response
  readonly text: string
  readonly fields: Readonly<Record<string, unknown>>
}

/** Laravel says 419 for a login that has expired, and IIS says 440. */
const turnedAwayStatuses = [403, 419, 440]

/** For an answer to `GET url` that names no user. */
export function isTurnedAway({ response, text, fields }: Answer, url: string): boolean {
  const { code } = Object(fields['error']) as { code?: unknown }
  // The handler's own 403 is for a page of another site, and no new login mends that.
  if (typeof code === 'string' && code.startsWith('ERR_')) return false
  if (turnedAwayStatuses.includes(response.status) || isLedAway(response, url)) return true
  // A hotel's page asks for a password too, but no hotel can answer over HTTPS.
  const asksForPassword = /<input\s[^<>]*\btype=["']?password/i.test(text)
  return response.ok && response.url.startsWith('https:') && asksForPassword
}

/**
 * Gives `undefined` for a redirect that the page may not follow, as to the login of another origin.
 * That fails just as a broken link does, and only a request that stops at the redirect tells which.
 */
export async function fetchUnlessLedAway(
  url: string,
  init: RequestInit
): Promise<Response | undefined> {
  const followed = await fetch(url, init).catch(() => undefined)
  if (followed !== undefined) return followed
  const first = await fetch(url, { ...init, redirect: 'manual' })
  if (first.type !== 'opaqueredirect') return first
  // The redirect may be harmless, on a link that comes and goes. So both are tried once more.
  const again = await fetch(url, init).catch(() => undefined)
  if (again !== undefined) return again
  const last = await fetch(url, { ...init, redirect: 'manual' })
  return last.type === 'opaqueredirect' ? undefined : last
}
