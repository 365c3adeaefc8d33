/**
 * CSRF protection and CORS, which keep the pages of other sites out. A browser adds the visitor's
 * cookies to their requests too, so a login alone would let them in.
 *
 * Browsers say where a request comes from, by `Sec-Fetch-Site`, or else by `Origin`. A request with
 * neither is from no browser, or is a plain GET whose answer the other site cannot read. So such a
 * request is let through. This relies on browsers sending `Origin` with a form's POST, which very
 * old ones do not do.
 */
import { StoreError } from '../../dynamo/core/errors.ts'

/**
 * The headers that let a page of one of the `origins` read the answer; none for any other request.
 */
export function corsHeaders(
  { headers }: Request,
  origins: readonly string[]
): Readonly<Record<string, string>> {
  const origin = headers.get('origin')
  if (origin === null || !origins.includes(origin)) return {}
  return {
    'access-control-allow-origin': origin,
    'access-control-allow-credentials': 'true',
    'access-control-expose-headers': 'dynamesh-context, dynamesh-from, retry-after'
  }
}

/**
 * Throws `ERR_FORBIDDEN` for a request from a page of another origin. A subdomain is another origin
 * too.
 */
export function mustBeOwnSite({ headers, url }: Request, origins: readonly string[]): void {
  const origin = headers.get('origin')
  const site = headers.get('sec-fetch-site')
  if (origin !== null && origins.includes(origin)) return
  // `none` means that the user has made the request herself, such as by typing the URL.
  if (site === 'same-origin' || site === 'none') return
  // An older browser sends only `Origin`. Just its host is compared, because behind a proxy that
  // ends TLS the scheme of the URL is not that of the page.
  if (site === null) {
    if (origin === null) return
    const host = headers.get('host') ?? new URL(url).host
    if (origin.replace(/^https?:\/\//, '') === host) return
  }
  throw new StoreError(
    'ERR_FORBIDDEN',
    'The request comes from a page of another site. ' +
      'To allow that site, name it in the option origins.'
  )
}
