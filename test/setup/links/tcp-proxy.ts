/** A TCP proxy on loopback, for links that delay, alter, count or lose what passes. */
import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'

export interface TcpProxy {
  readonly port: number
  /** Closes the current connections. New ones are still taken. */
  readonly drop: () => void
  /** The current piped connections stay open, and pass nothing on, not even their end. */
  readonly silence: () => void
  readonly close: () => void
}

const host = '127.0.0.1'

export function pipeBothWays(client: Socket, server: Socket): void {
  client.pipe(server).pipe(client)
}

/**
 * `target` is a port, or picks one for each connection. `carry` moves the bytes of a connection.
 * When one end closes, the proxy closes the other.
 */
export async function tcpProxy(
  target: number | (() => number),
  carry: (client: Socket, server: Socket) => void = pipeBothWays
): Promise<TcpProxy> {
  const sockets = new Set<Socket>()
  const silenced = new WeakSet<Socket>()
  const follow = (socket: Socket, otherEnd: Socket): void => {
    sockets.add(socket)
    // A close follows each error.
    socket.on('error', () => undefined)
    socket.on('close', () => {
      sockets.delete(socket)
      if (!silenced.has(socket)) otherEnd.destroySoon()
    })
  }
  const listener = createServer({ noDelay: true }, client => {
    const port = typeof target === 'number' ? target : target()
    const server = connect({ host, port, noDelay: true })
    follow(client, server)
    follow(server, client)
    carry(client, server)
  })
  await once(listener.listen(0, host), 'listening')
  const drop = (): void => {
    for (const socket of sockets) socket.destroy()
  }
  return {
    port: (listener.address() as AddressInfo).port,
    drop,
    silence: () => {
      for (const socket of sockets) silenced.add(socket.unpipe().resume())
    },
    close: () => {
      listener.close()
      drop()
    }
  }
}
