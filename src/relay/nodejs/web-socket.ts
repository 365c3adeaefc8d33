/** Adapts a socket of the package `ws` to the interfaces in `transport/socket.ts`. */
import type { WebSocket } from 'ws'
import type { HostSocket, SocketHandler } from '../transport/socket.ts'

/** `accept` returns the handler of the socket's events, or `undefined` if it refuses the socket. */
export function serveSocket(
  socket: WebSocket,
  accept: (socket: HostSocket) => SocketHandler | undefined
): void {
  socket.on('error', () => socket.terminate())
  const handler = accept({
    get isOpen() {
      return socket.readyState === socket.OPEN
    },
    get bufferedBytes() {
      return socket.bufferedAmount
    },
    send: (data, sent) => socket.send(data, sent),
    close: status => socket.close(status),
    terminate: () => socket.terminate()
  })
  if (handler === undefined) return
  socket.on('message', (data: Buffer, isBinary) => handler.received(data, isBinary))
  socket.on('pong', data => handler.receivedControl(data.length))
  // The server has turned off the automatic pongs of `ws`. Eve could send pings and never read, and
  // her pongs would fill the relay's memory. So a ping is answered only while nothing waits to be
  // sent. `receivedControl` counts the ping, and returns false if that exceeds a limit.
  socket.on('ping', data => {
    if (handler.receivedControl(data.length) && socket.bufferedAmount === 0) socket.pong(data)
  })
  socket.once('close', () => handler.closed())
}
