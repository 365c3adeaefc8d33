/** The HTTP server of a relay that has a port of its own. */
import { once } from 'node:events'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { hostText } from '../../../adapters/libp2p/addresses.ts'
import { addressOf, amongProxies } from '../../../adapters/libp2p/admission/proxies.nodejs.ts'
import { networkOf } from '../../../adapters/libp2p/admission/pending-connections.ts'
import { listenFailure } from '../../../adapters/libp2p/listening.ts'
import { relayService } from '../../../adapters/libp2p/rendezvous/wire.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { strangersMax, strangersOfHostMax } from '../../../dynamo/core/limits.ts'
import { Multimap } from './multimap.ts'
import type { RelaySettings } from './options.ts'

const requestTimeoutMs = 10_000

/** Throws `ERR_LISTEN`. */
export async function openPort(settings: RelaySettings, metrics: () => string): Promise<Server> {
  const { host, port } = settings
  const server = createServer(
    { requestTimeout: requestTimeoutMs, connectionsCheckingInterval: requestTimeoutMs },
    (request, response) => answer(request, response, metrics)
  )
  server.maxRequestsPerSocket = 1
  server.timeout = requestTimeoutMs
  limitSockets(server, settings)
  await once(server.listen(port, host), 'listening').catch((cause: unknown) => {
    const message = `The relay cannot listen on port ${port} of ${host}: ${listenFailure(cause)}.`
    throw new StoreError('ERR_LISTEN', message, { cause })
  })
  // A failed accept must not end the process.
  return server.on('error', () => {})
}

/** The IP address at the other end of a socket. A Unix socket is on this machine. */
export function hostOf({ remoteAddress = '127.0.0.1' }: Socket): string {
  return hostText(addressOf(remoteAddress))
}

/** There are more sockets than connections, so that a full relay can still say that it is full. */
function limitSockets(server: Server, { limits, proxies }: RelaySettings): void {
  const isProxy = amongProxies(proxies)
  const sockets = new Multimap<Socket>()
  server.maxConnections = limits.connectionsMax + strangersMax
  server.on('connection', socket => {
    if (isProxy(hostOf(socket))) return
    const address = networkOf(hostOf(socket))
    sockets.add(address, socket)
    socket.once('close', () => sockets.delete(address, socket))
    if (sockets.get(address).size > limits.addressConnectionsMax + strangersOfHostMax)
      socket.destroy()
  })
}

function answer(
  { method, url = '' }: IncomingMessage,
  response: ServerResponse,
  metrics: () => string
): void {
  const [path = ''] = url.split('?', 1)
  const send = (status: number, body: string, type = 'text/plain'): void =>
    void response.writeHead(status, { 'content-type': type, connection: 'close' }).end(body)
  if (method !== 'GET' && method !== 'HEAD') return send(405, 'Only GET is served.\n')
  if (path === '/metrics') return send(200, metrics(), 'text/plain; version=0.0.4; charset=utf-8')
  // A proxy may pass on the path that the relay stands behind.
  if (!path.endsWith('/health'))
    return send(404, 'This is a dynamesh relay. It has WebSockets, /health and /metrics.\n')
  response.setHeader('access-control-allow-origin', '*')
  send(200, `${JSON.stringify({ service: relayService, healthy: true })}\n`, 'application/json')
}
