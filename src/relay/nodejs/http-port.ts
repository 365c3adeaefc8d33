/** Opens the HTTP server of a relay that has a port of its own, and limits its sockets. */
import { once } from 'node:events'
import { createServer, type RequestListener, type Server } from 'node:http'
import type { Socket } from 'node:net'
import { listenFailure } from '../../adapters/net/failure-texts.ts'
import { networkOf } from '../../adapters/net/ip-addresses.ts'
import { amongProxies } from '../../adapters/net/proxies.nodejs.ts'
import { Multimap } from '../../dynamo/core/containers/multimap.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { strangersMax, strangersOfHostMax } from '../../dynamo/core/limits.ts'
import { hostOf } from './client-address.ts'
import type { RelaySettings } from './options.ts'

const requestTimeoutMs = 10_000

/** Resolves when the server is listening. Rejects with `ERR_LISTEN`. */
export async function openPort(
  settings: RelaySettings,
  listener: RequestListener
): Promise<Server> {
  const { host, port } = settings
  const server = createServer(
    { requestTimeout: requestTimeoutMs, connectionsCheckingInterval: requestTimeoutMs },
    listener
  )
  // Without mailboxes, each connection serves one small request. With mailboxes, a connection
  // serves many, and an upload on a slow link may take minutes. So the timeout for a whole request
  // is off, and the routes for mailboxes and files time a body by its progress. The timeout for the
  // headers stays on. Any other route closes the connection after its answer.
  if (settings.mailboxes === undefined) server.maxRequestsPerSocket = 1
  else server.requestTimeout = 0
  server.timeout = requestTimeoutMs
  limitSockets(server, settings)
  await once(server.listen(port, host), 'listening').catch((cause: unknown) => {
    const message = `The relay cannot listen on port ${port} of ${host}: ${listenFailure(cause)}.`
    throw new StoreError('ERR_LISTEN', message, { cause })
  })
  // A failed accept must not end the process.
  return server.on('error', () => {})
}

/**
 * Limits the TCP sockets, in total and for each address. The relay's settings give a maximum of
 * connected peers. The limits on sockets are derived from that: they allow all sockets of so many
 * peers, plus a margin for sockets that are not admitted yet (*strangers*). So a full relay can
 * still accept a socket and say that it is full.
 */
function limitSockets(server: Server, { limits, proxies, mailboxes }: RelaySettings): void {
  const isProxy = amongProxies(proxies)
  const sockets = new Multimap<Socket>()
  // With mailboxes, a peer has two more sockets: a WebSocket for its mailbox, and a connection for
  // HTTP requests.
  const socketsOfPeer = mailboxes === undefined ? 1 : 3
  server.maxConnections = socketsOfPeer * limits.connectionsMax + strangersMax
  const addressSocketsMax = socketsOfPeer * limits.addressConnectionsMax + strangersOfHostMax
  server.on('connection', socket => {
    if (isProxy(hostOf(socket))) return
    const address = networkOf(hostOf(socket))
    sockets.add(address, socket)
    socket.once('close', () => sockets.delete(address, socket))
    if (sockets.get(address).size > addressSocketsMax) socket.destroy()
  })
}
