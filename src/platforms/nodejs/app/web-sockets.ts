/**
 * Passes a WebSocket that has arrived at the app's own HTTP port on to a peer. That is the peer of
 * this process or, if this app server stores nothing, that of another server. The request is
 * stripped to what the peer needs. That includes the client's address, by which the peer applies
 * its limits for unauthenticated connections.
 */
import type { IncomingMessage } from 'node:http'
import type { Duplex } from 'node:stream'
import type { HandedRequest } from '../../../adapters/libp2p/admission/handed-sockets.nodejs.ts'
import { passOn } from '../../../adapters/libp2p/admission/tunnels.nodejs.ts'
import { headOf } from '../../../adapters/net/request-head.nodejs.ts'

/**
 * The only headers that are passed on. The peer needs no others, and a login's cookie must stay
 * with the app.
 */
const passedHeaders = ['sec-websocket-key', 'sec-websocket-version', 'sec-websocket-protocol']
/**
 * A client can put anything into `X-Forwarded-For`, and each proxy appends the address that it
 * sees. The peer reads only a bounded start of the request, so a client's long header could push
 * the proxies' addresses out of it. Therefore only the end of the header is passed on.
 */
const forwardedBytesMax = 1024

/**
 * Tunnels a WebSocket to a server at one of `addresses`. An app server that stores nothing does
 * that for its devices.
 */
export function passWebSocket(
  request: IncomingMessage,
  socket: Duplex,
  head: Buffer,
  addresses: readonly string[]
): Promise<void> {
  const { url, headers } = requestForPeer(request)
  return passOn(socket, addresses, headOf(url, Object.entries(headers).flat(), head))
}

export function requestForPeer({
  url = '',
  headers,
  socket: { remoteAddress }
}: IncomingMessage): HandedRequest {
  // Behind a load balancer, a member names the server that it wants in the query `to`. Only that
  // part of the URL is passed on.
  const [query = ''] = /\?to=\w{1,128}$/.exec(url) ?? []
  // A proxy on a Unix socket has no address, and is on this machine.
  const hops = [headers['x-forwarded-for'] ?? [], remoteAddress ?? '127.0.0.1'].flat()
  const fixedHeaders = {
    'x-forwarded-for': hops.join(', ').slice(-forwardedBytesMax),
    host: 'localhost',
    connection: 'upgrade',
    upgrade: 'websocket'
  }
  const passed = passedHeaders
    .filter(name => name in headers)
    .map(name => [name, String(headers[name])] as const)
  return { url: `/${query}`, headers: { ...fixedHeaders, ...Object.fromEntries(passed) } }
}
