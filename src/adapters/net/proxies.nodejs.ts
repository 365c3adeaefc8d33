/**
 * Finds the client's address behind a reverse proxy, from `X-Forwarded-For`. Limits for each
 * address need it, because all connections through a proxy come from the proxy's address.
 *
 * Each proxy appends the address that it has seen, but a client can send any beginning of the
 * header. Say that Ben, at 192.0.2.1, sends a header with Ada's address, 192.0.2.9. The proxy makes
 * that `192.0.2.9, 192.0.2.1`. So the client is the last address in the header that is no trusted
 * proxy. That is Ben's, and Ada's is only reported as his `claim`.
 */
import { BlockList, isIP } from 'node:net'
import type { Forwarded } from './forwarded.ts'
import { hostText } from './ip-addresses.ts'

/** Reads the client's address from the first bytes of a connection that comes from `host`. */
export type ClientOf = (host: string, firstBytes: Uint8Array) => Forwarded | undefined

/**
 * The most bytes that are searched for the header. A proxy sends the head of a request at once, and
 * no head needs more than this.
 */
const headBytesMax = 16_384

/**
 * `proxies` are the addresses and networks, such as `10.0.0.0/8`, that the operator trusts to tell
 * the truth.
 */
export function clientsBehind(proxies: readonly string[]): ClientOf {
  const isProxy = amongProxies(proxies)
  return (host, firstBytes) => {
    const head =
      Buffer.from(firstBytes.subarray(0, headBytesMax))
        .toString('latin1')
        .split('\r\n\r\n', 1)[0] ?? ''
    const hops = [...head.matchAll(/\r\nx-forwarded-for:([^\r]*)/gi)]
      .flatMap(([, list = '']) => list.split(','))
      .map(addressOf)
    // The client is the last address that is no trusted proxy, or the first address if all are.
    // Whatever stands before that entry was written by the client, and may be a lie.
    const index = hops.findLastIndex(hop => !isProxy(hop))
    const client = hops[Math.max(index, 0)] ?? ''
    const claim = hops[index - 1] ?? ''
    if (isIP(client) === 0) return undefined
    // `isTrusted` is false if the connection itself does not come from a trusted proxy. The whole
    // header may then be forged.
    const named = { address: hostText(client), isTrusted: isProxy(host) }
    return isIP(claim) === 0 ? named : { ...named, claim: hostText(claim) }
  }
}

/** Returns a test of whether an address is one of these proxies. */
export function amongProxies(proxies: readonly string[]): (address: string) => boolean {
  const trusted = new BlockList()
  for (const [address = '', bits] of proxies.map(proxy => proxy.split('/')))
    trusted.addSubnet(address, Number(bits ?? (isIP(address) === 6 ? 128 : 32)), familyOf(address))
  return address => isIP(address) !== 0 && trusted.check(address, familyOf(address))
}

/**
 * Returns the bare IP address in one entry of the header. It removes two additions:
 *
 * - The client's port, which some proxies add, such as Azure's Application Gateway:
 *   `192.0.2.1:4711` or `[2001:db8::1]:4711`.
 * - The prefix in `::ffff:192.0.2.1`, which a proxy writes if it listens for IPv6 too. Read as
 *   IPv6, all such addresses lie in one network, so all visitors with IPv4 would share one limit.
 */
export function addressOf(hop: string): string {
  return hop
    .trim()
    .replace(/^(?:([\d.]+)|\[(.+)\])(?::\d+)?$/, '$1$2')
    .replace(/^::ffff:(?=[\d.]+$)/i, '')
}

function familyOf(address: string): 'ipv4' | 'ipv6' {
  return address.includes(':') ? 'ipv6' : 'ipv4'
}
