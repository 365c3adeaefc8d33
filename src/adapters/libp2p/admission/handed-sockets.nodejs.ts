/**
 * Accepts WebSockets that another HTTP server of this process *hands* over, such as that of an app,
 * after it has read their request. Each is passed to libp2p's listener as if it had come to the
 * peer's own port, with the same connection and rate limits for unauthenticated peers.
 *
 * Those limits are kept by the `Entrance`, which counts a connection as *pending* until its peer is
 * admitted. `ClientOf` reads from a request's first bytes which client is behind a proxy.
 */
import type { IncomingMessage } from 'node:http'
import type { Duplex } from 'node:stream'
import type { Entrance } from '../transport-set.ts'
import type { ClientOf } from '../../net/proxies.nodejs.ts'
import { headOf } from '../../net/request-head.nodejs.ts'
import type { PendingConnection } from './pending-connections.ts'

/**
 * A request as a proxy on this machine would pass it on. Its `x-forwarded-for` names the client.
 */
export interface HandedRequest {
  readonly url: string
  readonly headers: Readonly<Record<string, string>>
}

type Upgrade = (
  request: IncomingMessage,
  socket: Duplex,
  head: Buffer,
  pending: PendingConnection
) => void

/**
 * Pending connections are identified by address and port, and a Unix socket has neither. So each
 * handed socket gets a made-up port at this address, from which no real connection comes.
 */
const remoteAddress = '127.0.0.0'
const portsMax = 65_535

export class HandedSockets {
  readonly #entrance: Entrance
  readonly #clientOf: ClientOf
  readonly #upgrade: Upgrade
  readonly #byPort = new Map<number, Duplex>()
  #lastPort = 0
  #isClosed = false

  constructor(entrance: Entrance, clientOf: ClientOf, upgrade: Upgrade) {
    this.#entrance = entrance
    this.#clientOf = clientOf
    this.#upgrade = upgrade
  }

  /** The number of pending connections that have recently sent bytes, at all ports of the peer. */
  get pendingConnections(): number {
    return this.#entrance.pendingConnections
  }

  take({ url, headers }: HandedRequest, socket: Duplex, head: Buffer): void {
    const end = (): void => void socket.destroy()
    socket.on('error', end)
    if (this.#isClosed || socket.destroyed || this.#byPort.size === portsMax) return end()
    const remotePort = this.#portFor(socket)
    const pending = this.#entrance.accept(remoteAddress, remotePort, end)
    const rawHeaders = Object.entries(headers).flat()
    const request = {
      method: 'GET',
      url,
      headers,
      rawHeaders,
      destroy: end,
      socket: { remoteAddress, remotePort }
    }
    // The other server has consumed the request's bytes, so they are rebuilt here, to be counted
    // and to find the client in them.
    const firstBytes = headOf(url, rawHeaders, head)
    // The handshake waits in a queue, for the rate limit. Until `upgrade` runs, the bytes that
    // arrive are counted against the limits, and held back for it.
    const heldBack = [head]
    const hold = (part: Buffer): void => void heldBack.push(part)
    const count = (part: Buffer): void => pending.sent(part.length)
    const upgrade = (): void => {
      if (socket.destroyed) return
      // The upgrade puts the held bytes back into the socket. The listeners are removed first, or
      // they would consume those bytes before the WebSocket does.
      socket.off('data', count).off('data', hold).off('end', end)
      this.#upgrade(
        request as unknown as IncomingMessage,
        socket,
        Buffer.concat(heldBack.splice(0)),
        pending
      )
      socket.on('data', count)
    }
    socket.once('close', () => pending.left()).once('end', end)
    socket.on('data', count).on('data', hold)
    pending.startTimeouts()
    pending.sent(firstBytes.length)
    // The client is looked up as if a proxy on this machine had sent the request. The made-up
    // `remoteAddress` only identifies the connection.
    pending.queueHandshake(upgrade, this.#clientOf('127.0.0.1', firstBytes))
  }

  close(): void {
    this.#isClosed = true
    for (const socket of this.#byPort.values()) socket.destroy()
  }

  #portFor(socket: Duplex): number {
    do this.#lastPort = (this.#lastPort % portsMax) + 1
    while (this.#byPort.has(this.#lastPort))
    const port = this.#lastPort
    this.#byPort.set(port, socket)
    socket.once('close', () => this.#byPort.delete(port))
    return port
  }
}
