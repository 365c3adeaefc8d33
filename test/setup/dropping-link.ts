/** A link to a port of this machine that drops all its connections whenever so many bytes have passed. */
import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'

export interface DroppingLink {
  readonly url: string
  /** In both directions, with those that a drop has cost. */
  readonly bytes: number
  readonly drops: number
  close(): void
}

export async function droppingLink(url: string, everyBytes: number): Promise<DroppingLink> {
  const sockets = new Set<Socket>()
  const server = createServer(near => {
    const far = connect(Number(new URL(url).port), '127.0.0.1')
    for (const [from, to] of [[near, far] as const, [far, near] as const]) {
      sockets.add(from)
      from.on('error', () => {}).on('close', () => (sockets.delete(from), to.end()))
      from.on('data', (data: Buffer) => {
        link.bytes += data.length
        if (link.bytes < (link.drops + 1) * everyBytes) return void to.write(data)
        link.drops += 1
        for (const socket of sockets) socket.destroy()
      })
    }
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const link = {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    bytes: 0,
    drops: 0,
    close: () => void server.close()
  }
  return link
}
