/**
 * Limits *pending connections*, whose peers are not authenticated yet: silent sockets,
 * half-finished handshakes, hellos that never come. The names of the limits call them strangers.
 *
 * They are limited in total and per address, separately from members. At the limit, the oldest
 * connection of the busiest address is closed. An honest newcomer needs only a moment, so hoarding
 * slots locks nobody out. Addresses that members came from, and connections whose handshake has
 * begun, are spared while they hold at most half of the slots. Each connection may send only a
 * little, because libp2p buffers unread data.
 *
 * Behind a proxy all come from one address. If the operator trusts the proxy, the address that it
 * names counts instead. Otherwise that name only decides whose handshake is next and who loses a
 * slot among those of the proxy, so a lie gains nothing. Queued connections never evict one whose
 * handshake has begun: somebody who reopens each socket that was closed would otherwise turn over
 * all slots in a moment.
 */
import type { Clock } from '../../../dynamo/ports/clock.ts'
import { RecentMap } from '../../../dynamo/core/containers/recent-map.ts'
import {
  familiarHostsMax,
  strangerBytesMax,
  strangersMax,
  strangersOfHostMax
} from '../../../dynamo/core/limits.ts'
import { byClient, HandshakeTurns } from './handshake-turns.ts'

/** Longest handshake of a socket: some round trips of a slow link. */
export const handshakeMs = 20_000
/** Longest silence within it: one such round trip. */
const silenceMs = 8_000
/**
 * Up to this many slots count as one when ranking addresses: a few tabs, or a redial next to an
 * abandoned dial.
 */
const fewPlaces = 4

/** A socket, from its first moment until its peer is admitted. */
export interface Stranger {
  /** Starts the silence and handshake timeouts, which run until the connection is secured. */
  owesHandshake(): void
  /** Counts bytes received on the connection. */
  sent(bytes: number): void
  /** Calls `listen` when the connection's handshake may start. */
  speaks(listen: () => void, forwarded?: Forwarded): void
  /** The socket was closed. */
  left(): void
}

/** The client that a proxy names. */
export interface Forwarded {
  readonly address: string
  readonly isTrusted: boolean
  /** Whom that client names in turn. It may be a proxy that is not trusted, before an app's port. */
  readonly claim?: string
}

interface Place {
  /** The network that it counts for. */
  host: string
  /** The network of its client, as a proxy names it that is not trusted. */
  client: string
  /** Its remote address and port. */
  readonly socket: string
  readonly end: () => void
  bytes: number
  /** Its handshake has begun. */
  isHeard: boolean
  /** When it last sent something, or its handshake began. */
  activeMs: number
  waitNoLonger: () => void
  cancelTimeout: () => void
}

export class Strangers {
  /**
   * The slots of each address, oldest first. One remote address and port may have one for each
   * local port.
   */
  readonly #hosts = new Map<string, Set<Place>>()
  readonly #clock: Clock
  readonly #turns: HandshakeTurns
  /** Addresses that members came from. */
  readonly #familiar = new RecentMap<string, true>(familiarHostsMax)
  #count = 0

  constructor(clock: Clock) {
    this.#clock = clock
    this.#turns = new HandshakeTurns(clock, host => this.#familiar.get(host) === true)
  }

  get count(): number {
    return this.#count
  }

  /** Those that have sent something in the last two seconds. A silent socket costs no CPU time. */
  get activeCount(): number {
    const sinceMs = this.#clock.monotonicMs() - 2000
    return [...this.#hosts.values()].flatMap(places =>
      [...places].filter(({ activeMs }) => activeMs > sinceMs)
    ).length
  }

  came(address: string, port: number, end: () => void): Stranger {
    const nowMs = this.#clock.monotonicMs()
    const place: Place = {
      host: networkOf(address),
      client: '',
      socket: socketOf(address, port),
      end,
      bytes: 0,
      isHeard: false,
      activeMs: nowMs,
      waitNoLonger: () => {},
      cancelTimeout: () => {}
    }
    this.#add(place)
    return {
      owesHandshake: () => this.#endWhenLate(place, nowMs + handshakeMs),
      sent: bytes => this.#sent(place, bytes),
      speaks: (listen, forwarded) => this.#speaks(place, listen, forwarded),
      left: () => this.#free(place)
    }
  }

  /** The handshake at this address and port is over; the hello has its own timeout. */
  secured(address: string, port: number): void {
    for (const place of this.#at(address, port)) place.cancelTimeout()
  }

  /**
   * Frees the slot of an admitted peer. Its handshake is refunded, so a crowd that comes back after
   * a restart is not rate-limited.
   */
  admitted(address: string, port: number, peer?: string): void {
    const places = this.#at(address, port)
    this.#familiar.set(places[0]?.host ?? networkOf(address), true)
    for (const place of places) this.#free(place)
    if (peer !== undefined && places.length > 0) this.#turns.giveBack(peer)
  }

  #at(address: string, port: number): readonly Place[] {
    const socket = socketOf(address, port)
    return [...this.#hosts.values()].flatMap(places =>
      [...places].filter(place => place.socket === socket)
    )
  }

  #add(place: Place): void {
    this.#hosts.set(place.host, (this.#hosts.get(place.host) ?? new Set<Place>()).add(place))
    this.#count += 1
    this.#limitHost(place)
    if (this.#count > strangersMax) this.#end(oldest(this.#busiest()))
  }

  /** Queued connections and those in their handshake have a limit each. */
  #limitHost({ host, isHeard }: Place): void {
    const alike = [...(this.#hosts.get(host) ?? [])].filter(place => place.isHeard === isHeard)
    if (alike.length > strangersOfHostMax) this.#end(oldest(alike))
  }

  #speaks(place: Place, listen: () => void, forwarded: Forwarded | undefined): void {
    const isTrusted = forwarded?.isTrusted === true
    place.client = networkOf((isTrusted ? forwarded.claim : forwarded?.address) ?? '')
    if (isTrusted && this.#remove(place))
      this.#add(Object.assign(place, { host: networkOf(forwarded.address) }))
    const begin = (): void => {
      place.isHeard = true
      place.activeMs = this.#clock.monotonicMs()
      this.#limitHost(place)
      listen()
    }
    place.waitNoLonger = this.#turns.wait(place.host, begin, place.client)
  }

  #endWhenLate(place: Place, latestMs: number): void {
    if (this.#hosts.get(place.host)?.has(place) !== true) return
    const leftMs = Math.min(place.activeMs + silenceMs, latestMs) - this.#clock.monotonicMs()
    if (leftMs <= 0) this.#end(place)
    else
      place.cancelTimeout = this.#clock.schedule(leftMs, () => this.#endWhenLate(place, latestMs))
  }

  #sent(place: Place, bytes: number): void {
    if (this.#hosts.get(place.host)?.has(place) !== true) return
    place.activeMs = this.#clock.monotonicMs()
    place.bytes += bytes
    if (place.bytes > strangerBytesMax) this.#end(place)
  }

  #free(place: Place): void {
    if (!this.#remove(place)) return
    place.waitNoLonger()
    place.cancelTimeout()
  }

  /** False if it had no slot. */
  #remove(place: Place): boolean {
    const ofHost = this.#hosts.get(place.host)
    if (ofHost?.delete(place) !== true) return false
    this.#count -= 1
    if (ofHost.size === 0) this.#hosts.delete(place.host)
    return true
  }

  #end(place: Place | undefined): void {
    if (place === undefined) return
    this.#free(place)
    place.end()
  }

  #busiest(): Set<Place> {
    const all = [...this.#hosts]
    const unknown = all.filter(([host]) => this.#familiar.get(host) !== true)
    const unheard = unknown.filter(([, places]) => [...places].some(({ isHeard }) => !isHeard))
    // If nearly all were spared, each newcomer would be evicted at once.
    const among =
      [unheard, unknown].find(
        hosts => hosts.reduce((sum, [, { size }]) => sum + size, 0) > strangersMax / 2
      ) ?? all
    return among
      .map(([, places]) => places)
      .reduce((busiest, places) =>
        places.size > Math.max(busiest.size, fewPlaces) ? places : busiest
      )
  }
}

/**
 * The slot to give up: the oldest of the client that has the most, and one that still waits if
 * there is any.
 */
function oldest(places: Iterable<Place>): Place | undefined {
  const [busiest = []] = byClient(places).sort((a, b) => b.length - a.length)
  return busiest.find(({ isHeard }) => !isHeard) ?? busiest[0]
}

function socketOf(address: string, port: number): string {
  return `${networkOf(address)} ${port}`
}

/**
 * Groups IPv6 addresses by their /64 prefix, because one user has the whole network. IPv4
 * addresses, also IPv4-mapped ones, count individually.
 */
export function networkOf(address: string): string {
  if (!address.includes(':') || address.startsWith('::')) return address
  const [start = [], end] = address.split('::').map(part => part.split(':'))
  const gap = end === undefined ? 0 : 8 - start.length - end.length
  return [...start, ...Array<string>(gap).fill('0'), ...(end ?? [])].slice(0, 4).join(':')
}
