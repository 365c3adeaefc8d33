/**
 * Addresses that only strangers advertise. A dial to one proves that a peer acted on a stranger's
 * input.
 */
import { once } from 'node:events'
import { createServer, type AddressInfo } from 'node:net'

export interface Trap {
  readonly port: number
  /** The connections received. */
  readonly caught: readonly string[]
  close(): void
}

export async function openTrap(): Promise<Trap> {
  const caught: string[] = []
  const server = createServer(socket => {
    caught.push(`${socket.remoteAddress ?? ''}:${socket.remotePort ?? 0}`)
    socket.on('error', () => {})
    socket.destroy()
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  return { port: (server.address() as AddressInfo).port, caught, close: () => void server.close() }
}
