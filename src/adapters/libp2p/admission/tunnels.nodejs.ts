/**
 * Tunnels a WebSocket to the server that it is meant for. A tab that is a member must reach every
 * server, but a load balancer hands its WebSocket to any of them. So the tab names the peer in the
 * query: `/mesh/?to=12D3Koo…`.
 *
 * Say that Ada's tab dials server B, and the balancer hands the socket to server A. A sees B's id
 * in the query, connects to B, and only pipes the bytes both ways. The tab's handshake is with B.
 * So it is B that applies the limits for pending connections, and closes a socket that breaks them.
 */
import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { connect, type Socket } from 'node:net'
import { pipeline, type Duplex } from 'node:stream'
import { tunnelsMax } from '../../../dynamo/core/limits.ts'
import { headOf } from '../../net/request-head.nodejs.ts'
import { endpointOf, parseAddress } from '../addresses.ts'

const connectTimeoutMs = 2000
/** Two pipelines and the server's own listeners are more than Node.js allows without a warning. */
const socketListenersMax = 20

export class Tunnels {
  readonly #addressesOf: (peer: string) => readonly string[]
  readonly #open = new Set<Duplex>()

  /**
   * `addressesOf` returns a peer's addresses if it is another durable member, and none otherwise.
   */
  constructor(addressesOf: (peer: string) => readonly string[]) {
    this.#addressesOf = addressesOf
  }

  /**
   * Takes over a request that is meant for another server. Returns false if this peer should answer
   * it.
   */
  takes(request: IncomingMessage, client: Duplex, head: Buffer): boolean {
    const [path = '', query] = (request.url ?? '').split('?')
    const addresses = this.#addressesOf(new URLSearchParams(query).get('to') ?? '')
    if (addresses.flatMap(plainWebSocketEndpoints).length === 0) return false
    client.once('close', () => this.#open.delete(client))
    if (this.#open.add(client).size > tunnelsMax) client.destroy()
    // The query is left out, so the other peer does not pass the request on again.
    else void passOn(client, addresses, headOf(path, request.rawHeaders, head))
    return true
  }

  closeAll(): void {
    for (const socket of this.#open) socket.destroy()
  }
}

interface Endpoint {
  readonly host: string
  readonly port: number
}

/**
 * Returns the endpoint of a direct WebSocket address without TLS. An address with TLS is that of a
 * proxy, which might lead back here.
 */
function plainWebSocketEndpoints(text: string): readonly Endpoint[] {
  const address = parseAddress(text)
  if (address === undefined || address.relay !== undefined || !/\/tcp\/\d+\/ws(\/|$)/.test(text))
    return []
  const [host, port] = endpointOf(address.multiaddr)
  return [{ host, port: Number(port) }]
}

/** Sends `start` to the first of the addresses that answers, and then passes all bytes both ways. */
export async function passOn(
  client: Duplex,
  addresses: readonly string[],
  start: Buffer
): Promise<void> {
  client.setMaxListeners(socketListenersMax)
  client.pause().on('error', () => client.destroy())
  for (const endpoint of addresses.flatMap(plainWebSocketEndpoints)) {
    const upstream = client.destroyed ? undefined : await connected(endpoint)
    if (upstream === undefined) continue
    const end = (): void => [upstream, client].forEach(socket => socket.destroy())
    // `pipeline` throws if the client has left while the connection was made.
    if (client.destroyed) return end()
    upstream.write(start)
    pipeline(client, upstream, end)
    pipeline(upstream, client, end)
    return
  }
  client.end('HTTP/1.1 502 Bad Gateway\r\nConnection: close\r\n\r\n', () => client.destroy())
}

async function connected(endpoint: Endpoint): Promise<Socket | undefined> {
  const socket = connect({ ...endpoint, noDelay: true })
  try {
    await once(socket, 'connect', { signal: AbortSignal.timeout(connectTimeoutMs) })
    return socket
  } catch {
    socket.destroy()
    return undefined
  }
}
