/**
 * The HTTP routes of `startServer` below `/mesh`: the health checks, and the list of peers to which
 * a device connects. The routes of sessions and of files are passed on to their own handlers.
 */
import { anewAdvice } from '../../store/support/start-anew.ts'
import {
  healthPath,
  knownData,
  knownDataHeader,
  knownSinceHeader,
  meshPath,
  peerListPath
} from '../session/mesh-paths.ts'
import { backupHealth } from './backup/health.ts'
import { corsHeaders } from '../http/origins.ts'
import type { Services } from './services.ts'
import type { Settings } from './settings.ts'
import type { AppBackup } from './types.ts'

/** What the routes need to know of the running server (`running-server.ts`). */
export interface RouteDependencies {
  readonly settings: Settings
  readonly peerId: string
  /** The public half of the cluster's key. */
  readonly authority: string
  /** When the server made that key. A key from an earlier release has no such time. */
  readonly keyMadeAtMs?: number | undefined
  /** True if devices with data from an earlier key of this app are let in (`#knowsOtherData`). */
  readonly takesAllDevices: boolean
  readonly backup: AppBackup | undefined
  readonly services: () => Services
  /** False while the peer lacks its data, or reaches none of the other servers. */
  readonly isReady: () => boolean
  /** Staggers reconnects: counts a tab that is about to connect, and returns its delay. */
  readonly tabWaitMs: () => number
  readonly isHealthy: () => boolean
  readonly state: () => 'ok' | 'stopping' | 'stopped'
}

const uncached = { 'cache-control': 'no-store' }
export const peerListHeaders: Readonly<Record<string, string>> = {
  ...uncached,
  'content-type': 'application/json',
  'access-control-allow-origin': '*'
}
/**
 * A proxy that drops the `Upgrade` header turns a device's request for a WebSocket into a plain
 * request. For this long after such a request, the list of peers tells devices of that fault
 * (`missesUpgrades`).
 */
const missedUpgradeMs = 60_000

const notReady =
  'This machine reaches no other, or is still catching up. Check DYNAMESH_MACHINES and the ' +
  'firewall. If the others are lost for good, take them out with "dynamesh evict".'

const healthAnswer = (state: string): Response =>
  new Response(`${state}\n`, { status: state === 'ok' ? 200 : 503, headers: uncached })

const isBelow = (path: string, mount: string): boolean =>
  `${path}/`.startsWith(mount.replace(/\/*$/, '/'))

export class Routes {
  readonly #dependencies: RouteDependencies
  #missedUpgradeAtMs = -Infinity

  constructor(dependencies: RouteDependencies) {
    this.#dependencies = dependencies
  }

  readonly isOwnPath = (path: string): boolean =>
    [meshPath, ...Object.values(this.#dependencies.services().paths)].some(mount =>
      isBelow(path, mount)
    )

  readonly handle = async (request: Request, extra: unknown): Promise<Response> => {
    const { pathname } = new URL(request.url)
    const { sessions, files, paths, origins } = this.#dependencies.services()
    const state = this.#dependencies.state()
    const fail = (status: number, code: string, message: string): Response =>
      Response.json(
        { error: { code, message } },
        { status, headers: { ...uncached, ...corsHeaders(request, origins) } }
      )
    if (pathname === healthPath || pathname === `${healthPath}/ready`) {
      if (state !== 'ok') return healthAnswer(state)
      // `isHealthy` looks at every connection, so no other route calls it.
      if (!this.#dependencies.isHealthy()) return healthAnswer('unhealthy')
      return healthAnswer(pathname === healthPath || this.#dependencies.isReady() ? 'ok' : notReady)
    }
    if (pathname === `${healthPath}/backup`) {
      const [status, health] = backupHealth(this.#dependencies.backup?.status())
      return Response.json(health, { status, headers: uncached })
    }
    if (state === 'stopped') return fail(503, 'ERR_CLOSED', 'The server has stopped.')
    if (pathname === peerListPath)
      return new Response(this.peerList(), { headers: peerListHeaders })
    if (this.#knowsOtherData(request))
      return fail(
        503,
        'ERR_STORE_CLUSTER',
        'The server has lost the data that this device knows, and has to be restored. Your work stays on this device until then.'
      )
    if (isBelow(pathname, paths.files)) return files(request, extra)
    if (isBelow(pathname, paths.sessions))
      return this.#withCluster(request, await sessions(request, extra))
    if (request.headers.has('sec-websocket-key')) this.#missedUpgrade(request)
    return fail(
      404,
      'ERR_USAGE',
      `This is no route of dynamesh. Pass it whole URLs below ${meshPath}.`
    )
  }

  /**
   * The body of the list of peers. It names this peer and no address, so a device dials the URL
   * that it has asked.
   */
  readonly peerList = (): string => {
    const missesUpgrades = performance.now() - this.#missedUpgradeAtMs < missedUpgradeMs
    return JSON.stringify({
      join: [`/p2p/${this.#dependencies.peerId}`],
      ...(missesUpgrades && { missesUpgrades }),
      waitMs: this.#dependencies.tabWaitMs() || undefined
    })
  }

  /**
   * Adds the cluster's name to the answer that says who is logged in, so that a page need not know
   * it.
   */
  async #withCluster({ method }: Request, response: Response): Promise<Response> {
    if (method !== 'GET' || response.status !== 200) return response
    const account = (await response.json()) as object
    const { settings, keyMadeAtMs } = this.#dependencies
    return Response.json({ ...account, cluster: settings.cluster, keyMadeAtMs }, response)
  }

  /**
   * True if the device must be refused, because this server has lost the data that the device
   * knows. A server keeps its key in its data folder, and makes a new key in an empty folder. A
   * device says in a header under which key it got its data (`../session/mesh-paths.ts`). If that
   * is an earlier key of this app, the folder was lost, and the device would be shown empty lists.
   */
  #knowsOtherData({ headers }: Request): boolean {
    const { authority, keyMadeAtMs = 0, takesAllDevices, settings } = this.#dependencies
    const { cluster, folder, logger } = settings
    const known = headers.get(knownDataHeader) ?? ''
    // The data of another cluster is that of another app, which once ran at the same address.
    const isOfThisApp = known.startsWith(knownData(cluster, ''))
    if (takesAllDevices || !isOfThisApp || known === knownData(cluster, authority)) return false
    // The device's key may also be newer than this server's. Say that the server once ran for an
    // hour without its volume, on an empty folder, and Ada's first visit fell into that hour. The
    // real folder is back now, so she is let in. A key without a time was made by an earlier
    // release, and so counts as older than any key that has one.
    if (Number(headers.get(knownSinceHeader)) > keyMadeAtMs) return false
    logger.warn(
      `A browser says that it has data of this app from before the key in ${folder} was made. It ` +
        'is kept away, with its unsent work. If the volume is lost, restore a backup. To give the ' +
        `earlier data up, ${anewAdvice()}.`
    )
    return true
  }

  /**
   * Warns of a request for a WebSocket that has arrived as a plain request. Either the server is
   * not attached, or a proxy has dropped the headers of the upgrade.
   */
  #missedUpgrade({ headers }: Request): void {
    if (headers.has('upgrade') && /upgrade/i.test(headers.get('connection') ?? ''))
      return this.#dependencies.settings.logger.warn(
        'A request for a WebSocket has reached mesh.handle, which cannot take it. dynamesh needs a ' +
          'server of node:http, also on Bun and Deno: make one, and pass it to mesh.attach.'
      )
    this.#missedUpgradeAtMs = performance.now()
    this.#dependencies.settings.logger.warn(
      `A request for a WebSocket has come without its upgrade. Let your proxy pass on the headers Upgrade and Connection for ${meshPath}/.`
    )
  }
}
