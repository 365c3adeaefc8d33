/** A link to a port of this machine that drops all its connections whenever so many bytes have passed. */
import { tcpProxy } from './tcp-proxy.ts'

export interface DroppingLink {
  readonly url: string
  /** In both directions, with those that a drop has cost. */
  readonly bytes: number
  readonly drops: number
  close(): void
}

export async function droppingLink(url: string, everyBytes: number): Promise<DroppingLink> {
  const proxy = await tcpProxy(Number(new URL(url).port), (near, far) => {
    for (const [from, to] of [[near, far] as const, [far, near] as const]) {
      from.on('data', (data: Buffer) => {
        link.bytes += data.length
        if (link.bytes < (link.drops + 1) * everyBytes) return void to.write(data)
        link.drops += 1
        proxy.drop()
      })
    }
  })
  const link = {
    url: `http://127.0.0.1:${proxy.port}`,
    bytes: 0,
    drops: 0,
    close: proxy.close
  }
  return link
}
