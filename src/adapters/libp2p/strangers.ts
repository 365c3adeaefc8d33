/**
 * Slots for strangers, that is, connections not yet admitted: silent sockets, half-finished handshakes, hellos that never come.
 *
 * They are bounded in total and per address, separately from members. At the limit, the oldest connection of the busiest address is closed.
 * An honest newcomer needs only a moment, so hoarding slots locks nobody out. Addresses that members came from, and connections whose
 * handshake has begun, are spared while they hold at most half of the slots. Each stranger may send only a little, because libp2p buffers
 * unread data.
 */
import type { Clock } from '../../ports/clock.ts'
import { RecentMap } from '../../core/recent-map.ts'
import { familiarHostsMax, strangerBytesMax, strangersMax, strangersOfHostMax } from '../../core/limits.ts'
import { HandshakeTurns } from './handshake-turns.ts'

/** Longest handshake of a socket: some round trips of a slow link. */
export const handshakeMs = 20_000
/** Longest silence within it: one such round trip. */
const silenceMs = 8_000
/** Up to this many slots count as one when ranking addresses: a few tabs, or a redial next to an abandoned dial. */
const fewPlaces = 4

/** A socket, from its first moment until its peer is admitted. */
export interface Stranger {
  /** Starts the silence and handshake timeouts, which run until the connection is secured. */
  owesHandshake(): void
  /** Counts bytes received from the stranger. */
  sent(bytes: number): void
  /** Calls `listen` when the stranger's handshake may start. */
  speaks(listen: () => void): void
  /** The socket was closed. */
  left(): void
}

interface Place {
  readonly host: string
  readonly port: number
  readonly end: () => void
  bytes: number
  /** Its handshake has begun. */
  isHeard: boolean
  /** When it last sent something, or got its turn. */
  activeMs: number
  waitNoLonger: () => void
  cancelTimeout: () => void
}

export class Strangers {
  /** The slots of each address, oldest first. One remote address and port may have one for each local port. */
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

  came(address: string, port: number, end: () => void): Stranger {
    const host = networkOf(address)
    const nowMs = this.#clock.monotonicMs()
    const place: Place = { host, port, end, bytes: 0, isHeard: false, activeMs: nowMs, waitNoLonger: () => {}, cancelTimeout: () => {} }
    const ofHost = this.#hosts.get(host) ?? new Set<Place>()
    this.#hosts.set(host, ofHost.add(place))
    this.#count += 1
    if (ofHost.size > strangersOfHostMax) this.#end(oldest(ofHost))
    else if (this.#count > strangersMax) this.#end(oldest(this.#busiest()))
    return {
      owesHandshake: () => this.#endWhenLate(place, nowMs + handshakeMs),
      sent: bytes => this.#sent(place, bytes),
      speaks: listen => {
        place.waitNoLonger = this.#turns.wait(host, () => {
          place.isHeard = true
          place.activeMs = this.#clock.monotonicMs()
          listen()
        })
      },
      left: () => this.#free(place)
    }
  }

  /** The handshake at this address and port is over; the hello has its own timeout. */
  secured(address: string, port: number): void {
    for (const place of this.#hosts.get(networkOf(address)) ?? []) if (place.port === port) place.cancelTimeout()
  }

  /** Frees the slot of an admitted peer. */
  admitted(address: string, port: number): void {
    this.#familiar.set(networkOf(address), true)
    for (const place of this.#hosts.get(networkOf(address)) ?? []) if (place.port === port) this.#free(place)
  }

  #endWhenLate(place: Place, latestMs: number): void {
    if (this.#hosts.get(place.host)?.has(place) !== true) return
    const leftMs = Math.min(place.activeMs + silenceMs, latestMs) - this.#clock.monotonicMs()
    if (leftMs <= 0) this.#end(place)
    else place.cancelTimeout = this.#clock.schedule(leftMs, () => this.#endWhenLate(place, latestMs))
  }

  #sent(place: Place, bytes: number): void {
    if (this.#hosts.get(place.host)?.has(place) !== true) return
    place.activeMs = this.#clock.monotonicMs()
    place.bytes += bytes
    if (place.bytes > strangerBytesMax) this.#end(place)
  }

  #free(place: Place): void {
    const ofHost = this.#hosts.get(place.host)
    if (ofHost?.delete(place) !== true) return
    this.#count -= 1
    place.waitNoLonger()
    place.cancelTimeout()
    if (ofHost.size === 0) this.#hosts.delete(place.host)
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
    const among = [unheard, unknown].find(hosts => hosts.reduce((sum, [, { size }]) => sum + size, 0) > strangersMax / 2) ?? all
    return among
      .map(([, places]) => places)
      .reduce((busiest, places) => (places.size > Math.max(busiest.size, fewPlaces) ? places : busiest))
  }
}

function oldest(places: ReadonlySet<Place>): Place | undefined {
  let first: Place | undefined
  for (const place of places) {
    if (!place.isHeard) return place
    first ??= place
  }
  return first
}

/**
 * Groups IPv6 addresses by their /64 prefix, because one user has the whole network. IPv4 addresses, also IPv4-mapped ones, count
 * individually.
 */
function networkOf(address: string): string {
  if (!address.includes(':') || address.startsWith('::')) return address
  const [start = [], end] = address.split('::').map(part => part.split(':'))
  const gap = end === undefined ? 0 : 8 - start.length - end.length
  return [...start, ...Array<string>(gap).fill('0'), ...(end ?? [])].slice(0, 4).join(':')
}
