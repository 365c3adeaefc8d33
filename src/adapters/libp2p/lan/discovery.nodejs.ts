/**
 * mDNS discovery: finds the peers of a cluster on every private IPv4 network of this machine. An
 * answer only says where to dial, and admits nobody. The handshake on the connection decides that.
 *
 * Each network interface has a *link*, which is its mDNS socket. The peers of a cluster answer
 * queries for certain DNS-SD service names, the cluster's `tags`. A *review* every few seconds
 * follows the changes of the interfaces, sends a query if one is due, and forgets the peers that
 * have stopped answering.
 */
import { networkInterfaces } from 'node:os'
import { multiaddr, type Multiaddr } from '@multiformats/multiaddr'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import { joinAddressesMax } from '../../../dynamo/core/limits.ts'
import { isPrivateText } from '../addresses.ts'
import type { LanDiscovery, LanDiscoveryOptions } from '../transport-set.ts'
import { MdnsLink } from './mdns-link.nodejs.ts'
import { QuerySchedule } from './query-schedule.ts'
import { serviceTags } from './service-tags.nodejs.ts'

/** How often the interfaces are read, and the shortest pause between two queries. */
const reviewEveryMs = 5000
/** Wi-Fi loses much multicast, so a peer may miss several queries before it is forgotten. */
const missedQueriesMax = 6
/** Forged answers must not fill the memory. Gossip tells of the members beyond this number. */
const sightingsMax = 64
/**
 * The queries of `searchLan`. A peer answers at most once a second, so the search has to last
 * longer than that.
 */
const search = { queries: 6, everyMs: 250 } as const

/** The last answer of one peer on one interface. */
interface Sighting {
  readonly peer: PeerId
  readonly addresses: readonly string[]
  missedQueries: number
}

export class MdnsDiscovery implements LanDiscovery {
  readonly #options: LanDiscoveryOptions
  readonly #tags: readonly string[]
  /** One mDNS socket for each network interface, by the interface's CIDR. */
  readonly #links = new Map<string, MdnsLink>()
  readonly #sightings = new Map<string, Sighting>()
  readonly #schedule = new QuerySchedule()
  #probe: Promise<void> | undefined
  #lastWarning: string | undefined
  #cancelReview: () => void = () => {}

  constructor(options: LanDiscoveryOptions) {
    this.#options = options
    this.#tags = serviceTags(options.lan)
  }

  start(): void {
    this.#schedule.changed(this.#options.clock.monotonicMs())
    this.#review()
  }

  stop(): void {
    this.#cancelReview()
    for (const cidr of this.#links.keys()) this.#close(cidr)
  }

  addressesOf(peer: PeerId): readonly string[] {
    return [...this.#sightings.values()].flatMap(each => (each.peer === peer ? each.addresses : []))
  }

  #review(): void {
    const { clock } = this.#options
    this.#cancelReview()
    this.#cancelReview = clock.schedule(reviewEveryMs, () => this.#review())
    try {
      this.#followInterfaces()
    } catch (error) {
      this.#warn(String(error))
    }
    if (!this.#schedule.take(clock.monotonicMs())) return
    this.#forgetSilentPeers()
    for (const link of this.#links.values()) link.query()
  }

  /**
   * Opens and closes links as interfaces come and go. After a power cut, a machine is often up
   * before the router has given it an address.
   */
  #followInterfaces(): void {
    const cidrs = privateInterfaces()
    if (cidrs.length === 0) this.#warn('This machine has no private IPv4 address.')
    for (const cidr of this.#links.keys()) if (!cidrs.includes(cidr)) this.#close(cidr)
    for (const cidr of cidrs) if (!this.#links.has(cidr)) this.#links.set(cidr, this.#open(cidr))
  }

  #open(cidr: string): MdnsLink {
    this.#schedule.changed(this.#options.clock.monotonicMs())
    return new MdnsLink({
      cidr,
      tags: this.#tags,
      clock: this.#options.clock,
      listening: () => this.#listeningAt(cidr),
      heard: (peer, addresses) => this.#heard(`${cidr} ${peer}`, peer, addresses),
      failed: error => {
        this.#warn(error.message)
        // The next review opens a new socket.
        this.#close(cidr)
      }
    })
  }

  /**
   * Returns the addresses that this peer listens on, for the link of one interface. Without a DHCP
   * server, a machine has only a link-local address, such as 169.254.3.7. libp2p leaves those out
   * when it expands `0.0.0.0` into the machine's addresses. It does list 127.0.0.1 with the same
   * ports, so the link-local address is put in the place of that one.
   */
  #listeningAt(cidr: string): readonly Multiaddr[] {
    const { listen = [], listening } = this.#options
    const [host = ''] = cidr.split('/')
    const hasWildcard = listen.some(address => address.startsWith('/ip4/0.0.0.0/tcp/'))
    if (!hasWildcard || !host.startsWith('169.254.')) return listening()
    return listening().map(own => multiaddr(own.toString().replace('/127.0.0.1/', `/${host}/`)))
  }

  #close(cidr: string): void {
    this.#links.get(cidr)?.close()
    this.#links.delete(cidr)
  }

  #heard(key: string, peer: PeerId, addresses: readonly string[]): void {
    const known = this.#sightings.get(key)
    if (peer === this.#options.peerId) return void this.#heardOwnId(addresses)
    if (known === undefined && this.#sightings.size >= sightingsMax) return
    this.#sightings.set(key, { peer, addresses, missedQueries: 0 })
    if (known?.addresses.join() !== addresses.join()) this.#options.changed(peer)
  }

  /**
   * Is called for an answer with this peer's own id. Usually that is the peer's own answer, which
   * it hears on each interface. If the answer has addresses that are not its own, they are dialled,
   * to find out whether another process uses the same identity.
   */
  async #heardOwnId(addresses: readonly string[]): Promise<void> {
    const own = [...this.#links.keys()].flatMap(cidr => this.#listeningAt(cidr).map(String))
    const foreign = addresses.filter(address => !own.includes(address))
    if (foreign.length === 0 || this.#probe !== undefined) return
    // The id is cut off each address, because libp2p does not dial one that ends in its own id.
    this.#probe = this.#options.probeDuplicate?.(foreign.map(each => each.replace(/\/p2p\/.*/, '')))
    await this.#probe
    this.#probe = undefined
  }

  #forgetSilentPeers(): void {
    for (const [key, sighting] of this.#sightings) {
      if (++sighting.missedQueries <= missedQueriesMax) continue
      this.#sightings.delete(key)
      this.#options.changed(sighting.peer)
    }
  }

  #warn(reason: string): void {
    if (reason !== this.#lastWarning)
      this.#options.logger?.warn('cannot look for peers on the LAN, and keeps trying', { reason })
    this.#lastWarning = reason
  }
}

/**
 * Searches the LAN briefly, and returns the addresses of the cluster's peers that answer. The
 * caller announces no address of its own.
 */
export async function searchLan(
  options: Pick<LanDiscoveryOptions, 'lan' | 'peerId' | 'clock'>
): Promise<readonly string[]> {
  const peers = new Set<PeerId>()
  const discovery = new MdnsDiscovery({
    ...options,
    listening: () => [],
    changed: peer => void peers.add(peer)
  })
  for (let query = 0; query < search.queries && peers.size === 0; query++) {
    // Each `start` sends a query at once.
    discovery.start()
    await new Promise<void>(resolve => void options.clock.schedule(search.everyMs, resolve))
  }
  discovery.stop()
  return [...peers].flatMap(peer => discovery.addressesOf(peer)).slice(0, joinAddressesMax)
}

function privateInterfaces(): readonly string[] {
  return Object.values(networkInterfaces())
    .flatMap(addresses => addresses ?? [])
    .filter(({ internal, address }) => !internal && isPrivateText(`/ip4/${address}`))
    .flatMap(({ cidr }) => cidr ?? [])
}
