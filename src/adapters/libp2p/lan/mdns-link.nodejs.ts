/**
 * Finds the cluster's peers on a LAN, by running `@libp2p/mdns` on one network interface.
 *
 * The library's own socket sends by the default route. A LAN without an uplink may have no such
 * route, and on a machine with a modem it leads away from the LAN. The library has no option for
 * the interface, so its service is never started, and is handed a socket that is opened here.
 */
import { BlockList } from 'node:net'
import type { PeerInfo } from '@libp2p/interface'
import { mdns, type MulticastDNSComponents } from '@libp2p/mdns'
import type { Multiaddr } from '@multiformats/multiaddr'
import { TCP, WebSockets } from '@multiformats/multiaddr-matcher'
import multicastDns from 'multicast-dns'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import { memberAddressesMax } from '../../../dynamo/core/limits.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import { endpointOf } from '../addresses.ts'
import { silentLogger } from '../patches/bookkeeping.ts'
import { requiredMemberParts } from '../patches/member-parts.ts'
import { requiredPart } from '../patches/private-parts.ts'

/** The parts of libp2p's service that answer a query, and read an answer. */
interface MdnsService {
  mdns?: multicastDns.MulticastDNS
  _onMdnsQuery(query: multicastDns.QueryPacket): void
  _onMdnsResponse(response: multicastDns.ResponsePacket): void
}

export interface MdnsLinkOptions {
  /** The interface's address with the length of its prefix, such as `192.168.1.20/24`. */
  readonly cidr: string
  /** The DNS-SD service names under which the cluster's peers look for each other. */
  readonly tags: readonly string[]
  readonly clock: Clock
  /** What this peer listens on, each with its peer id. */
  listening(): readonly Multiaddr[]
  heard(peer: PeerId, addresses: readonly string[]): void
  failed(error: Error): void
}

/**
 * The shortest time between two answers (RFC 6762, section 6). So a flood of queries causes no
 * flood of answers.
 */
const answerIntervalMsMin = 1000

export class MdnsLink {
  readonly #options: MdnsLinkOptions
  readonly #host: string
  readonly #subnet = new BlockList()
  readonly #socket: multicastDns.MulticastDNS

  constructor(options: MdnsLinkOptions) {
    const [host = '', prefix] = options.cidr.split('/')
    this.#options = options
    this.#host = host
    this.#subnet.addSubnet(host, Number(prefix))
    const services = options.tags.map(tag => [tag, this.#createService(tag)] as const)
    // The socket is bound to all addresses, because one that is bound to the interface's own
    // address would receive no multicast.
    this.#socket = multicastDns({ interface: host, bind: '0.0.0.0' })
    this.#socket.on('error', error => options.failed(error))
    for (const [tag, service] of services) this.#attach(tag, service)
  }

  /**
   * Asks who is on the LAN. This peer hears its own query too, and answers it, which announces it
   * to the others.
   */
  query(): void {
    for (const name of this.#options.tags)
      this.#socket.query({ questions: [{ name, type: 'PTR' }] }, error => {
        if (error) this.#options.failed(error)
      })
  }

  close(): void {
    this.#socket.destroy()
  }

  #createService(serviceTag: string): MdnsService {
    const getAddresses = (): Multiaddr[] =>
      this.#options.listening().filter(own => isSocket(own) && endpointOf(own)[0] === this.#host)
    const components = { logger: silentLogger, addressManager: { getAddresses } }
    const service = mdns({ serviceTag })(components as MulticastDNSComponents)
    service.addEventListener('peer', ({ detail }) => this.#heard(detail))
    return requiredPart<MdnsService>(requiredMemberParts.mdnsService, service)
  }

  #attach(tag: string, service: MdnsService): void {
    let answeredAtMs = -Infinity
    service.mdns = this.#socket
    this.#socket.on('query', (query, { address }) => {
      const nowMs = this.#options.clock.monotonicMs()
      if (query.questions?.[0]?.name !== tag || !this.#subnet.check(address)) return
      if (nowMs - answeredAtMs < answerIntervalMsMin) return
      answeredAtMs = nowMs
      service._onMdnsQuery(query)
    })
    this.#socket.on('response', (response, { address }) => {
      if (this.#subnet.check(address)) service._onMdnsResponse(response)
    })
  }

  /** Anybody can forge an answer, so it must not make this peer dial beyond the subnet. */
  #heard({ id, multiaddrs }: PeerInfo): void {
    const peer = id.toString() as PeerId
    const addresses = multiaddrs
      .filter(address => isSocket(address) && this.#subnet.check(endpointOf(address)[0]))
      .slice(0, memberAddressesMax)
      .map(address => `${address.toString()}/p2p/${peer}`)
    if (addresses.length > 0) this.#options.heard(peer, addresses)
  }
}

function isSocket(address: Multiaddr): boolean {
  return TCP.exactMatch(address) || WebSockets.exactMatch(address)
}
