/** What libp2p's listeners lack under Node.js to stand on a public address: they take whatever comes, and keep it. */
import type { EventEmitter } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Server, Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import type { Listener } from '@libp2p/interface'
import { webRtcHandshakesMax, webSocketBytesMax } from '../../core/limits.ts'
import { hostText } from './addresses.ts'
import type { Stranger } from './strangers.ts'
import type { Entrance, TransportFactory } from './transport-set.ts'
import { endedBy } from './web-sockets.ts'

/** The parts of libp2p's listeners that are needed here; only the one for WebSockets has the others. */
interface SocketListener extends Listener {
  readonly server: Server
  readonly wsServer?: WebSocketServer
  onUpgrade?: (request: IncomingMessage, socket: Duplex, head: Buffer) => void
  httpRequestHandler?: (request: IncomingMessage, response: ServerResponse) => void
}

/** The part of the package `ws` by which libp2p listens. */
interface WebSocketServer {
  readonly options: { maxPayload: number }
  handleUpgrade(
    request: IncomingMessage,
    socket: Duplex,
    head: Buffer,
    done: (socket: OpenWebSocket, request: IncomingMessage) => void
  ): void
}

interface OpenWebSocket extends EventEmitter {
  close(code?: number, reason?: string): void
  terminate(): void
}

/** Tells the entrance of each socket before anything is read from it: libp2p keeps silent ones at its WebSocket port for ever. */
export function guarded(factory: TransportFactory, entrance: Entrance): TransportFactory {
  return withListeners(factory, created => {
    const listener = created as SocketListener
    listener.server.on('connection', socket => watch(socket, entrance))
    guardUpgrades(listener, entrance)
  })
}

function withListeners(factory: TransportFactory, guard: (listener: Listener) => void): TransportFactory {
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

function watch(socket: Socket, entrance: Entrance): void {
  const stranger = entrance.came(hostText(socket.remoteAddress ?? ''), socket.remotePort ?? 0, () => socket.destroy())
  stranger.owesHandshake()
  socket.once('close', () => stranger.left())
  // Listening to what arrives would begin to read it.
  const push = socket.push.bind(socket)
  const early: Uint8Array[] = []
  const listen = (): void => {
    socket.push = (part: Uint8Array | null, encoding) => {
      if (part !== null) stranger.sent(part.length)
      return push(part, encoding)
    }
    for (const part of early.splice(0)) if (!socket.destroyed) push(part)
  }
  socket.push = (part: Uint8Array | null) => {
    // It hangs up before its turn.
    if (part === null) return socket.destroy().readable
    stranger.sent(part.length)
    if (early.push(part) === 1) stranger.speaks(listen)
    return true
  }
}

/**
 * Turns pages away that may not connect: any page that a browser shows may open a WebSocket to the machine that it runs on. And ends WebSockets that break
 * the rules: libp2p does not listen to their errors, which ends the process, and takes messages of 100 MiB. Whoever asks for anything else gets one answer.
 */
function guardUpgrades(listener: SocketListener, entrance: Entrance): void {
  const { wsServer, onUpgrade } = listener
  if (wsServer === undefined || onUpgrade === undefined) return
  wsServer.options.maxPayload = webSocketBytesMax
  listener.httpRequestHandler = ({ socket }, response) => {
    response.writeHead(400, { connection: 'close' })
    response.end('This port takes WebSockets only.\n', () => socket.destroy())
  }
  const handleUpgrade = wsServer.handleUpgrade.bind(wsServer)
  wsServer.handleUpgrade = (request, socket, head, done) =>
    handleUpgrade(request, socket, head, (opened, request) => {
      opened.on('error', () => opened.terminate())
      done(
        endedBy(opened, () => opened.terminate()),
        request
      )
    })
  listener.onUpgrade = (request, socket, head) => {
    if (entrance.isWelcome(request.headers.origin)) onUpgrade.call(listener, request, socket, head)
    else socket.end('HTTP/1.1 403 Forbidden\r\nConnection: close\r\n\r\n')
  }
}

/** The part of libp2p's listener for WebRTC that takes a request to connect. */
interface WebRtcListener extends Listener {
  readonly connections: ReadonlyMap<string, WebRtcConnection>
  incomingConnection(name: string, host: string, port: number, signal: AbortSignal): Promise<void>
}

interface WebRtcConnection extends EventTarget {
  readonly connectionState: string
  getStats(): Promise<ReadonlyMap<string, { readonly type: string; readonly bytesReceived?: number }>>
  close(): void
}

/** How often it is looked what a stranger has sent over WebRTC, as nothing tells of each message; and for how long: by then it is admitted, or ended. */
const lookMs = { every: 100, within: 20_000 } as const
/** Less than a socket has: here nothing tells a slow stranger from a silent one. */
const webRtcHandshakeMs = 10_000

/**
 * Bounds the connections that are being made over WebRTC: each packet that asks for one gives it a thread and a port for ten seconds, and its sender may be
 * invented. Who is turned away asks again by itself. Once the other end has answered it is a stranger like others.
 */
export function guardedWebRtc(factory: TransportFactory, entrance: Entrance): TransportFactory {
  return withListeners(factory, created => {
    const listener = created as WebRtcListener
    const incoming = listener.incomingConnection.bind(listener)
    let underWay = 0
    listener.incomingConnection = async (name, host, port, signal) => {
      const isKnown = listener.connections.has(`${host}:${port}:${name}`)
      if (isKnown || underWay >= webRtcHandshakesMax) return
      underWay += 1
      const late = new AbortController()
      const timer = setTimeout(() => late.abort(), webRtcHandshakeMs)
      try {
        await incoming(name, host, port, AbortSignal.any([signal, late.signal]))
      } finally {
        clearTimeout(timer)
        underWay -= 1
      }
      const connection = listener.connections.get(`${host}:${port}:${name}`)
      if (connection === undefined) return
      const stranger = entrance.came(hostText(host), port, () => connection.close())
      const looks = countBytes(connection, stranger)
      connection.addEventListener('connectionstatechange', () => {
        if (!['failed', 'disconnected', 'closed'].includes(connection.connectionState)) return
        clearInterval(looks)
        stranger.left()
      })
    }
  })
}

/** Tells what arrives for as long as the other end may be a stranger; it is given up after that. */
function countBytes(connection: WebRtcConnection, stranger: Stranger): NodeJS.Timeout {
  let before = 0
  const look = async (): Promise<void> => {
    const stats = [...(await connection.getStats()).values()]
    const bytes = stats.find(({ type }) => type === 'transport')?.bytesReceived ?? 0
    stranger.sent(bytes - before)
    before = bytes
  }
  const looks = setInterval(() => void look().catch(() => clearInterval(looks)), lookMs.every)
  setTimeout(() => clearInterval(looks), lookMs.within).unref()
  return looks.unref()
}
