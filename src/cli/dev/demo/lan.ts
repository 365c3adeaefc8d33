/**
 * For `dynamesh demo --lan`: chooses the addresses on which it listens, and checks that a page on
 * the LAN has the demo's link.
 */
import { createHash, timingSafeEqual } from 'node:crypto'
import { networkInterfaces } from 'node:os'
import { StoreError } from '../../../dynamo/core/errors.ts'

export interface Lan {
  /** IPv4 addresses of this machine. The QR code has the first. */
  readonly hosts: readonly string[]
  /** The certificate and its private key. */
  readonly pem: string
}

/** The ranges of RFC 1918: 10/8, 192.168/16 and 172.16/12. */
const privateAddress = /^(10|192\.168|172\.(1[6-9]|2\d|3[01]))\./
/** How the names of the interfaces of containers, VMs and VPNs begin. */
const virtualBridge =
  /^(docker|br-|bridge|virbr|vmnet|vbox|vEthernet|VirtualBox|VMware|lx[cd]br|podman|zt|ZeroTier|feth|tap)/

/**
 * The private IPv4 addresses of this machine, with those of virtual network cards (of containers,
 * VMs and some VPNs) last. An interface without a MAC address, such as a VPN's tunnel, is left out
 * altogether. Throws `ERR_LISTEN` if none remains.
 */
export function lanHosts(interfaces = networkInterfaces()): readonly string[] {
  const hosts = Object.entries(interfaces)
    .toSorted(([a], [b]) => Number(virtualBridge.test(a)) - Number(virtualBridge.test(b)))
    .flatMap(([, addresses]) => addresses ?? [])
    .filter(({ address, mac }) => privateAddress.test(address) && mac !== '00:00:00:00:00:00')
    .map(({ address }) => address)
  if (hosts.length > 0) return [...new Set(hosts)]
  throw new StoreError(
    'ERR_LISTEN',
    'This machine has no private IPv4 address, such as 192.168.1.20. Connect it to the Wi-Fi of the other device, or leave out --lan.'
  )
}

/**
 * True if the header `Authorization` proves that the page knows `secret`, which is part of the link
 * that the demo has printed. The page sends only a hash (`web/model/served.ts`), so that the secret
 * itself is in no request and no response.
 */
export function provesSecret(authorization: string | undefined, secret: string): boolean {
  const sha256 = (text: string): Buffer => createHash('sha256').update(text).digest()
  const expected = `Bearer ${sha256(`dynamesh demo ${secret}`).toString('hex')}`
  // Both sides are hashed, because `timingSafeEqual` needs two inputs of the same length.
  return timingSafeEqual(sha256(authorization ?? ''), sha256(expected))
}
