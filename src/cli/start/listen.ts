/**
 * Builds the addresses on which the command line's peer listens, and checks their ports. The check
 * runs before the peer is made, because a peer would start with whatever addresses it can get. A
 * person who has named a port wants to know at once that it is taken.
 */
import { once } from 'node:events'
import { createServer, isIP } from 'node:net'
import { StoreError } from '../../dynamo/core/errors.ts'
import { usageError } from '../shell/invocation/arguments.ts'

/** Ports of the command line's defaults. */
export const defaultPorts: { readonly tcp: number; readonly webSocket: number } = {
  tcp: 4301,
  webSocket: 4302
}

/** The IP address of `--host`. */
export function hostAddress(given: string, flag = '--host'): string {
  const host = given.trim()
  if (host === 'localhost') return '127.0.0.1'
  if (isIP(host) !== 0) return host
  throw usageError(
    `${flag} takes an IP address to listen on, like 127.0.0.1 or 0.0.0.0, and '${host}' is not one.`
  )
}

/** Multiaddrs for TCP and WebSocket on `host`; port 0 is any free one. */
export function listenAddresses(
  host: string,
  port: number,
  webSocketPort: number
): readonly string[] {
  const base = `${ipAddress(host)}/tcp`
  return [`${base}/${port}`, `${base}/${webSocketPort}/ws`]
}

/** The multiaddr for WebRTC-direct, by which a page connects without a certificate authority. */
export function webRtcAddress(host: string, port: number): string {
  return `${ipAddress(host)}/udp/${port}/webrtc-direct`
}

function ipAddress(host: string): string {
  return `/${isIP(host) === 6 ? 'ip6' : 'ip4'}/${host}`
}

/**
 * Refuses with `ERR_LISTEN` when `port` of `host` cannot be listened on; `flag` is named in the
 * error.
 */
export async function checkPort(host: string, port: number, flag: string): Promise<void> {
  if (port === 0) return
  try {
    await listenOnce(host, port)
  } catch (error) {
    throw listenError(host, port, flag, error)
  }
}

/** True when `port` of `host` can be listened on. */
export async function isPortFree(host: string, port: number): Promise<boolean> {
  return listenOnce(host, port).then(
    () => true,
    () => false
  )
}

/**
 * The range of ports to choose from. It lies below the ephemeral ports of all operating systems, so
 * no outgoing connection takes one.
 */
const lastingPorts = { first: 20_000, count: 12_000 } as const

/**
 * Finds `count` different ports of `host` that are free. No outgoing connection will take them, so
 * they stay free unless another program listens there.
 */
export async function freePorts(host: string, count: number): Promise<readonly number[]> {
  const ports: number[] = []
  const start = Math.floor(Math.random() * lastingPorts.count)
  for (let tried = 0; ports.length < count && tried < lastingPorts.count; tried++) {
    const port = lastingPorts.first + ((start + tried) % lastingPorts.count)
    if (await isPortFree(host, port)) ports.push(port)
  }
  return ports
}

async function listenOnce(host: string, port: number): Promise<void> {
  const server = createServer()
  server.listen(port, host)
  await once(server, 'listening')
  await once(server.close(), 'close')
}

/** The error for a port that cannot be listened on. */
export function listenError(host: string, port: number, flag: string, error: unknown): StoreError {
  const code = error instanceof Error && 'code' in error ? error.code : undefined
  const details = { host, port }
  const hostFlag = /^--(metrics|http)-port$/.test(flag) ? flag.replace('port', 'host') : '--host'
  if (code === 'EADDRINUSE') {
    const message = `Port ${port} on ${host} is in use by another program. Choose another with ${flag} PORT, or ${flag} 0 for any free one.`
    return new StoreError('ERR_LISTEN', message, { details, cause: error })
  }
  if (code === 'EACCES')
    return new StoreError(
      'ERR_LISTEN',
      `Port ${port} may not be used by this user. Choose one above 1023 with ${flag}.`,
      {
        details,
        cause: error
      }
    )
  if (code === 'EADDRNOTAVAIL')
    return new StoreError(
      'ERR_LISTEN',
      `${host} is not an address of this machine. Choose another with ${hostFlag}.`,
      {
        details,
        cause: error
      }
    )
  return new StoreError(
    'ERR_LISTEN',
    `Port ${port} on ${host} cannot be listened on: ${String(error)}.`,
    { details, cause: error }
  )
}
