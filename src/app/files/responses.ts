/** Reads HTTP responses defensively, because one may be a proxy's page of any length. */

/** The media type without its parameters, as RFC 9110 compares it. */
export function mediaTypeOf({ headers }: Pick<Response, 'headers'>): string {
  const [type = ''] = (headers.get('content-type') ?? '').split(';')
  return type.trim().toLowerCase()
}

/** The start of the body. The rest is not read, so a text that was cut does not parse. */
export async function shortText({ body }: Response, bytesMax = 16_384): Promise<string> {
  if (body === null) return ''
  const reader = body.getReader()
  const decoder = new TextDecoder()
  let text = ''
  for (let bytes = 0; bytes <= bytesMax;) {
    const { value } = await reader.read()
    if (value === undefined) return text
    bytes += value.length
    text += decoder.decode(value, { stream: true })
  }
  await reader.cancel()
  return text
}

/**
 * True for the answer at the end of a redirect that has led away from `url`, as an authentication
 * middleware leads to its login page. A redirect that only changes the host, a prefix or the last
 * slash stays with `url`. Nor is it a login that has ended if the page there says that the site is
 * down.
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

/** The code in an error of S3, such as `NoSuchKey`. */
export function s3CodeOf(text: string): string | undefined {
  return /<Code>([\w.]{1,64})<\/Code>/.exec(text)?.[1]
}
