/** A link whose connections share one bandwidth in each direction. */
import { Transform } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { callbackify } from 'node:util'
import { tcpProxy, type TcpProxy } from './tcp-proxy.ts'

const packetBytes = 1400

export function slowLink(port: number, bitsPerSecond: number): Promise<TcpProxy> {
  const [up, down] = [bottleneck(bitsPerSecond), bottleneck(bitsPerSecond)]
  return tcpProxy(port, (client, server) => {
    client.pipe(up()).pipe(server).pipe(down()).pipe(client)
  })
}

/** Returns a maker of streams, which take turns packet by packet. */
function bottleneck(bitsPerSecond: number): () => Transform {
  let freeAtMs = 0
  const pass = async (chunk: Buffer, stream: Transform): Promise<void> => {
    for (let start = 0; start < chunk.length; start += packetBytes) {
      const packet = chunk.subarray(start, start + packetBytes)
      const nowMs = performance.now()
      freeAtMs = Math.max(freeAtMs, nowMs) + (packet.length * 8000) / bitsPerSecond
      await sleep(freeAtMs - nowMs)
      stream.push(packet)
    }
  }
  return () =>
    new Transform({
      transform(chunk: Buffer, _encoding, done) {
        callbackify(pass)(chunk, this, done)
      }
    })
}
