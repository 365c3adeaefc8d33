/**
 * Hardens libp2p's Node.js listeners for public addresses. By default they accept every connection
 * and keep it open. Here each inbound connection is reported to the `Entrance` (`entrance.ts`),
 * which limits it while it is *pending*, that is, until its peer is admitted.
 *
 * There is one guard for each transport: TCP, WebSockets and WebRTC. A guard patches private fields
 * of libp2p's listener, and `requiredPart` throws if the installed libp2p lacks one of them. For
 * each socket, the entrance returns a `PendingConnection`. The guard tells it of the bytes that
 * arrive (`sent`) and of the socket's end (`left`), and waits in its queue before the costly
 * handshake may begin.
 */
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http'
import type { ListenOptions, Server, Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import type { Listener } from '@libp2p/interface'
import { webRtcHandshakesMax, webSocketBytesMax } from '../../../dynamo/core/limits.ts'
import { endpointOf } from '../addresses.ts'
import { peerListPath } from '../peer-list.ts'
import { requiredPart } from '../patches/private-parts.ts'
import { requiredMemberParts } from '../patches/member-parts.ts'
import { HandedSockets } from './handed-sockets.nodejs.ts'
import { clientsBehind, type ClientOf } from '../../net/proxies.nodejs.ts'
import { hostText } from '../../net/ip-addresses.ts'
import type { PendingConnection } from './pending-connections.ts'
import type { Entrance, TransportFactory } from '../transport-set.ts'
import { Tunnels } from './tunnels.nodejs.ts'

/** The part of libp2p's listeners that accepts sockets. */
interface SocketListener {
  readonly server: Server
}

/** The parts of libp2p's listener for WebSockets that take HTTP requests. */
interface WebSocketListener extends SocketListener {
  readonly wsServer: unknown
  onUpgrade: (request: IncomingMessage, socket: Duplex, head: Buffer) => void
  httpRequestHandler: (request: IncomingMessage, response: ServerResponse) => void
}

/** The part of the package `ws` by which libp2p listens. */
interface WebSocketServer {
  readonly options: unknown
}

/** Reports each socket to the entrance before it is read. */
export function guardedTcp(factory: TransportFactory, entrance: Entrance): TransportFactory {
  return withListeners(factory, created => {
    const { server } = requiredPart<SocketListener>(requiredMemberParts.tcpListener, created)
    bindFreePortExclusively(server)
    server.on('connection', socket => trackPending(socket, entrance))
  })
}

/**
 * Reports each WebSocket to the entrance, which closes a silent one, and guards the HTTP
 * requests. `onListening` gets the object that accepts sockets from another HTTP server.
 */
export function guardedWebSockets(
  factory: TransportFactory,
  entrance: Entrance,
  onListening?: (handed: HandedSockets) => void
): TransportFactory {
  return withListeners(factory, created => {
    const listener = requiredPart<WebSocketListener>(requiredMemberParts.webSocketListener, created)
    const clientOf = clientsBehind(entrance.proxies ?? [])
    const pendingBySocket = new WeakMap<Duplex, PendingConnection>()
    const tunnels = new Tunnels(peer => entrance.edgeAddresses?.(peer) ?? [])
    // Another HTTP server of this process, such as an app's, can hand over its WebSockets. They are
    // passed to libp2p's listener as if they had come to the peer's own port.
    const handed = new HandedSockets(entrance, clientOf, (request, socket, head, pending) => {
      pendingBySocket.set(socket, pending)
      listener.onUpgrade(request, socket, head)
    })
    created.addEventListener('listening', () => onListening?.(handed))
    const close = created.close.bind(created)
    created.close = () => {
      tunnels.closeAll()
      handed.close()
      return close()
    }
    bindFreePortExclusively(listener.server)
    listener.server.on('connection', socket =>
      pendingBySocket.set(socket, trackPending(socket, entrance, clientOf))
    )
    const wsServer = requiredPart<WebSocketServer>(
      requiredMemberParts.webSocketServer,
      listener.wsServer
    )
    limitMessages(wsServer)
    guardHttpRequests(listener, entrance)
    guardUpgrades(listener, entrance, (request, socket, head) => {
      // This socket has skipped the queue for handshakes, so it may not become a WebSocket. The
      // expression closes the socket, and is true, so libp2p does not get the upgrade.
      if (listReaders.has(socket)) return socket.destroy().destroyed
      // A WebSocket that is meant for another server is tunnelled there, and stops being pending.
      const isPassedOn = tunnels.takes(request, socket, head)
      if (isPassedOn) pendingBySocket.get(socket)?.left()
      return isPassedOn
    })
  })
}

/**
 * Binds port 0 exclusively. Otherwise all workers of `node:cluster` that ask for a free port get
 * the same one, and share its connections. Under PM2, those are even the workers of different apps.
 */
function bindFreePortExclusively(server: Server): void {
  const listen = server.listen.bind(server)
  server.listen = ((options: ListenOptions, done?: () => void) =>
    listen({ ...options, exclusive: Number(options.port) === 0 }, done)) as Server['listen']
}

function withListeners(
  factory: TransportFactory,
  guard: (listener: Listener) => void
): TransportFactory {
  return components => {
    const transport = factory(components)
    const createListener = transport.createListener.bind(transport)
    transport.createListener = options => {
      const listener = createListener(options)
      guard(listener)
      return listener
    }
    return transport
  }
}

/**
 * The sockets whose first request was for `dynamesh.json`, the *list of peers* that tells a client
 * which addresses to dial. Serving the list needs no cryptography, so these sockets skip the rate
 * limit of handshakes. Every client fetches the list before it reconnects, so after a restart that
 * limit would slow down the return of all clients. Such a socket may not become a WebSocket later,
 * or it would get a handshake without having queued for it.
 */
const listReaders = new WeakSet<Duplex>()

function asksForList(firstBytes: Uint8Array): boolean {
  const [method, path] = Buffer.from(firstBytes.subarray(0, 1024)).toString('latin1').split(' ', 2)
  return method === 'GET' && path?.endsWith(peerListPath) === true
}

/**
 * Counts a socket's bytes as a pending connection, and holds them back until its handshake may
 * begin. `clientOf` finds the client behind a proxy, and only the WebSocket port has one.
 */
function trackPending(socket: Socket, entrance: Entrance, clientOf?: ClientOf): PendingConnection {
  const host = hostText(socket.remoteAddress ?? '')
  const pending = entrance.accept(host, socket.remotePort ?? 0, () => socket.destroy())
  pending.startTimeouts()
  socket.once('close', () => pending.left())
  // A `data` listener would start consuming the stream, so wrap `push` instead.
  const push = socket.push.bind(socket)
  const heldBack: Uint8Array[] = []
  const release = (): void => {
    socket.push = (part: Uint8Array | null, encoding) => {
      if (part !== null) pending.sent(part.length)
      return push(part, encoding)
    }
    for (const part of heldBack.splice(0)) if (!socket.destroyed) push(part)
  }
  // Until `release` replaces it, this `push` holds all bytes back.
  socket.push = (part: Uint8Array | null) => {
    // The client hung up while it was queued. The expression closes the socket, and is false.
    if (part === null) return socket.destroy().readable
    pending.sent(part.length)
    // Only the first bytes decide how the socket goes on. Later ones wait with them.
    heldBack.push(part)
    if (heldBack.length > 1) return true
    if (clientOf !== undefined && asksForList(part)) {
      listReaders.add(socket)
      release()
    } else pending.queueHandshake(release, clientOf?.(host, part))
    return true
  }
  return pending
}

const unwelcomeText = 'This peer serves only its own machine. Its log says why.\n'
const peerListHeaders = {
  'content-type': 'application/json',
  'cache-control': 'no-store',
  'access-control-allow-origin': '*'
}

/** Lowers the size limit of a WebSocket message, which is 100 MiB in libp2p. */
function limitMessages(wsServer: WebSocketServer): void {
  requiredPart<{ maxPayload: number }>(
    requiredMemberParts.webSocketOptions,
    wsServer.options
  ).maxPayload = webSocketBytesMax
}

/** Gives a plain HTTP request a single response, which is the list of peers or a refusal. */
function guardHttpRequests(listener: WebSocketListener, entrance: Entrance): void {
  listener.httpRequestHandler = (request, response) => {
    const answer = (status: number, headers: OutgoingHttpHeaders, text: string): void =>
      void response
        .writeHead(status, { ...headers, connection: 'close' })
        .end(text, () => request.socket.destroy())
    if (!entrance.isWelcome(request)) answer(403, {}, unwelcomeText)
    // Only the end of the path is compared, because a proxy may serve the peer below a path of its
    // own, as in `/edge1/dynamesh.json`.
    else if (request.url?.endsWith(peerListPath) === true && entrance.peerList !== undefined)
      answer(200, peerListHeaders, entrance.peerList())
    else {
      // A request with this key was meant as a WebSocket, but has lost its Upgrade header.
      if (request.headers['sec-websocket-key'] !== undefined) entrance.missedUpgrade?.()
      answer(400, {}, 'This port takes WebSockets only.\n')
    }
  }
}

/**
 * Rejects the upgrades that the entrance does not allow. libp2p gets each other upgrade, unless
 * `intercept` returns true.
 */
function guardUpgrades(
  listener: WebSocketListener,
  entrance: Entrance,
  intercept: Tunnels['takes']
): void {
  const { onUpgrade } = listener
  listener.onUpgrade = (request, socket, head) => {
    if (!entrance.isWelcome(request))
      socket.end(`HTTP/1.1 403 Forbidden\r\nConnection: close\r\n\r\n${unwelcomeText}`)
    else if (!intercept(request, socket, head)) onUpgrade.call(listener, request, socket, head)
  }
}

/** The part of libp2p's listener for WebRTC that takes a request to connect. */
interface WebRtcListener {
  readonly connections: ReadonlyMap<string, WebRtcConnection>
  incomingConnection(...request: WebRtcRequest): Promise<void>
}

/** A STUN request. A *ufrag* is the user name by which ICE knows one end of a connection. */
type WebRtcRequest = [
  ownPort: number,
  serverUfrag: string,
  clientUfrag: string,
  clientPassword: string | undefined,
  host: string,
  port: number,
  signal: AbortSignal
]

interface WebRtcConnection extends EventTarget {
  readonly connectionState: string
  getStats(): Promise<
    ReadonlyMap<string, { readonly type: string; readonly bytesReceived?: number }>
  >
  close(): void
}

/**
 * WebRTC has no event here for each message that arrives, so the bytes of a pending connection are
 * counted by polling its statistics. That happens `every` 100 ms, and ends after `within`, by which
 * time the peer is admitted or disconnected.
 */
const pollMs = { every: 100, within: 20_000 } as const
/**
 * The longest time for a WebRTC handshake. A TCP socket has two timeouts: a short one for a peer
 * that sends nothing, and a longer one for a slow handshake. In a WebRTC handshake, a silent peer
 * cannot be told from a slow one, so this one limit must serve for both.
 */
const webRtcHandshakeMs = 10_000

/**
 * Limits pending WebRTC connections. A connection begins with one UDP packet, whose source address
 * may be forged, and which costs this peer a thread and a port for ten seconds. So only a few
 * handshakes run at a time, and further packets are ignored. An honest client sends its packet
 * again by itself. Once a client has answered, its address is proven, and the usual limits for
 * pending connections apply.
 */
export function guardedWebRtc(factory: TransportFactory, entrance: Entrance): TransportFactory {
  /**
   * The ports that this transport has bound. The listeners for IPv4 and IPv6 share a port, so the
   * second must not check that it is free.
   */
  const ownPorts = new Set<string>()
  return withListeners(factory, created => {
    const listen = created.listen.bind(created)
    created.listen = async address => {
      const [host, port] = endpointOf(address)
      if (!ownPorts.has(port)) await mustBeFree(host, Number(port))
      ownPorts.add(port)
      return listen(address)
    }
    const listener = requiredPart<WebRtcListener>(requiredMemberParts.webRtcListener, created)
    const incoming = listener.incomingConnection.bind(listener)
    let handshakesInProgress = 0
    listener.incomingConnection = async (...request) => {
      const [ownPort, serverUfrag, clientUfrag, password, host, port, signal] = request
      const key = `${host}:${port}:${serverUfrag}:${clientUfrag}`
      const isKnown = listener.connections.has(key)
      if (isKnown || handshakesInProgress >= webRtcHandshakesMax) return
      handshakesInProgress += 1
      const timeout = new AbortController()
      const timer = setTimeout(() => timeout.abort(), webRtcHandshakeMs)
      try {
        const ended = AbortSignal.any([signal, timeout.signal])
        await incoming(ownPort, serverUfrag, clientUfrag, password, host, port, ended)
      } finally {
        clearTimeout(timer)
        handshakesInProgress -= 1
      }
      const connection = listener.connections.get(key)
      if (connection !== undefined) trackPendingWebRtc(connection, entrance, host, port)
    }
  })
}

/** Counts a WebRTC connection as pending, until it ends or its peer is admitted. */
function trackPendingWebRtc(
  connection: WebRtcConnection,
  entrance: Entrance,
  host: string,
  port: number
): void {
  const pending = entrance.accept(hostText(host), port, () => connection.close())
  const polling = countBytes(connection, pending)
  connection.addEventListener('connectionstatechange', () => {
    if (!['failed', 'disconnected', 'closed'].includes(connection.connectionState)) return
    clearInterval(polling)
    pending.left()
  })
}

/** Throws if a UDP port cannot be bound. libp2p would not say why. */
async function mustBeFree(host: string, port: number): Promise<void> {
  const socket = createSocket(host.includes(':') ? 'udp6' : 'udp4')
  try {
    await once(socket.bind(port, host), 'listening')
  } finally {
    await once(socket.close(), 'close')
  }
}

/** Reports received bytes for as long as the other end may still be unauthenticated. */
function countBytes(connection: WebRtcConnection, pending: PendingConnection): NodeJS.Timeout {
  let before = 0
  const poll = async (): Promise<void> => {
    const stats = [...(await connection.getStats()).values()]
    const bytes = stats.find(({ type }) => type === 'transport')?.bytesReceived ?? 0
    pending.sent(bytes - before)
    before = bytes
  }
  const polling = setInterval(() => void poll().catch(() => clearInterval(polling)), pollMs.every)
  setTimeout(() => clearInterval(polling), pollMs.within).unref()
  return polling.unref()
}
