/**
 * Lets a plain HTML form, on a page without JavaScript, call Better Auth. `submitForm` checks the
 * form's origin, and then passes the form to the HTTP handler of Better Auth, so that the handler's
 * rate limits apply.
 */
/// <reference types="node" preserve="true" />
import type { IncomingHttpHeaders } from 'node:http'
import { fromNodeHeaders } from 'better-auth/node'
import { StoreError } from '../../dynamo/core/errors.ts'

/** What `submitForm` needs of the result of `betterAuth`. */
export interface FormAuth {
  /** Answers the requests below `/api/auth`. */
  readonly handler: (request: Request) => Promise<Response>
  /** Its `baseURL` is the whole URL of `/api/auth`, which follows from the option `baseURL`. */
  readonly $context: Promise<{ readonly baseURL: string }>
}

/** What Better Auth has answered to a form. */
export interface FormAnswer {
  /** The HTTP status. */
  readonly status: number
  /** A sentence for the user, if the form was refused. */
  readonly problem: string | undefined
  /** Better Auth's code for that refusal, such as `EMAIL_NOT_VERIFIED`. */
  readonly code: string | undefined
  /** The `Set-Cookie` headers to pass on. */
  readonly cookies: string[]
}

/**
 * Sends the fields of a posted form to a route of Better Auth, such as `/sign-in/email`. `headers`
 * are those of the browser's request. Unlike `auth.api`, it limits the rate, and refuses the form
 * of another site, which could log a visitor in to a stranger's account. Better Auth's option
 * `baseURL` must be set.
 *
 * @example const logIn = (auth: Parameters<typeof submitForm>[0], { headers }: Request) => submitForm(auth, '/sign-in/email', headers, { email: 'ada@shop.example', password: 'green tea' })
 */
export async function submitForm(
  auth: FormAuth,
  route: string,
  headers: Headers | IncomingHttpHeaders,
  fields: Readonly<Record<string, unknown>>
): Promise<FormAnswer> {
  const { baseURL } = await auth.$context
  const origin = URL.parse(baseURL)?.origin
  if (origin === undefined)
    throw new StoreError('ERR_OPTIONS', "submitForm needs Better Auth's option baseURL, as a text.")
  const sent = headers instanceof Headers ? new Headers(headers) : fromNodeHeaders(headers)
  // Under `Referrer-Policy: no-referrer`, a browser sends `Origin: null` even for the app's own
  // form. `Sec-Fetch-Site` then tells that the form is the app's.
  const isHidden = sent.get('origin') === 'null' && sent.get('sec-fetch-site') === 'same-origin'
  if (sent.get('origin') !== origin && !isHidden)
    return {
      status: 403,
      problem: `Open this app at ${origin}.`,
      code: 'INVALID_ORIGIN',
      cookies: []
    }
  sent.set('origin', origin)
  sent.set('content-type', 'application/json')
  sent.delete('content-length')
  const body = JSON.stringify(fields)
  const answer = await auth.handler(
    new Request(baseURL + route, { method: 'POST', headers: sent, body })
  )
  const { message = 'That has failed. Try again.', code } = Object(
    await answer.json().catch(() => undefined)
  ) as { readonly message?: string; readonly code?: string }
  const cookies = answer.headers.getSetCookie()
  return { status: answer.status, problem: answer.ok ? undefined : message, code, cookies }
}
