/** The page's requests to `sessionHandler`. */
import { StoreError } from '../../core/errors.ts'
import { shortText } from '../files/answers.ts'
import type { SessionOptions } from './types.ts'
import { userHeader } from './user-header.ts'

/** Who is logged in. */
export interface Account {
  readonly user: string
  /** The public half of the cluster's key. */
  readonly authority: string
}

/** A ticket with a thousand long grants has some hundred kilobytes. */
const answerBytesMax = 2 ** 21

export class AppServer {
  readonly #options: SessionOptions

  constructor(options: SessionOptions) {
    this.#options = options
  }

  /** `undefined` if nobody is logged in. */
  async account(timeoutMs: number): Promise<Account | undefined> {
    const names = ['user', 'authority'] as const
    return this.#ask('GET', '', undefined, AbortSignal.timeout(timeoutMs), names)
  }

  /** `undefined` if that user is not logged in. */
  async ticket(user: string, peerId: string, signal: AbortSignal): Promise<string | undefined> {
    return (await this.#ask('POST', `/tickets/${peerId}`, user, signal, ['ticket']))?.ticket
  }

  async headers(user: string | undefined): Promise<Record<string, string>> {
    const own = user === undefined ? {} : { [userHeader]: encodeURIComponent(user) }
    return { ...(await this.#options.headers?.()), ...own }
  }

  async #ask<Name extends string>(
    method: string,
    route: string,
    user: string | undefined,
    signal: AbortSignal,
    names: readonly Name[]
  ): Promise<Record<Name, string> | undefined> {
    const url = this.#options.url.replace(/\/$/, '') + route
    const { status, fields } = await this.#fetch(method, url, user, signal).catch(
      (cause: unknown) => {
        throw new StoreError('ERR_NETWORK', `The app server cannot be reached at ${url}.`, {
          cause
        })
      }
    )
    if (status === 401) return undefined
    // The page of a hotel's network, or of a single-page app without the handler, is a 200 too.
    if (status === 200 && names.every(name => typeof fields[name] === 'string'))
      return Object.fromEntries(names.map(name => [name, fields[name]])) as Record<Name, string>
    const { message } = Object(fields['error']) as { message?: unknown }
    const why = typeof message === 'string' ? message : 'That is no answer of sessionHandler.'
    throw new StoreError('ERR_NETWORK', `${url} answered ${status}. ${why}`, {
      details: { status }
    })
  }

  async #fetch(
    method: string,
    url: string,
    user: string | undefined,
    signal: AbortSignal
  ): Promise<{ status: number; fields: Record<string, unknown> }> {
    // The app's `headers` heeds no signal, and may wait for a token while the device is offline.
    const headers = await new Promise<Record<string, string>>((resolve, reject) => {
      signal.addEventListener('abort', () => reject(signal.reason as Error))
      this.headers(user).then(resolve, reject)
    })
    const response = await fetch(url, { method, headers, signal, credentials: 'include' })
    return { status: response.status, fields: fieldsOf(await shortText(response, answerBytesMax)) }
  }
}

export function fieldsOf(text: string): Record<string, unknown> {
  try {
    return Object(JSON.parse(text)) as Record<string, unknown>
  } catch {
    return {}
  }
}
