/** Passes a WebSocket from the app's own port on to a peer, which applies its limits for strangers. */
import type { IncomingMessage } from 'node:http'
import type { Duplex } from 'node:stream'
import { headOf, passOn } from '../../../adapters/libp2p/admission/tunnels.nodejs.ts'

/** The peer needs no others. A login's cookie, above all, stays with the app. */
const passedHeaders = ['sec-websocket-key', 'sec-websocket-version', 'sec-websocket-protocol']
/** A visitor writes the start of the list, and must not push its true end out of the peer's sight. */
const forwardedBytesMax = 1024

export function passWebSocket(
  { url = '', headers, socket: { remoteAddress } }: IncomingMessage,
  socket: Duplex,
  head: Buffer,
  addresses: readonly string[]
): Promise<void> {
  // A member names the server that it wants, as behind a balancer.
  const [query = ''] = /\?to=\w{1,128}$/.exec(url) ?? []
  // A proxy on a Unix socket has no address, and is on this machine.
  const hops = [headers['x-forwarded-for'] ?? [], remoteAddress ?? '127.0.0.1'].flat()
  const own = {
    'x-forwarded-for': hops.join(', ').slice(-forwardedBytesMax),
    host: 'localhost',
    connection: 'upgrade',
    upgrade: 'websocket'
  }
  const passed = Object.entries(headers).filter(([name]) => passedHeaders.includes(name))
  const lines = [...Object.entries(own), ...passed].flat().map(String)
  return passOn(socket, addresses, headOf(`/${query}`, lines, head))
}
