/**
 * Intercepts dynamesh's requests and WebSockets on servers of `node:http`, which go on serving
 * everything else. A server becomes known in one of two ways:
 *
 * - The app calls `attach`. Its server's requests and WebSockets are then both intercepted,
 *   and so are those of its twin on the other address of `localhost` (`isTwin`).
 * - A framework hides its server, and passes requests to the app's route. That server is found when
 *   it sends one of dynamesh's answers (`findServerOf`), and only its WebSockets are intercepted.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { Duplex } from 'node:stream'
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import { meshPath } from '../session/mesh-paths.ts'
import { extendKeepAlive } from './balancer.ts'

export interface Handlers {
  readonly isBehindBalancer: boolean
  readonly isOwnPath: (path: string) => boolean
  readonly request: (request: IncomingMessage, response: ServerResponse) => void
  readonly webSocket: (request: IncomingMessage, socket: Duplex, head: Buffer) => void
  readonly stop: () => Promise<void>
}

const startedRequests = 'http.server.request.start'
const finishedResponses = 'http.server.response.finish'

export class NodeServers {
  readonly #handlers: Handlers
  /**
   * For each intercepted server, whether its plain requests are taken too, and not only its
   * WebSockets.
   */
  readonly #takesRequests = new WeakMap<Server, boolean>()
  /** The attached servers, by each of their listeners for `request`, which a twin shares. */
  readonly #attachedByListener = new WeakMap<object, Server>()
  readonly #sockets = new Set<Duplex>()
  /** The open servers of frameworks, which were found by their requests. */
  readonly #frameworkServers = new Set<Server>()
  /**
   * The `Host` headers of the requests that the app's route has just answered. When a server
   * finishes a response with such a header, on one of dynamesh's paths, it is the server that is
   * sought.
   */
  readonly #hostsBeingAnswered = new RecentMap<string, true>(64)
  #isClosed = false

  constructor(handlers: Handlers) {
    this.#handlers = handlers
    subscribe(startedRequests, this.#onRequestStarted)
    subscribe(finishedResponses, this.#onResponseFinished)
  }

  attach(server: Server): void {
    this.#intercept(server)
    this.#takesRequests.set(server, true)
    this.#frameworkServers.delete(server)
    for (const listener of server.listeners('request'))
      this.#attachedByListener.set(listener, server)
  }

  /**
   * Notes a request that the app's route is answering, so that `#onResponseFinished` can find its
   * server and take that server's WebSockets. Next.js and SvelteKit give a route neither a
   * WebSocket nor their server. But a diagnostics channel of Node.js tells which server has sent a
   * response. A device makes a plain request, for the list of peers, before it opens a WebSocket,
   * so the server is found in time.
   */
  findServerOf({ headers, url }: Request): void {
    this.#hostsBeingAnswered.set(headers.get('host') ?? new URL(url).host, true)
  }

  close(): void {
    this.#isClosed = true
    unsubscribe(startedRequests, this.#onRequestStarted)
    unsubscribe(finishedResponses, this.#onResponseFinished)
    for (const socket of this.#sockets) socket.destroy()
  }

  /** Called before any server in this process emits a request, so a twin misses none. */
  readonly #onRequestStarted = (message: unknown): void => {
    const { request, server } = message as { request: IncomingMessage; server: Server }
    if (this.#takesRequests.has(server) || !this.#handlers.isOwnPath(pathOf(request))) return
    for (const listener of server.listeners('request')) {
      const attached = this.#attachedByListener.get(listener)
      if (attached !== undefined && isTwin(server, attached)) return this.attach(server)
    }
  }

  /**
   * Called for each response of any server in this process. If the response answers a request that
   * `findServerOf` has noted, the server that sent it is intercepted from now on.
   */
  readonly #onResponseFinished = (message: unknown): void => {
    const { request, server } = message as { request: IncomingMessage; server: Server }
    const { host = '' } = request.headers
    if (!this.#handlers.isOwnPath(pathOf(request)) || !this.#hostsBeingAnswered.take(host)) return
    if (!this.#takesRequests.has(server)) this.#frameworkServers.add(server)
    this.#intercept(server)
  }

  /**
   * Patches the server's `emit` and `close`. Adding a listener would not do, because a listener
   * cannot hide a request from the other listeners, and Next.js or Vite would then answer the
   * request too. The patched `emit` runs before all listeners, even those that are added later.
   */
  #intercept(server: Server): void {
    if (this.#takesRequests.has(server)) return
    this.#takesRequests.set(server, false)
    const sockets = new Set<Duplex>()
    this.#patchEmit(server, sockets)
    listenForWebSockets(server)
    this.#patchClose(server, sockets)
  }

  /** Diverts dynamesh's WebSockets and requests. `sockets` collects this server's WebSockets. */
  #patchEmit(server: Server, sockets: Set<Duplex>): void {
    const emit = server.emit.bind(server)
    server.emit = (event: string, ...rest: unknown[]): boolean => {
      if (event !== 'request' && event !== 'upgrade') return emit(event, ...rest)
      const request = rest[0] as IncomingMessage
      const path = pathOf(request)
      if (event === 'upgrade' && isMeshPath(path)) {
        this.#passWebSocket(request, rest[1] as Duplex, rest[2] as Buffer, sockets)
        return true
      }
      const isOwnRequest =
        event === 'request' && this.#takesRequests.get(server) && this.#handlers.isOwnPath(path)
      if (!isOwnRequest) return emit(event, ...rest)
      this.#handlers.request(request, rest[1] as ServerResponse)
      return true
    }
  }

  /**
   * Makes `close` end the server's WebSockets. If this is the last open server of a framework,
   * `close` stops the whole app instead.
   */
  #patchClose(server: Server, sockets: ReadonlySet<Duplex>): void {
    const close = server.close.bind(server)
    const restoreKeepAlive = this.#handlers.isBehindBalancer ? extendKeepAlive(server) : undefined
    server.close = callback => {
      // Behind a load balancer, `extendKeepAlive` has made the server keep idle connections longer.
      // That is undone here, or a connection that is busy now would hold the server open for
      // minutes.
      restoreKeepAlive?.()
      const isOfFramework = this.#frameworkServers.delete(server)
      if (isOfFramework && this.#frameworkServers.size === 0) {
        const closed = new Promise<Error | undefined>(resolve => void close(resolve))
        void this.#stopWith(server, closed, callback)
        return server
      }
      // The server would wait for its WebSockets for ever.
      for (const socket of sockets) socket.destroy()
      return close(callback)
    }
  }

  /**
   * Stops the app when a framework closes its last server. On SIGTERM, `next start` closes its
   * server and then exits, and tells the app of neither.
   */
  async #stopWith(
    server: Server,
    closed: Promise<Error | undefined>,
    onClosed: ((error?: Error) => void) | undefined
  ): Promise<void> {
    await this.#handlers.stop().catch(() => undefined)
    // The server closes only when its last connection has ended. A device that keeps trying to
    // reconnect would reuse its keep-alive connection, and so hold the server open.
    server.closeIdleConnections()
    onClosed?.(await closed)
  }

  #passWebSocket(
    request: IncomingMessage,
    socket: Duplex,
    head: Buffer,
    ofServer: Set<Duplex>
  ): void {
    if (this.#isClosed) return refuse(socket, '503 Service Unavailable')
    for (const sockets of [this.#sockets, ofServer]) {
      sockets.add(socket)
      socket.once('close', () => sockets.delete(socket))
    }
    this.#handlers.webSocket(request, socket, head)
  }
}

/**
 * Whether two servers with the same routes are the two halves of one port of `localhost`. Without a
 * host, Fastify makes one server for `::1` and one for `127.0.0.1`, and `app.server` is only the
 * first. A server on any other address or port is no twin: Ada may keep dynamesh off it on purpose.
 */
function isTwin(server: Server, attached: Server): boolean {
  const port = localhostPortOf(server)
  return port !== undefined && port === localhostPortOf(attached)
}

function localhostPortOf(server: Server): number | undefined {
  const bound = server.address()
  if (bound === null || typeof bound === 'string') return undefined
  return bound.address === '127.0.0.1' || bound.address === '::1' ? bound.port : undefined
}

/**
 * The request's whole path. For a handler that is mounted below a path, Express and Vite cut that
 * path off `url`, and keep the whole URL in `originalUrl`.
 */
function pathOf(request: IncomingMessage & { readonly originalUrl?: string }): string {
  return (request.originalUrl ?? request.url ?? '').split('?', 1).join()
}

/**
 * Makes the server emit upgrades for the mesh's path. Without a listener for `upgrade`, Node.js
 * treats a request with that header as a plain one. With a listener, it emits every such request as
 * an upgrade. But Java's client offers an upgrade to HTTP/2 with every request, and the app must go
 * on answering those. So `shouldUpgradeCallback` has Node.js treat them as plain requests, unless
 * the app listens for upgrades itself.
 */
function listenForWebSockets(
  server: Server & { shouldUpgradeCallback?: (request: IncomingMessage) => boolean }
): void {
  if (server.listeners('upgrade').includes(refuseIfAlone)) return
  server.on('upgrade', refuseIfAlone)
  const shouldUpgrade = server.shouldUpgradeCallback?.bind(server)
  server.shouldUpgradeCallback = request => {
    if (isMeshPath(pathOf(request))) return request.headers.upgrade?.toLowerCase() === 'websocket'
    const hasAppListener = server.listenerCount('upgrade') > 1
    return hasAppListener && shouldUpgrade?.(request) !== false
  }
}

const isMeshPath = (path: string): boolean => path.replace(/\/$/, '') === meshPath

/** Refuses an upgrade for which the app has no listener, since nobody else would answer it. */
function refuseIfAlone(this: Server, _request: IncomingMessage, socket: Duplex): void {
  if (this.listenerCount('upgrade') === 1) refuse(socket, '400 Bad Request')
}

function refuse(socket: Duplex, status: string): void {
  socket.on('error', () => socket.destroy())
  socket.end(`HTTP/1.1 ${status}\r\nConnection: close\r\n\r\n`, () => socket.destroy())
}
