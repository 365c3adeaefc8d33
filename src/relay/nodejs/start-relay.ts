/**
 * Starts a relay on Node.js. The WebSockets of its HTTP server go either to the `Router`, which
 * introduces peers and forwards their traffic, or to the mailboxes, which store groups' edits.
 */
import { once } from 'node:events'
import type { IncomingMessage, Server } from 'node:http'
import type { Duplex } from 'node:stream'
import { Server as TlsServer } from 'node:tls'
import { WebSocketServer } from 'ws'
import { nodejsVerifier } from '../../adapters/identity/ed25519-verifier.nodejs.ts'
import { systemClock } from '../../adapters/system/system-clock.ts'
import { relayQueuedBytesMax } from '../../dynamo/core/limits.ts'
import { chunkBytesMax, headerBytes } from '../../relay-formats/rendezvous.ts'
import { gateFor } from '../admission/gate.ts'
import { ByteQuota } from '../limits/byte-quota.ts'
import { Router } from '../peers/router.ts'
import { routeOf } from '../routes/mailboxes/url.ts'
import { addressesBehind } from './client-address.ts'
import { openPort } from './http-port.ts'
import { interceptRequests, portListener } from './http-routes.ts'
import type { MailboxService } from './mailboxes/service.ts'
import { metricsText } from './metrics.ts'
import { relaySettings, type RelayOptions, type RelaySettings } from './options.ts'
import { SetupWarnings } from './setup-warnings.ts'
import { serveSocket } from './web-socket.ts'

/** A running relay. */
export interface Relay {
  /** Its URL on this machine, for the option `relays`. Peers elsewhere take the URL of its proxy. */
  readonly url: string
  /** What `/metrics` answers, in the text format of Prometheus. */
  readonly metrics: () => string
  /** Ends all its connections, and closes its port. A `server` of your own stays open. */
  readonly stop: () => Promise<void>
}

/**
 * Starts a relay for any number of clusters. It introduces the peers of a cluster to each other,
 * and forwards their encrypted traffic where WebRTC fails. It has no secret, and stores nothing
 * unless it has `mailboxes`. Rejects with `ERR_OPTIONS`, `ERR_LISTEN`, or an error of the
 * mailboxes' storage, such as `ERR_IO`. With `NODE_ENV=production`, an empty folder of mailboxes in
 * a container must be on a volume, or it rejects with `ERR_CONFIG`.
 *
 * @example const relay = await startRelay({ port: 4310, origins: ['https://lists.example'] })
 */
export async function startRelay(options: RelayOptions = {}): Promise<Relay> {
  const settings = relaySettings(options)
  const warnings = new SetupWarnings(settings)
  const clock = systemClock()
  const quota = new ByteQuota(settings.limits, clock)
  const router = new Router({
    policy: settings,
    quota,
    clock,
    verifier: nodejsVerifier,
    hibernates: false,
    queuedBytesMax: relayQueuedBytesMax,
    refused: reason => warnings.checkRefusal(reason)
  })
  const mailboxes = await mailboxesOf(settings, quota, warnings)
  const metrics = (): string => metricsText(router.counts) + (mailboxes?.metrics() ?? '')
  const listener = portListener(metrics, settings.metrics, mailboxes)
  const server =
    settings.server ??
    (await openPort(settings, listener)).on('request', request => warnings.checkRequest(request))
  const stopIntercepting =
    settings.server && mailboxes && interceptRequests(server, settings.path, mailboxes)
  const upgrade = upgradeListener(settings, router, warnings, mailboxes)
  server.on('upgrade', upgrade)
  const stop = async (): Promise<void> => {
    server.off('upgrade', upgrade)
    router.stop()
    mailboxes?.closeSockets()
    stopIntercepting?.()
    if (settings.server === undefined) {
      server.close().closeAllConnections()
      await once(server, 'close')
    }
    await mailboxes?.stop()
  }
  // Starting the mailboxes takes their storage away from any other relay process. So it comes after
  // the port is open: a second relay that is started by mistake then fails at the port, and leaves
  // the first one working.
  await mailboxes?.start().catch(async (error: unknown) => {
    await stop()
    throw error
  })
  let stopping: Promise<void> | undefined
  const url = originOf(server) + (settings.server === undefined ? '' : settings.path)
  return { url, metrics, stop: () => (stopping ??= stop()) }
}

/**
 * Creates the mailboxes, if there are any. The import is dynamic, so that a relay without mailboxes
 * does not load the code of buckets.
 */
async function mailboxesOf(
  settings: RelaySettings,
  quota: ByteQuota,
  warnings: SetupWarnings
): Promise<MailboxService | undefined> {
  if (settings.mailboxes === undefined) return undefined
  const { MailboxService } = await import('./mailboxes/service.ts')
  return MailboxService.create(
    settings.mailboxes,
    {
      ...gateFor(settings, quota),
      addressOf: addressesBehind(settings.proxies),
      // The traffic of files is counted apart from that of the mailboxes, so it has its own quota.
      filesGate: gateFor(settings, new ByteQuota(settings.limits, systemClock()))
    },
    systemClock(),
    (kind, message) => warnings.warn(kind, message)
  )
}

/** Hands each WebSocket to its mailbox or to the router, and leaves an app's own sockets alone. */
function upgradeListener(
  { server, path, proxies }: RelaySettings,
  router: Router,
  warnings: SetupWarnings,
  mailboxes: MailboxService | undefined
): (request: IncomingMessage, socket: Duplex, head: Buffer) => void {
  const addressOf = addressesBehind(proxies)
  const webSockets = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    // Automatic pongs would queue up without a bound for a peer that does not read.
    autoPong: false,
    maxPayload: headerBytes + chunkBytesMax
  })
  return (request, socket, head) => {
    const route = routeOf(request.url ?? '')
    if (mailboxes && route && (server === undefined || route.base === path))
      return webSockets.handleUpgrade(request, socket, head, opened =>
        serveSocket(opened, hosted => mailboxes.accept(route, hosted, request))
      )
    const urlWithoutTopic = request.url?.replace(/\?topic=\w+$/, '')
    const belongsToApp = server !== undefined && urlWithoutTopic !== `${path}/`
    if (belongsToApp) {
      // Node.js closes an unwanted upgrade only while nobody listens for upgrades. If the relay is
      // the only listener, the app will not handle this socket, so the relay must close it.
      if (server.listenerCount('upgrade') === 1) socket.destroy()
      return
    }
    warnings.checkUpgrade(request)
    const address = addressOf(request)
    webSockets.handleUpgrade(request, socket, head, opened =>
      serveSocket(opened, hosted => router.accept(hosted, address, request.headers.origin))
    )
  }
}

function originOf(server: Server): string {
  const bound = server.address()
  const scheme = server instanceof TlsServer ? 'https' : 'http'
  if (bound === null || typeof bound === 'string') return `${scheme}://localhost`
  const host = ['0.0.0.0', '::'].includes(bound.address) ? '127.0.0.1' : bound.address
  return `${scheme}://${host.includes(':') ? `[${host}]` : host}:${bound.port}`
}
