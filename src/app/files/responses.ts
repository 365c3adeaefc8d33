/**
 * Recognises two kinds of HTTP response that are not the answer which a page has asked for: a login
 * page, and an outage. `handler-remote.ts` and `../session/unauthenticated.ts` must tell them
 * apart, because only the first means that the user's login has ended.
 */

/**
 * True if the request for `url` was redirected to another page, as an authentication middleware
 * redirects to its login page. For a request to `/files`:
 *
 * - `/login` is another page.
 * - `/files/`, `/en/files` and `/files` on another host are the same page.
 * - `/maintenance`, or any answer that reports an outage, does not count, because it says nothing
 *   about the login.
 */
export function isRedirectedAway(response: Response, url: string): boolean {
  return response.redirected && !isOutage(response) && isOtherPage(response, response.url, url)
}

export function isOutage({ status, headers }: Response): boolean {
  return status >= 500 || status === 429 || headers.has('retry-after')
}

/** True if `target` has answered in place of `url`, and is no page about maintenance. */
export function isOtherPage(response: Response, target: string, url: string): boolean {
  const pathOf = (of: string): string =>
    new URL(of, globalThis.location?.href ?? response.url).pathname.replace(/\/$/, '')
  const asked = pathOf(url)
  const reached = pathOf(target)
  const isSame = asked === '' ? reached === '' : reached.endsWith(asked)
  return !isSame && !/maintenance/i.test(reached)
}
