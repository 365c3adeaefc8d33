/** The HTTP port of `--metrics-port`, for a peer or a relay. It only reads, and has no login. */
import { once } from 'node:events'
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { listenError } from './listen.ts'

const connectionsMax = 64
const requestTimeoutMs = 10_000
const LOOPBACK = /^(localhost|127\.[\d.]+|\[::1\])(:\d+)?$/

export const prometheusType = 'text/plain; version=0.0.4; charset=utf-8'

export interface MetricsPort {
  readonly url: string
  readonly close: () => void
}

export type Answer = readonly [status: number, body: string, type?: string]

/** Throws `ERR_LISTEN`. */
export async function openMetricsPort(
  host: string,
  port: number,
  route: (path: string) => Promise<Answer>
): Promise<MetricsPort> {
  const name = host.includes(':') ? `[${host}]` : host
  const answer = async ({ method, url = '', headers }: IncomingMessage): Promise<Answer> => {
    const [path = ''] = url.split('?')
    // An attacker's web page can point its own domain name at 127.0.0.1, and then read this port
    // (DNS rebinding). Its requests have that domain in `Host`, so a loopback port refuses every
    // `Host` that is not loopback.
    if (LOOPBACK.test(name) && !LOOPBACK.test(headers.host ?? name))
      return [403, 'Ask for localhost, or start with --metrics-host.\n']
    if (method !== 'GET' && method !== 'HEAD') return [405, 'Only GET is served.\n']
    return route(path)
  }
  const server = createServer(
    { requestTimeout: requestTimeoutMs, connectionsCheckingInterval: requestTimeoutMs },
    (request, response) => {
      answer(request).then(
        ([status, body, type = 'text/plain']) =>
          response.writeHead(status, { 'content-type': type, connection: 'close' }).end(body),
        () => response.writeHead(500).end()
      )
    }
  )
  server.maxConnections = connectionsMax
  // A connection gets one answer. Otherwise a client could pipeline many requests on it, and the
  // metrics would be collected for each.
  server.maxRequestsPerSocket = 1
  server.timeout = requestTimeoutMs
  await once(server.listen(port, host), 'listening').catch((error: unknown) => {
    throw listenError(host, port, '--metrics-port', error)
  })
  // A failed accept must not crash the process.
  server.on('error', () => {})
  return {
    url: `http://${name}:${(server.address() as AddressInfo).port}/metrics`,
    close: () => server.close().closeAllConnections()
  }
}
