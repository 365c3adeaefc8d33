/**
 * The way of a request: is it from our own site, which route is it for, who sends it, and are they within their limits? Then the route
 * checks the grants and answers by the peer's public calls.
 */
import { StoreError } from '../../core/errors.ts'
import type { Peer } from '../../store/api/peer.ts'
import { Accounts, type Admission } from './accounts.ts'
import { readBody } from './body.ts'
import { failureOf, Refusal, type Failure } from './failures.ts'
import { ListRoom } from './list-room.ts'
import { loggedIn } from './login.ts'
import { settingsOf, type HttpHandler, type HttpOptions, type Settings } from './options.ts'
import { mustBeOwnSite, sharingHeaders } from './origins.ts'
import { jsonReply, responseOf, type Reply } from './replies.ts'
import { routeOf, type Operations } from './routes.ts'
import { Target } from './target.ts'

/** Room for a list's name and two bounds of the longest kind, with every byte percent-encoded. */
const urlLengthMax = 16 * 1024

/**
 * Returns a function from `Request` to `Response` that serves the peer's keys, collections and feeds. `login` says who sent a request and
 * names their grants. Throws `ERR_OPTIONS`.
 *
 * @example const handle = httpHandler(peer, { path: '/data', login: () => ({ user: 'guest', grants: [{ prefix: 'news', read: true }] }) })
 */
export function httpHandler<Extra = void, Values = Readonly<Record<string, unknown>>>(
  peer: Peer,
  options: HttpOptions<Extra, Values>
): HttpHandler<Extra> {
  const settings = settingsOf(options)
  const { login } = options
  // Wrong options of a collection are reported now, and not to its first client.
  for (const [name, collection] of settings.collections) peer.collection(name, collection)
  const server = { peer, settings, accounts: new Accounts(settings.streamsMax), room: new ListRoom(peer) }
  return (request, extra) => new Exchange(server, request, () => login(request, extra)).respond()
}

interface Server {
  readonly peer: Peer
  readonly settings: Settings
  readonly accounts: Accounts
  readonly room: ListRoom
}

/** One request and its answer. */
class Exchange {
  readonly #server: Server
  readonly #request: Request
  readonly #askLogin: () => unknown
  #admission: Admission | undefined
  #mayHaveWritten = false

  constructor(server: Server, request: Request, askLogin: () => unknown) {
    this.#server = server
    this.#request = request
    this.#askLogin = askLogin
  }

  async respond(): Promise<Response> {
    try {
      return this.#response(await this.#reply())
    } catch (thrown) {
      const { status, headers, error } = this.#failure(thrown)
      return this.#response(jsonReply({ error }, status, headers))
    }
  }

  async #reply(): Promise<Reply> {
    const [{ peer, settings, accounts, room }, request] = [this.#server, this.#request]
    mustBeOwnSite(request, settings.origins)
    if (request.url.length > urlLengthMax) throw new Refusal(414, 'ERR_KEY_TOO_LARGE', `The URL has more than ${urlLengthMax} characters.`)
    const { pathname, search } = new URL(request.url)
    const { operations, segments } = routeOf(pathname, settings.path)
    if (request.method === 'OPTIONS') return preflightReply(request, operations)
    const method = request.method === 'HEAD' ? 'GET' : request.method
    const operation = Object.hasOwn(operations, method) ? operations[method] : undefined
    if (operation === undefined)
      throw new Refusal(405, 'ERR_USAGE', `This route takes ${methodsOf(operations)}.`, { allow: methodsOf(operations) })
    const login = await loggedIn(this.#askLogin)
    const { charge } = (this.#admission = accounts.admit(login, operation.kind))
    const target = new Target(segments, search, operation.parameters)
    if (operation.kind === 'write') mustBeUnconditional(request)
    this.#mayHaveWritten = operation.kind === 'write'
    return operation.answer({
      peer,
      settings,
      request,
      target,
      login,
      charge,
      loginAgain: () => loggedIn(this.#askLogin),
      body: async () => {
        const body = await readBody(request, settings.clientTimeoutMs)
        charge(0, body.length + (segments['key'] ?? segments['item'] ?? segments['id'] ?? '').length)
        return body
      },
      adding: (key, write) => room.adding(login.grants, key, () => charge(1, 0), write),
      failure: error => this.#failure(error)
    })
  }

  #response(reply: Reply): Response {
    const [{ origins, clientTimeoutMs }, request] = [this.#server.settings, this.#request]
    const headers = { ...reply.headers, ...sharingHeaders(request, origins) }
    return responseOf({ ...reply, headers }, { request, clientTimeoutMs, end: () => this.#admission?.end() })
  }

  #failure(error: unknown): Failure {
    const failure = failureOf(error, this.#mayHaveWritten)
    try {
      if (failure.status === 500) this.#server.settings.onError(error)
    } catch {
      // The client still gets its answer, and there is nobody else to tell.
    }
    return failure
  }
}

/** No write can be made to depend on what is stored. A condition that was ignored would give its client a lock that everybody gets. */
function mustBeUnconditional({ headers }: Request): void {
  const condition = ['If-Match', 'If-None-Match', 'If-Unmodified-Since'].find(name => headers.has(name))
  if (condition === undefined) return
  const advice = 'To replace only what you have read of a key, send the Dynamesh-Context of that read.'
  throw new StoreError('ERR_USAGE', `Writes take no condition such as ${condition}, so nothing was written. ${advice}`)
}

/** A browser asks without the login. Only a page of one of the `origins` gets this far. */
function preflightReply({ headers }: Request, operations: Operations): Reply {
  const allowed = {
    allow: methodsOf(operations),
    'access-control-allow-methods': methodsOf(operations),
    'access-control-allow-headers': headers.get('access-control-request-headers') ?? '',
    'access-control-max-age': '600'
  }
  return { status: 204, headers: allowed, body: undefined }
}

function methodsOf(operations: Operations): string {
  return [...Object.keys(operations), 'HEAD', 'OPTIONS'].join(', ')
}
