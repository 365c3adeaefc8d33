/**
 * Patches how libp2p's WebSocket transport opens a socket, in three ways:
 *
 * - It can open the socket at a path, for a server that a proxy serves at a URL such as
 *   `https://shop.example/mesh`.
 * - It can take over a socket that a page has opened ahead of time (`../early-dial.ts`).
 * - It closes a socket at once when its dial is aborted. Chromium opens only one WebSocket at a
 *   time to a host, so one that gets no answer would hold up all others for minutes. Under Node.js
 *   it would keep the process alive.
 */
import type { Transport } from '@libp2p/interface'
import { webSockets } from '@libp2p/websockets'
import type { Multiaddr } from '@multiformats/multiaddr'
import { multiaddrToUri } from '@multiformats/multiaddr-to-uri'
import type { EarlyDial } from '../early-dial.ts'
import { requiredPart, requiredParts } from './private-parts.ts'
import type { TransportFactory } from '../transport-set.ts'

/** The part of libp2p's transport that opens a socket. */
interface Connecting extends Transport {
  _connect(address: Multiaddr, options?: { readonly signal?: AbortSignal }): Promise<WebSocket>
}

/**
 * `paths` has the path of each origin that was joined by its URL. A multiaddr with a path would not
 * pass libp2p's filters.
 */
export function patchedWebSockets(
  paths: ReadonlyMap<string, string> = new Map(),
  early?: EarlyDial
): TransportFactory {
  // libp2p's timeout for handshakes is off, because `../admission/pending-connections.ts` has its
  // own. libp2p's would also end a socket that this server only tunnels to another server. The
  // handshake on such a socket is with the other server, so libp2p here never sees it finish.
  const create = webSockets({ inboundHandshakeTimeout: 0 })
  return components => {
    const transport = requiredPart<Connecting>(requiredParts.webSocketTransport, create(components))
    transport._connect = async (address, options) => {
      const origin = multiaddrToUri(address)
      const path = paths.get(origin)
      const peer = address.getComponents().find(({ name }) => name === 'p2p')?.value
      // Behind a load balancer, the socket may reach any server of the cluster. `?to=` names the
      // wanted peer, so that whichever server gets the socket can tunnel it to that peer.
      const query = peer === undefined ? '' : `?to=${peer}`
      const atRoot = (): Promise<WebSocket> => openSocket(origin, options?.signal, early)
      if (path === undefined) return atRoot()
      // If no socket opens at the path, the root is tried. The path comes from the URL of
      // `dynamesh.json`, the file that lists a server's addresses. A proxy may serve that file
      // below a path, and still take WebSockets only at its root.
      const fallback = path === '/' ? undefined : atRoot
      return openSocket(origin + path + query, options?.signal).catch(fallback)
    }
    return transport
  }
}

function openSocket(
  address: string,
  signal: AbortSignal | undefined,
  early?: EarlyDial
): Promise<WebSocket> {
  signal?.throwIfAborted()
  const socket = early?.takeSocket(address) ?? new WebSocket(address)
  socket.binaryType = 'arraybuffer'
  if (socket.readyState === WebSocket.OPEN) return Promise.resolve(socket)
  const { promise, resolve, reject } = Promise.withResolvers<WebSocket>()
  const giveUp = (): void => {
    socket.close()
    reject(new Error(`No WebSocket could be opened to ${address}`))
  }
  socket.addEventListener('open', () => resolve(socket), { once: true })
  socket.addEventListener('error', giveUp, { once: true })
  signal?.addEventListener('abort', giveUp, { once: true })
  return promise.finally(() => {
    socket.removeEventListener('error', giveUp)
    signal?.removeEventListener('abort', giveUp)
  })
}
