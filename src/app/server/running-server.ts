/**
 * The lifecycle of a back end: the *store* (the app's peer on its folder), the app's *services*
 * (sessions, files, teams, actions and jobs), and the HTTP routes to both. A hot reload replaces
 * only the services. A stop drains the load balancer, lets running actions end, and closes the
 * store.
 */
import { createHmac } from 'node:crypto'
import type { IncomingMessage, Server } from 'node:http'
import type { Duplex } from 'node:stream'
import { StoreError } from '../../dynamo/core/errors.ts'
import { tokenIn } from '../../store/support/lines.ts'
import type { Peer } from '../../store/api/peer.ts'
import { pause } from '../../store/support/pause.ts'
import { anewAdvice } from '../../store/support/start-anew.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { EntryLocks } from '../erasure/entry-locks.ts'
import { checkWrites } from '../runtime/write-check.ts'
import type { UploadsBackup } from './backup/saved-uploads.ts'
import { nodejsListener } from '../http/nodejs-listener.ts'
import type { AppRules } from '../model/rules.ts'
import { peerListPath } from '../session/mesh-paths.ts'
import { drainMsMin, drainMsOf } from './balancer.ts'
import { NodeServers } from './node-servers.ts'
import { fromOtherMachines } from './other-machines.ts'
import { peerListHeaders, Routes } from './routes.ts'
import {
  startServices,
  type AnyServerOptions,
  type Services,
  type ServicesHost
} from './services.ts'
import type { Settings } from './settings.ts'
import type { AppBackup, AppServer } from './types.ts'

/** The peer of the app, on its folder. */
export interface Store {
  readonly peer: Peer
  readonly key: string
  readonly authority: string
  readonly keyMadeAtMs?: number | undefined
  /**
   * True if the server also admits devices whose data is from an earlier key of this app. It is
   * false while the server may have lost its volume. Such a server starts on an empty folder, and
   * makes a new key. If it admitted those devices, they would sync with the empty store, and show
   * empty lists.
   */
  readonly takesAllDevices: boolean
  /** True if the key was replaced, and nobody has confirmed that `secretFor` changes with it. */
  readonly hasUnconfirmedSecrets: boolean
  readonly uploads: string
  readonly backup?: (AppBackup & { readonly uploads: UploadsBackup | undefined }) | undefined
  readonly island?: AppServer['island']
  isHealthy(): boolean
  /** False while the peer lacks its data, or reaches none of the other servers. */
  isReady(): boolean
  /** Staggers reconnects: counts a tab that is about to connect, and returns its delay. */
  tabWaitMs(): number
  /**
   * Applies backpressure to the command line's bulk writes: they wait while `backlog`, the number
   * of waiting jobs and hooks, is high.
   */
  paceImportsBy(backlog: () => number): void
  passWebSocket(request: IncomingMessage, socket: Duplex, head: Buffer): void
  close(): Promise<void>
}

/**
 * How long a stop waits for running actions. It stays below the 30 seconds for which the next
 * process of a deploy waits for the folder.
 */
const actionsEndMs = 20_000

const readyWaitMsMax = 2000

export class RunningServer {
  readonly app: AppServer<unknown, AppRules | undefined>
  readonly #host: ServicesHost
  readonly #store: Store
  readonly #servers: NodeServers
  #services: Services
  /** Resolves when the actions of all replaced services have ended. */
  #earlierActions: Promise<unknown> = Promise.resolve()
  #stopping: Promise<void> | undefined
  #isStopped = false
  /**
   * When a load balancer last asked whether this server is ready. It sets the length of a drain.
   */
  #readinessAskedAtMs = -Infinity
  /** Resolves at the first `attach` or `handle`, which a maintenance script never calls. */
  readonly #serving = Promise.withResolvers<void>()

  constructor(host: ServicesHost, store: Store, settings: Settings, options: AnyServerOptions) {
    this.#host = host
    this.#store = store
    this.#services = startServices(host, store, options, this.#serving.promise)
    const routes = this.#newRoutes(settings)
    this.#servers = this.#newNodeServers(settings, routes)
    this.app = this.#newApp(settings, routes)
    store.paceImportsBy(() => this.app.jobs.metrics()['jobs.waiting'] ?? 0)
    this.#stopWithPeer(settings)
  }

  /**
   * Resolves when this process knows the app's hooks and the locks of erased entries, which its
   * first write needs. During an outage it starts without them, and goes on reading them.
   */
  async ready(): Promise<void> {
    const { loaded } = EntryLocks.of(this.#store.peer)
    const waiting = new AbortController()
    await Promise.race([
      Promise.all([this.#services.background.ready, loaded]),
      pause(realEnvironment, readyWaitMsMax, waiting.signal)
    ])
    waiting.abort()
  }

  #newRoutes(settings: Settings): Routes {
    const store = this.#store
    const { peer, authority, keyMadeAtMs, takesAllDevices, backup } = store
    return new Routes({
      settings,
      peerId: peer.peerId,
      authority,
      keyMadeAtMs,
      takesAllDevices,
      backup,
      services: () => this.#services,
      isHealthy: () => store.isHealthy(),
      isReady: () => {
        this.#readinessAskedAtMs = realEnvironment.monotonicMs()
        return store.isReady()
      },
      tabWaitMs: () => store.tabWaitMs(),
      state: () => this.#state()
    })
  }

  /** Passes the requests and WebSockets of the app's `node:http` servers on. */
  #newNodeServers(settings: Settings, { handle, isOwnPath, peerList }: Routes): NodeServers {
    const listener = nodejsListener<IncomingMessage>(handle)
    return new NodeServers({
      isBehindBalancer: settings.machines.length + settings.proxies.length > 0,
      isOwnPath,
      request: (request, response) => {
        // After a deploy all tabs ask for the list of peers at once. This path skips building a
        // `Request` and a `Response`, which is most of the cost.
        if (request.method === 'GET' && request.url === peerListPath && !this.#isStopped)
          response.writeHead(200, peerListHeaders).end(peerList())
        else listener(request, response)
      },
      webSocket: (...upgrade) => this.#store.passWebSocket(...upgrade),
      stop: () => this.app.stop()
    })
  }

  /**
   * Builds the object that the app gets. It looks the services up at each use, because a hot reload
   * replaces them.
   */
  #newApp(settings: Settings, { handle }: Routes): RunningServer['app'] {
    const store = this.#store
    const { peer, backup } = store
    const services = (): Services => this.#services
    return {
      peer,
      backup: backup && { status: backup.status, metrics: backup.metrics },
      ...(store.island && { island: store.island }),
      get files() {
        return services().files
      },
      get teams() {
        return services().teams
      },
      get users() {
        return services().users
      },
      get actions() {
        return services().actions
      },
      jobs: {
        start: (...job) => services().background.jobs.start(...job),
        metrics: () => services().background.jobs.metrics()
      },
      handle: async (request, extra) => {
        this.#serving.resolve()
        const response = await handle(request, extra)
        this.#servers.findServerOf(request)
        return response
      },
      attach: server => {
        this.#serving.resolve()
        return this.#servers.attach(checkedServer(server))
      },
      fromOtherMachines: request => fromOtherMachines(settings.machines, request),
      login: (request, extra) => services().sessions.login(request, extra),
      renew: user => services().sessions.renew(user),
      secretFor: purpose => secretOf(store, purpose),
      stop: () => (this.#stopping ??= this.#stop(settings))
    }
  }

  /** Is set from the call of `stop` on. */
  get stopping(): Promise<void> | undefined {
    return this.#stopping
  }

  /**
   * Replaces the services after a hot reload. If the new options are refused, the old services go
   * on.
   */
  replaceRules(options: AnyServerOptions): void {
    const replaced = this.#services
    try {
      this.#services = startServices(this.#host, this.#store, options, this.#serving.promise)
    } finally {
      // `startServices` may have installed a new validator before it threw, or the new services may
      // have none. So this installs the validator of whichever services run now.
      checkWrites(this.#store.peer, this.#services.teams?.enforcement.validator)
    }
    replaced.teams?.stop()
    replaced.users.stop()
    replaced.trash?.stop()
    this.#earlierActions = this.#stopWorkers(replaced).then(() => {})
  }

  /** Resolves when the actions and jobs of these services, and of all earlier ones, have ended. */
  #stopWorkers({ actions, background }: Services): Promise<unknown> {
    return Promise.allSettled([this.#earlierActions, actions?.stop(), background.stop()])
  }

  #state(): 'ok' | 'stopping' | 'stopped' {
    if (this.#stopping !== undefined) return this.#isStopped ? 'stopped' : 'stopping'
    return 'ok'
  }

  /** Devices stay connected while the actions end, so that they get the answers. */
  async #stop({ machines }: Settings): Promise<void> {
    const ended = new AbortController()
    // With other machines, a stop begins with a *drain*: the server goes on serving while the load
    // balancer learns that it is no longer ready.
    let drained: Promise<unknown> | undefined
    if (machines.length > 0 && this.#store.isReady()) {
      const drainMs = drainMsOf(realEnvironment.monotonicMs() - this.#readinessAskedAtMs)
      // Only the first `drainMsMin` of the drain are awaited here. The workers are stopped during
      // the rest of it, and not afterwards, so that the whole stop fits into 30 seconds.
      drained = pause(realEnvironment, drainMs, ended.signal)
      await pause(realEnvironment, drainMsMin, ended.signal)
    }
    // The wait ends early, once the workers have stopped and the drain is over.
    void Promise.all([this.#stopWorkers(this.#services), drained]).then(() => ended.abort())
    await pause(realEnvironment, actionsEndMs, ended.signal)
    this.#isStopped = true
    this.#services.teams?.stop()
    this.#services.users.stop()
    this.#services.trash?.stop()
    await this.#services.teams?.enforcement.stop()
    try {
      await this.#store.close()
    } finally {
      this.#servers.close()
    }
  }

  #stopWithPeer({ folder, logger }: Settings): void {
    const { peer } = this.#store
    // If the data folder vanishes, the peer is stopped. It would otherwise go on with an empty
    // store, and tell devices that their lists are empty.
    peer.addEventListener('storage:lost', ({ detail }) => {
      if (detail.code !== 'ERR_STORE_EVICTED') return
      logger.warn(`${folder} was deleted or unmounted. Mount it or restore it, and start again.`)
      peer.stop().catch(() => undefined)
    })
    peer.stopped().subscribe(reason => {
      if (reason === undefined || this.#stopping !== undefined) return
      if (reason.code !== 'ERR_CLOSED') logger.warn(`The store has stopped: ${reason.message}`)
      this.app.stop().catch(() => undefined)
    })
  }
}

/**
 * Derives a secret from the key. The key is trimmed, because it may come from a file with a line
 * break on one machine, and from a variable on another.
 */
function secretOf({ key, hasUnconfirmedSecrets }: Store, purpose: string): string {
  if (typeof purpose !== 'string' || purpose === '')
    throw new StoreError('ERR_OPTIONS', "secretFor needs a purpose, such as 'accounts'.")
  if (hasUnconfirmedSecrets)
    throw new StoreError(
      'ERR_CONFIG',
      `The app's key was replaced, so secretFor(${JSON.stringify(purpose)}) would change, and what ` +
        'the old secret has encrypted, such as second factors, would be lost. Use the old secret in ' +
        'its place, as in BETTER_AUTH_SECRET: an app with the old key gives it. To take new ' +
        `secrets, ${anewAdvice()}: the data stays.`
    )
  return createHmac('sha256', tokenIn(key)).update(`secret of an app: ${purpose}`).digest('hex')
}

function checkedServer(server: Server): Server {
  if (typeof (Object(server) as Partial<Server>).close === 'function' && 'listeners' in server)
    return server
  throw new StoreError(
    'ERR_USAGE',
    'attach takes a server of node:http, such as the result of app.listen() in Express, app.server in Fastify, or serve(app) in Hono.'
  )
}
