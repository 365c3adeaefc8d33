/**
 * Bearer-token authentication for the routes of `dynamesh browse`.
 *
 * Other users of this machine can reach a port on loopback too. So each request must have the
 * token, which is made for one run of the command. The page finds the token in the fragment of its
 * URL, which browsers do not send to a server. It passes the token in the `Authorization` header. A
 * cookie would not do, because a browser could attach that to requests which another site makes.
 */
import { createHash, randomBytes, timingSafeEqual } from 'node:crypto'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { isStoreError, type StoreError } from '../../dynamo/core/errors.ts'
import type { Refused } from './questions.ts'
import { commandWords } from '../shell/outcome/command-words.ts'
import type { PageRoutes } from '../dev/demo/page-server.ts'

/** The JSON for a request that has the token. `signal` aborts when the page has left. */
export type BrowseAnswer = (request: IncomingMessage, signal: AbortSignal) => Promise<object>

export function createToken(): string {
  return randomBytes(24).toString('base64url')
}

export function requireToken(token: string, answer: BrowseAnswer): PageRoutes {
  return async (request, response) => {
    if (!hasToken(request, token))
      return send(response, 401, {
        code: 'ERR_NOT_ADMITTED',
        message: 'Open the whole link that `dynamesh browse` has printed.'
      })
    const gone = new AbortController()
    response.once('close', () => gone.abort())
    try {
      send(response, 200, await answer(request, gone.signal))
    } catch (error) {
      if (isStoreError(error)) send(response, statusOf(error), refusalOf(error))
      else send(response, 500, { code: 'ERR_INTERNAL', message: 'The command could not answer.' })
    }
  }
}

function statusOf({ code }: StoreError): number {
  if (code === 'ERR_NOT_FOUND') return 404
  if (code === 'ERR_FORBIDDEN') return 403
  return 400
}

const refusalOf = ({ code, message, outcome }: StoreError): Refused => ({
  code,
  message: commandWords(message),
  mayBeWritten: outcome === 'indeterminate'
})

function hasToken({ headers }: IncomingMessage, token: string): boolean {
  const digestOf = (text: string): Buffer => createHash('sha256').update(text).digest()
  return timingSafeEqual(digestOf(headers.authorization ?? ''), digestOf(`Bearer ${token}`))
}

function send(response: ServerResponse, status: number, body: object): void {
  const text = JSON.stringify(body)
  response.writeHead(status, {
    'content-type': 'application/json; charset=utf-8',
    'cache-control': 'no-store'
  })
  response.end(text)
}
