/**
 * The page's HTTP client for the routes of `sessionHandler` (`handler.ts`): who is logged in, and a
 * *ticket*, the signed access token of this device.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { cell, type Cell } from '../../store/support/live.ts'
import { shortText } from '../../store/support/responses.ts'
import { knownData, knownDataHeader, knownSinceHeader, sessionPath } from './mesh-paths.ts'
import { fetchUnlessRedirected, isUnauthenticated, type Answer } from './unauthenticated.ts'
import type { PageOptions } from './types.ts'
import { userHeader } from './user-header.ts'

/** Who is logged in. */
export interface Account {
  readonly user: string
  /** The public half of the cluster's key. */
  readonly authority: string
  /** The cluster's name. The answer has it only if the back end runs `startServer`. */
  readonly cluster?: string | undefined
  /**
   * The time at which that key was made. The answer has it only if the back end runs `startServer`,
   * and knows that time.
   */
  readonly keyMadeAtMs?: number | undefined
}

/** A ticket with a thousand long grants has some hundred kilobytes. */
const answerBytesMax = 2 ** 21

export class AppServer {
  /**
   * Has an error while the server refuses this browser. A server does that if it has lost the data
   * that the browser has synced with it before (see `headers`).
   */
  readonly lostData: Cell<StoreError | undefined> = cell<StoreError | undefined>(undefined)
  readonly #options: PageOptions
  readonly #known: () => Partial<Account>

  /** `known` returns what the browser remembers of the server. */
  constructor(options: PageOptions, known: () => Partial<Account>) {
    this.#options = options
    this.#known = known
  }

  /**
   * Asks who is logged in. Resolves to `undefined` if nobody is, according to the handler or to a
   * middleware before it.
   */
  async account(timeoutMs: number): Promise<Account | undefined> {
    const names = ['user', 'authority'] as const
    const fields = await this.#request('GET', '', undefined, AbortSignal.timeout(timeoutMs), names)
    return fields && { user: fields.user, authority: fields.authority, ...serverIn(fields) }
  }

  /** Fetches a ticket. Resolves to `undefined` if that user is not logged in. */
  async ticket(user: string, peerId: string, signal: AbortSignal): Promise<string | undefined> {
    return (await this.#request('POST', `/tickets/${peerId}`, user, signal, ['ticket']))?.ticket
  }

  /**
   * The headers of each request: the app's own, the user that the page expects, and the cluster and
   * public key of the server that the browser's data came from, with the time when that key was
   * made. A server that has lost its data folder starts with a new key. When a browser names
   * another key, that server can tell that it lacks the data which the browser has synced before.
   */
  async headers(user: string | undefined): Promise<Record<string, string>> {
    const own = user === undefined ? {} : { [userHeader]: encodeURIComponent(user) }
    const { cluster, authority, keyMadeAtMs } = this.#known()
    const known = cluster && authority ? { [knownDataHeader]: knownData(cluster, authority) } : {}
    const since = keyMadeAtMs === undefined ? {} : { [knownSinceHeader]: String(keyMadeAtMs) }
    return { ...(await this.#options.headers?.()), ...own, ...known, ...since }
  }

  /**
   * Resolves to the answer's JSON, which must have the text fields `names`, or to `undefined` if
   * nobody is logged in.
   */
  async #request<Name extends string>(
    method: string,
    route: string,
    user: string | undefined,
    signal: AbortSignal,
    names: readonly Name[]
  ): Promise<Record<Name, string> | undefined> {
    const url = (this.#options.url ?? sessionPath).replace(/\/$/, '') + route
    const answer = await this.#fetch(method, url, user, signal).catch((cause: unknown) => {
      throw new StoreError(
        'ERR_NETWORK',
        `The app server cannot be reached at ${url}.${mixedContentHint(url)}`,
        {
          cause
        }
      )
    })
    if (answer !== undefined) this.#updateLostData(answer)
    if (answer === undefined || answer.response.status === 401) return undefined
    const { status } = answer.response
    const { fields } = answer
    // The status 200 does not prove that the handler has answered. A hotel's captive portal answers
    // 200 too, and so does a single-page app without the handler. So the fields are checked.
    if (status === 200 && names.every(name => typeof fields[name] === 'string'))
      return fields as Record<Name, string>
    if (method === 'GET' && isUnauthenticated(answer, url)) return undefined
    const { message } = Object(fields['error']) as { message?: unknown }
    const why = typeof message === 'string' ? message : 'That is no answer of sessionHandler.'
    throw new StoreError('ERR_NETWORK', `${url} answered ${status}. ${why}`, {
      details: { status }
    })
  }

  #updateLostData({ response: { status }, fields }: Answer): void {
    const { code, message } = Object(fields['error']) as Record<string, unknown>
    if (status === 200 || status === 401) this.lostData.set(undefined)
    else if (code === 'ERR_STORE_CLUSTER' && this.lostData.snapshot() === undefined)
      this.lostData.set(new StoreError(code, String(message)))
  }

  async #fetch(
    method: string,
    url: string,
    user: string | undefined,
    signal: AbortSignal
  ): Promise<Answer | undefined> {
    // The app's `headers` heeds no signal, and may wait for a token while the device is offline.
    const own = await new Promise<Record<string, string>>((resolve, reject) => {
      signal.addEventListener('abort', () => reject(signal.reason as Error))
      this.headers(user).then(resolve, reject)
    })
    const headers = new Headers(own)
    // If JSON is asked for, many authentication middlewares answer 401, and do not redirect.
    if (!headers.has('accept')) headers.set('accept', 'application/json')
    const init = { method, headers, signal, credentials: 'include' } as const
    const response = await (method === 'GET' ? fetchUnlessRedirected(url, init) : fetch(url, init))
    if (response === undefined) return undefined
    const text = await shortText(response, answerBytesMax)
    return { response, text, fields: fieldsOf(text) }
  }
}

/**
 * A browser may block the request of an https page to an http server. That fails just like a
 * request to a server that is switched off, so the error names this possibility.
 */
function mixedContentHint(url: string): string {
  return url.startsWith('http:') && globalThis.location?.protocol === 'https:'
    ? " From https, that also needs the browser's permission to reach the local network."
    : ''
}

/** Picks the fields that an answer has only if the back end runs `startServer`. */
export const serverIn = ({
  cluster,
  keyMadeAtMs
}: Record<string, unknown>): Pick<Account, 'cluster' | 'keyMadeAtMs'> => ({
  ...(typeof cluster === 'string' && { cluster }),
  ...(typeof keyMadeAtMs === 'number' && { keyMadeAtMs })
})

export function fieldsOf(text: string): Record<string, unknown> {
  try {
    return Object(JSON.parse(text)) as Record<string, unknown>
  } catch {
    return {}
  }
}
