/**
 * Finds the address of the client that has sent a request, also behind a reverse proxy. The relay
 * counts its limits for each such address.
 */
import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { networkOf, hostText } from '../../adapters/net/ip-addresses.ts'
import { addressOf, clientsBehind } from '../../adapters/net/proxies.nodejs.ts'
import { headOf } from '../../adapters/net/request-head.nodejs.ts'

/** Returns the IP address at the other end of a socket. A Unix socket counts as this machine. */
export function hostOf({ remoteAddress = '127.0.0.1' }: Socket): string {
  return hostText(addressOf(remoteAddress))
}

const loopback = /^(127(\.\d+){3}|::1|\[::1\]|localhost)(:\d+)?$/
const proxyHeaders = ['x-forwarded-for', 'forwarded', 'x-real-ip', 'via']

/**
 * True if a program on this machine has sent the request. A reverse proxy on this machine connects
 * from a loopback address too, but adds a header, or passes the site's public name on as `Host`.
 */
export function isLocal({ socket, headers }: IncomingMessage): boolean {
  return (
    loopback.test(hostOf(socket)) &&
    loopback.test(headers.host ?? '') &&
    !proxyHeaders.some(name => name in headers)
  )
}

/**
 * Returns a function that gives a request's IPv4 address or IPv6 /64. It trusts `X-Forwarded-For`
 * only from these proxies.
 */
export function addressesBehind(proxies: readonly string[]): (request: IncomingMessage) => string {
  const clientOf = clientsBehind(proxies)
  return request => {
    const host = hostOf(request.socket)
    // `clientOf` reads the raw bytes of an HTTP head, so `headOf` rebuilds them from the parsed
    // headers. The path and the empty body are placeholders.
    const client = clientOf(host, headOf('/', request.rawHeaders, Buffer.alloc(0)))
    return networkOf(client?.isTrusted === true ? client.address : host)
  }
}
