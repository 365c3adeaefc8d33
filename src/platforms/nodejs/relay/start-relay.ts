/** `startRelay`: hands the WebSockets of an HTTP server to a router. */
import { once } from 'node:events'
import type { IncomingMessage, Server } from 'node:http'
import type { Duplex } from 'node:stream'
import { Server as TlsServer } from 'node:tls'
import { WebSocketServer } from 'ws'
import { clientsBehind } from '../../../adapters/libp2p/admission/proxies.nodejs.ts'
import { networkOf } from '../../../adapters/libp2p/admission/pending-connections.ts'
import { headOf } from '../../../adapters/libp2p/admission/tunnels.nodejs.ts'
import { chunkBytesMax, headerBytes } from '../../../adapters/libp2p/rendezvous/wire.ts'
import { systemClock } from '../../../adapters/system/system-clock.ts'
import { hostOf, openPort } from './http-port.ts'
import { metricsText } from './metrics.ts'
import { relaySettings, type RelayOptions, type RelaySettings } from './options.ts'
import { Router } from './router.ts'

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
 * Starts a relay for any number of clusters. It introduces the peers of a cluster to each other, and
 * forwards their encrypted traffic where WebRTC fails. It has no secret, and stores nothing.
 * Rejects with `ERR_OPTIONS` or `ERR_LISTEN`.
 *
 * @example const relay = await startRelay({ port: 4310, origins: ['https://lists.example'] })
 */
export async function startRelay(options: RelayOptions = {}): Promise<Relay> {
  const settings = relaySettings(options)
  const router = new Router(settings, systemClock())
  const metrics = (): string => metricsText(router.counts)
  const server = settings.server ?? (await openPort(settings, metrics))
  const upgrade = upgradeListener(settings, router)
  server.on('upgrade', upgrade)
  const stop = async (): Promise<void> => {
    server.off('upgrade', upgrade)
    router.stop()
    if (settings.server !== undefined) return
    server.close().closeAllConnections()
    await once(server, 'close')
  }
  let stopping: Promise<void> | undefined
  const url = originOf(server) + (settings.server === undefined ? '' : settings.path)
  return { url, metrics, stop: () => (stopping ??= stop()) }
}

function upgradeListener(
  { server, path, proxies }: RelaySettings,
  router: Router
): (request: IncomingMessage, socket: Duplex, head: Buffer) => void {
  const clientOf = clientsBehind(proxies)
  const webSockets = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    // Automatic pongs would queue up without a bound for a peer that does not read.
    autoPong: false,
    maxPayload: headerBytes + chunkBytesMax
  })
  return (request, socket, head) => {
    if (server !== undefined && request.url !== `${path}/`) {
      // Node.js closes an unwanted upgrade only while nobody listens for upgrades.
      if (server.listenerCount('upgrade') === 1) socket.destroy()
      return
    }
    const host = hostOf(request.socket)
    const client = clientOf(host, headOf('/', request.rawHeaders, head))
    const address = networkOf(client?.isTrusted === true ? client.address : host)
    webSockets.handleUpgrade(request, socket, head, opened =>
      router.accept(opened, address, request.headers.origin)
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
