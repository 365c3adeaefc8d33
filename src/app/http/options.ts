/** The options of `httpHandler`, and their validation. */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { TicketGrant, TicketLimits } from '../../store/api/access.ts'
import type { CollectionOptions } from '../../store/api/collections.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import { checkedRules, declaredRules, type AppRules } from '../model/rules.ts'
import { HiddenValueError } from './hidden-values.ts'

/**
 * Answers one request, and never rejects. `extra` is passed on to `login`, for whatever your
 * framework knows of the request.
 */
export type HttpHandler<Extra = void> = (request: Request, extra: Extra) => Promise<Response>

/** Who sent a request, and what they may do. */
export interface HttpLogin {
  /** Names the user or the program. The limits count for all requests that have the same name. */
  readonly user: string
  /**
   * The keys that this user may read and write, exactly as in a ticket. The handler's peer must
   * itself have access to all of them. `write` without `read` allows only a `PUT` of a key, or of a
   * codec's entry with a context. Every other write also needs `read`. If a grant has `itemsMax`,
   * the server reads the list before each new item, so use `itemsMax` only for lists of up to a few
   * thousand items.
   */
  readonly grants: readonly TicketGrant[]
  /** As in a ticket. `watches` counts open streams. @default a ticket's rates, and 64 streams */
  readonly limits?: TicketLimits | undefined
}

export type Nobody = undefined | null | false | '' | 0 | 0n

/** The options of `httpHandler`. */
export interface HttpOptions<Extra = void, Values = Readonly<Record<string, unknown>>> {
  /**
   * Your own login. If it returns a falsy value, the request gets 401. It must not read the
   * request's body. An open stream calls it again from time to time.
   */
  readonly login: (
    request: Request,
    extra: Extra
  ) => HttpLogin | Nobody | Promise<HttpLogin | Nobody>
  /**
   * The path below which the handler is mounted, unless your framework takes it off the URL, as
   * Express does.
   * @default '/'
   */
  readonly path?: string | undefined
  /**
   * The options of each collection by its name, as `peer.collection` takes them.
   * @default none: collections can only be read
   */
  readonly collections?:
    | { readonly [Name in keyof Values]: CollectionOptions<Values[Name]> }
    | undefined
  /**
   * The result of `defineModel`. Its collections are served like those of `collections`. Its roles
   * are enforced if both the peer and the grants come from `startServer` or `serveTeams`: pass
   * `mesh.peer` and `login: mesh.login`. A write that the model refuses gets 403 with
   * `ERR_REJECTED`. Each write is validated against the entry as it was just read. So two requests
   * in the same moment may both pass without seeing each other, as two writes at different servers
   * can.
   * @default none
   */
  readonly model?: AppRules | undefined
  /**
   * Other sites whose pages may send requests, with their visitors' cookies, such as
   * `'https://app.example'`. They get the headers of CORS. Every other request that a browser marks
   * as coming from another origin gets 403, also from a subdomain.
   * @default none
   */
  readonly origins?: readonly string[] | undefined
  /** Streams that all users together may have open. @default 1,024 */
  readonly streamsMax?: number | undefined
  /**
   * How often an open stream calls `login` again. A quiet stream then also sends an empty comment
   * line, so that proxies do not close it. A stream ends when its grant is gone. It also ends after
   * an hour, so that the client comes back through all of your middleware.
   * @default 15,000
   */
  readonly loginCheckMs?: number | undefined
  /**
   * How long a client may take to send its body, or to read the next part of an answer.
   * @default 60,000
   */
  readonly clientTimeoutMs?: number | undefined
  /**
   * Gets each error that is answered with 500, of which the client is told only the code. It also
   * gets an error that names the key of each stored value that cannot be shown.
   * @default `console.error`
   */
  readonly onError?: ((error: unknown) => void) | undefined
}

export interface Settings {
  /** The mount path, percent-encoded and without a slash at its end. */
  readonly path: string
  readonly collections: ReadonlyMap<string, CollectionOptions<unknown>>
  readonly origins: readonly string[]
  readonly streamsMax: number
  readonly loginCheckMs: number
  readonly clientTimeoutMs: number
  readonly onError: (error: unknown) => void
}

const hourMs = 3_600_000
const originsMax = 1024

/** Throws `ERR_OPTIONS` with all problems. */
export function settingsOf(options: unknown): Settings {
  const names = [
    'login',
    'path',
    'collections',
    'model',
    'origins',
    'streamsMax',
    'loginCheckMs',
    'clientTimeoutMs',
    'onError'
  ]
  const reader = new OptionReader('httpHandler options', options, names)
  const need = (holds: boolean, problem: string): void =>
    holds ? undefined : reader.problem('ERR_OPTIONS', problem)
  const {
    onError = logError,
    path = '/',
    collections = {}
  } = Object.fromEntries(names.map(name => [name, reader.get(name)]))
  const origins = reader.texts('origins', [], originsMax)
  need(
    typeof reader.get('login') === 'function',
    'login must be a function that gives { user, grants } for a request'
  )
  need(typeof onError === 'function', 'onError must be a function')
  need(
    typeof path === 'string' && /^(\/[^?#]*)?$/.test(path),
    "path must begin with a slash, like '/data'"
  )
  need(
    typeof collections === 'object' && collections !== null,
    'collections must have the options of each collection under its name'
  )
  need(
    origins.every(isOrigin),
    "origins must be whole and have no path, like 'https://app.example'"
  )
  const numbers = {
    streamsMax: reader.integer('streamsMax', 1024, 0, 65_536),
    loginCheckMs: reader.integer('loginCheckMs', 15_000, 1, hourMs),
    clientTimeoutMs: reader.integer('clientTimeoutMs', 60_000, 1, hourMs)
  }
  const model = declaredRules(reader)
  reader.finish()
  const ofModel = (model && checkedRules(model).model?.plainOptions()) ?? []
  return {
    ...numbers,
    path: new URL(`http://host${path as string}`).pathname.replace(/\/+$/, ''),
    collections: new Map([
      ...ofModel,
      ...Object.entries(collections as Record<string, CollectionOptions<unknown>>)
    ]),
    origins,
    onError: onError as Settings['onError']
  }
}

function isOrigin(text: string): boolean {
  // An app on a phone has a scheme of its own, and `URL` knows no origin for that.
  return /^https?:/.test(text)
    ? URL.canParse(text) && new URL(text).origin === text
    : /^[a-z][\w+.-]*:\/\/[^/*]+$/.test(text)
}

function logError(error: unknown): void {
  const logged =
    error instanceof HiddenValueError
      ? `dynamesh/http: ${error.message} [${error.code}]`
      : new StoreError('ERR_INTERNAL', 'A request to dynamesh/http has failed.', { cause: error })
  // oxlint-disable-next-line no-console -- the client is not told the cause, so it would be lost
  console.error(logged)
}
