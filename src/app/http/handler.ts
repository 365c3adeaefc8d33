/**
 * The request pipeline of `dynamesh/http`: the origin check, routing, authentication and rate
 * limits, in this order. Then the route checks the login's permissions (*grants*), and answers by
 * the peer's public calls.
 *
 * `httpHandler` makes the `Server`, which has what all requests share, and an `Exchange` handles
 * one request. Three things protect the server's memory: `limiter` bounds each user's requests and
 * bytes in flight, `reads` hands out *permits* to begin a read, and `heap` bounds the size of the
 * values that are decoded at a time.
 */
import type { Peer } from '../../store/api/peer.ts'
import { writingAs } from '../../store/extension/write-author.ts'
import { RequestLimiter, type Admission } from './request-limiter.ts'
import { readBody } from './body.ts'
import type { Call } from './call.ts'
import { failureOf, HttpError, type Failure } from './failures.ts'
import { AdmissionSemaphore } from './admission-semaphore.ts'
import { HiddenValues } from './hidden-values.ts'
import { ListQuota } from './list-quota.ts'
import { loggedIn } from './login.ts'
import { settingsOf, type HttpHandler, type HttpOptions, type Settings } from './options.ts'
import { mustBeOwnSite, corsHeaders } from './origins.ts'
import { jsonReply, responseOf, type Reply } from './replies.ts'
import { routeOf, type Operations } from './routes.ts'
import { Target } from './target.ts'
import { weightAtOnceMax } from './weights.ts'
import { acceptPatch, mustBePlainWrite } from './write-headers.ts'

/** Enough for a list's name and two bounds of the longest kind, with every byte percent-encoded. */
const urlLengthMax = 16 * 1024
/**
 * The size of a read shows only when its result is in memory, which is too late to refuse it. So
 * only a few reads may begin at a time, each under a permit. A read with a small answer returns its
 * permit as soon as it has that answer. Any other permit is returned `permitMs` after its read
 * began:
 * - If the answer is large, the delay gives its client a moment to take the first parts.
 * - If the read is still waiting, as for a silent owner, it stops holding up other reads.
 */
const readPermitsMax = 8
const permitMs = 5
/** The longest wait for a permit, or for space on the heap. */
const admissionTimeoutMs = 120_000

/**
 * Returns a function from `Request` to `Response` that serves the peer's keys, collections and
 * feeds. `login` says who sent a request and names their grants. Throws `ERR_OPTIONS`.
 *
 * Stored bytes are never served as a page. A value comes as a download or inside JSON, and no
 * content type that a writer named is kept.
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
  const server: Server = {
    peer,
    settings,
    limiter: new RequestLimiter(settings.streamsMax),
    listQuota: new ListQuota(peer),
    reads: new AdmissionSemaphore(readPermitsMax, admissionTimeoutMs),
    heap: new AdmissionSemaphore(weightAtOnceMax, admissionTimeoutMs),
    hidden: new HiddenValues(error => reportError(settings, error))
  }
  return (request, extra) => new Exchange(server, request, () => login(request, extra)).respond()
}

interface Server {
  readonly peer: Peer
  readonly settings: Settings
  readonly limiter: RequestLimiter
  readonly listQuota: ListQuota
  readonly reads: AdmissionSemaphore
  readonly heap: AdmissionSemaphore
  readonly hidden: HiddenValues
}

/** One request and its answer. */
class Exchange {
  readonly #server: Server
  readonly #request: Request
  readonly #askLogin: () => unknown
  #admission: Admission | undefined
  /**
   * True once a write has passed the checks here. After that, an unexpected error must not tell the
   * client that nothing was written.
   */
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
    const { settings, limiter } = this.#server
    const request = this.#request
    mustBeOwnSite(request, settings.origins)
    if (request.url.length > urlLengthMax)
      throw new HttpError(
        414,
        'ERR_KEY_TOO_LARGE',
        `The URL has more than ${urlLengthMax} characters.`
      )
    const { pathname, search } = new URL(request.url)
    const { operations, segments } = routeOf(pathname, settings.path)
    if (request.method === 'OPTIONS') return preflightReply(request, operations)
    const method = request.method === 'HEAD' ? 'GET' : request.method
    const operation = Object.hasOwn(operations, method) ? operations[method] : undefined
    if (operation === undefined)
      throw new HttpError(405, 'ERR_USAGE', `This route takes ${methodsOf(operations)}.`, {
        allow: methodsOf(operations)
      })

    const login = await loggedIn(this.#askLogin)
    const admission = limiter.admit(login, operation.kind)
    this.#admission = admission
    const target = new Target(segments, search, operation.parameters)
    if (operation.kind === 'write') mustBePlainWrite(request)
    this.#mayHaveWritten = operation.kind === 'write'
    const writtenName = segments['key'] ?? segments['item'] ?? segments['id'] ?? ''
    const call = this.#newCall({ target, login }, admission, writtenName)

    if (operation.kind === 'write')
      return writingAs({ via: 'http', user: login.user }, async () => operation.answer(call))
    // A stream takes a read permit for each of its pages by itself.
    if (operation.kind !== 'read') return operation.answer(call)
    return this.#withReadPermit(async () => {
      const reply = await operation.answer(call)
      admission.hold(reply.body?.length ?? 0)
      return reply
    })
  }

  /**
   * Builds what a route works with. `charge(requests, bytes)` counts further work against the
   * user's rate limit, and `hold(bytes)` says how much memory the request has now. A write is
   * charged for its body and for `writtenName`, the key or id in its URL.
   */
  #newCall(
    { target, login }: Pick<Call, 'target' | 'login'>,
    { charge, hold, isSmall, hasCapacity }: Admission,
    writtenName: string
  ): Call {
    const { peer, settings, listQuota, heap, hidden } = this.#server
    const request = this.#request
    return {
      peer,
      settings,
      request,
      target,
      login,
      charge,
      hold,
      isSmall,
      hasCapacity,
      loginAgain: () => loggedIn(this.#askLogin),
      body: async () => {
        const body = await readBody(request, settings.clientTimeoutMs, hold)
        charge(0, body.length + writtenName.length)
        return body
      },
      adding: (key, write) => listQuota.adding(login.grants, key, () => charge(1, 0), write),
      withReadPermit: read => this.#withReadPermit(read),
      decoding: async (weight, write) => {
        const release = await heap.enter(weight)
        return write().finally(release)
      },
      reportHidden: (item, error) => hidden.report(item, error),
      failure: error => this.#failure(error)
    }
  }

  /**
   * Runs a read under a permit. The comment on `readPermitsMax` says when the permit is returned.
   */
  async #withReadPermit<Result>(read: () => Promise<Result>): Promise<Result> {
    const release = await this.#server.reads.enter(1)
    const timer = setTimeout(release, permitMs)
    try {
      return await read()
    } finally {
      if (this.#admission?.isSmall() === true) {
        clearTimeout(timer)
        release()
      }
    }
  }

  #response(reply: Reply): Response {
    const { origins, clientTimeoutMs } = this.#server.settings
    const request = this.#request
    const headers = { ...reply.headers, ...corsHeaders(request, origins) }
    return responseOf(
      { ...reply, headers },
      { request, clientTimeoutMs, end: () => this.#admission?.end() }
    )
  }

  #failure(error: unknown): Failure {
    const failure = failureOf(error, this.#mayHaveWritten)
    if (failure.status === 500) reportError(this.#server.settings, error)
    return failure
  }
}

function reportError({ onError }: Settings, error: unknown): void {
  try {
    onError(error)
  } catch {
    // The client still gets its answer, and there is nobody else to tell.
  }
}

/**
 * Answers a CORS preflight, which a browser sends without the login. Only a page of one of the
 * `origins` gets this far.
 */
function preflightReply({ headers }: Request, operations: Operations): Reply {
  const allowed = {
    allow: methodsOf(operations),
    'access-control-allow-methods': methodsOf(operations),
    'access-control-allow-headers': headers.get('access-control-request-headers') ?? '',
    'access-control-max-age': '600',
    // `Accept-Patch` advertises JSON Merge Patch, which changes the value that a GET of the same
    // URL returns. The route for conflicts has a PATCH with another kind of body, and no GET.
    ...('PATCH' in operations && 'GET' in operations && acceptPatch)
  }
  return { status: 204, headers: allowed, body: undefined }
}

function methodsOf(operations: Operations): string {
  return [...Object.keys(operations), ...('GET' in operations ? ['HEAD'] : []), 'OPTIONS'].join(
    ', '
  )
}
