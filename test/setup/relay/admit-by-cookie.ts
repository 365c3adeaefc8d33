/** The tests' `admit` hook, for both hosts of the relay. */

const slowMs = 300

/** Admits only the actions that a request's cookie names. With `slow` in the cookie, it takes a while. */
export async function admitByCookie(request: {
  readonly action: string
  readonly headers: Readonly<Record<string, unknown>>
}): Promise<boolean> {
  const cookie = String(request.headers['cookie'])
  if (cookie.includes('slow')) await new Promise(resolve => setTimeout(resolve, slowMs))
  return cookie.includes(request.action)
}
