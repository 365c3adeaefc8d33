/**
 * Limits *pending connections*, whose peers are not authenticated yet: silent sockets,
 * half-finished handshakes, hellos that never come. The names of the limits call them strangers.
 *
 * Each takes a *slot*, and slots are limited in total and per address. At a limit, the oldest
 * connection of the busiest address is closed. An honest newcomer is admitted within a moment,
 * before hers is the oldest, so an attacker who hoards slots does not lock her out. Each connection
 * may send only a little, because libp2p buffers unread data.
 *
 * A connection is first *queued* for a handshake permit (`handshake-limiter.ts`), then
 * *handshaking*, then *secured* while it says hello. Its slot is freed when its peer is admitted,
 * or its socket ends.
 *
 * The guards on libp2p's listeners call `accept` for each inbound socket, and `../network.ts` calls
 * `secured` and `admitted`. In this file, `host` is the remote IP address or network, and a
 * *client* is one of those who share a proxy's address. An address is *familiar* once an admitted
 * peer has come from it.
 */
import type { Clock } from '../../../dynamo/ports/clock.ts'
import { RecentMap } from '../../../dynamo/core/containers/recent-map.ts'
import {
  familiarHostsMax,
  strangerBytesMax,
  strangersMax,
  strangersOfHostMax
} from '../../../dynamo/core/limits.ts'
import type { Forwarded } from '../../net/forwarded.ts'
import { networkOf } from '../../net/ip-addresses.ts'
import { byClient, HandshakeLimiter } from './handshake-limiter.ts'

/** The longest time for a socket's handshake. It allows for several round trips of a slow link. */
export const handshakeMs = 20_000
/** The longest silence during a handshake. It allows for one round trip of a slow link. */
const silenceMs = 8_000
/** A connection counts as active for this long after it has sent something. */
const activeWithinMs = 2000
/**
 * An address with at most this many slots does not count as busier than one with a single slot. An
 * honest user may have that many: a few tabs, or a redial next to an abandoned dial.
 */
const fewSlots = 4

/** A socket, from its acceptance until its peer is admitted. */
export interface PendingConnection {
  /** Starts the silence and handshake timeouts, which run until the connection is secured. */
  startTimeouts(): void
  /** Counts bytes received on the connection. */
  sent(bytes: number): void
  /** Calls `listen` when the connection's handshake may start. */
  queueHandshake(listen: () => void, forwarded?: Forwarded): void
  /** The socket was closed. */
  left(): void
}

interface Slot {
  /** The network whose limit this connection counts against. */
  host: string
  /**
   * The network of the client behind `host`, if `host` is a proxy. It comes from the header
   * `X-Forwarded-For`, and may be a lie. So it only decides the order among the connections of one
   * `host`.
   */
  client: string
  /** Its remote address and port. */
  readonly socket: string
  readonly end: () => void
  bytes: number
  /** Its handshake has begun. */
  isHandshaking: boolean
  /** When it last sent something, or its handshake began. */
  activeMs: number
  cancelWait: () => void
  cancelTimeout: () => void
}

export class PendingConnections {
  /**
   * The slots of each address, oldest first. Several slots may have the same remote address and
   * port, if they lead to different local ports.
   */
  readonly #hosts = new Map<string, Set<Slot>>()
  readonly #clock: Clock
  readonly #handshakes: HandshakeLimiter
  /** The familiar addresses: those from which an admitted peer has come. */
  readonly #familiar = new RecentMap<string, true>(familiarHostsMax)
  #count = 0

  constructor(clock: Clock) {
    this.#clock = clock
    this.#handshakes = new HandshakeLimiter(clock, host => this.#familiar.get(host) === true)
  }

  get count(): number {
    return this.#count
  }

  /**
   * The number of connections that have sent something in the last two seconds. A silent socket
   * costs no CPU time.
   */
  get activeCount(): number {
    const sinceMs = this.#clock.monotonicMs() - activeWithinMs
    return [...this.#hosts.values()].flatMap(slots =>
      [...slots].filter(({ activeMs }) => activeMs > sinceMs)
    ).length
  }

  accept(address: string, port: number, end: () => void): PendingConnection {
    const nowMs = this.#clock.monotonicMs()
    const slot: Slot = {
      host: networkOf(address),
      client: '',
      socket: socketOf(address, port),
      end,
      bytes: 0,
      isHandshaking: false,
      activeMs: nowMs,
      cancelWait: () => {},
      cancelTimeout: () => {}
    }
    this.#add(slot)
    return {
      startTimeouts: () => this.#endOnTimeout(slot, nowMs + handshakeMs),
      sent: bytes => this.#sent(slot, bytes),
      queueHandshake: (listen, forwarded) => this.#queueHandshake(slot, listen, forwarded),
      left: () => this.#free(slot)
    }
  }

  /** The handshake at this address and port is over; the hello has its own timeout. */
  secured(address: string, port: number): void {
    for (const slot of this.#slotsAt(address, port)) slot.cancelTimeout()
  }

  /**
   * Frees the slot of an admitted peer. Its handshake no longer counts against the rate limit of
   * handshakes, so clients that reconnect together after a restart are not rate-limited.
   */
  admitted(address: string, port: number, peer?: string): void {
    const slots = this.#slotsAt(address, port)
    this.#familiar.set(slots[0]?.host ?? networkOf(address), true)
    for (const slot of slots) this.#free(slot)
    if (peer !== undefined && slots.length > 0) this.#handshakes.refund(peer)
  }

  #slotsAt(address: string, port: number): readonly Slot[] {
    const socket = socketOf(address, port)
    return [...this.#hosts.values()].flatMap(slots =>
      [...slots].filter(slot => slot.socket === socket)
    )
  }

  #add(slot: Slot): void {
    this.#hosts.set(slot.host, (this.#hosts.get(slot.host) ?? new Set<Slot>()).add(slot))
    this.#count += 1
    this.#limitHost(slot)
    if (this.#count > strangersMax) this.#end(slotToEvict(this.#slotsOfBusiestHost()))
  }

  /**
   * Enforces the limit of slots for one address. Queued connections and those in their handshake
   * are limited separately. Say that Ada and Ben share a proxy, and Ben reopens each socket that is
   * closed. With a single limit, his new sockets would evict all older ones within a moment, and
   * Ada's handshake would never finish.
   */
  #limitHost({ host, isHandshaking }: Slot): void {
    const inSamePhase = [...(this.#hosts.get(host) ?? [])].filter(
      slot => slot.isHandshaking === isHandshaking
    )
    if (inSamePhase.length > strangersOfHostMax) this.#end(slotToEvict(inSamePhase))
  }

  /**
   * Queues a connection for its handshake permit. `forwarded` is what a proxy's header says about
   * the client.
   *
   * Behind a proxy all connections come from one address. If the operator trusts the proxy, the
   * connection counts against the address that the proxy names. Otherwise the header may be a lie.
   * It then only decides, among the connections from the proxy's address, whose handshake is next
   * and who loses a slot. So a lie gains no further slots.
   */
  #queueHandshake(slot: Slot, listen: () => void, forwarded: Forwarded | undefined): void {
    const isTrusted = forwarded?.isTrusted === true
    // Each proxy appends the address that it has seen to the header. `forwarded.address` is what
    // our proxy has seen, and `forwarded.claim` is the entry before it. If our proxy is trusted,
    // `address` becomes the `host` below, and `claim` tells the clients behind that host apart.
    // Otherwise the proxy itself stays the `host`, and `address` tells its clients apart.
    slot.client = networkOf((isTrusted ? forwarded.claim : forwarded?.address) ?? '')
    // Behind a trusted proxy, the slot moves to the address of the client.
    if (isTrusted && this.#remove(slot)) {
      slot.host = networkOf(forwarded.address)
      this.#add(slot)
    }
    const begin = (): void => {
      slot.isHandshaking = true
      slot.activeMs = this.#clock.monotonicMs()
      this.#limitHost(slot)
      listen()
    }
    slot.cancelWait = this.#handshakes.wait(slot.host, begin, slot.client)
  }

  #endOnTimeout(slot: Slot, deadlineMs: number): void {
    if (!this.#isInUse(slot)) return
    const leftMs = Math.min(slot.activeMs + silenceMs, deadlineMs) - this.#clock.monotonicMs()
    if (leftMs <= 0) this.#end(slot)
    else
      slot.cancelTimeout = this.#clock.schedule(leftMs, () => this.#endOnTimeout(slot, deadlineMs))
  }

  #sent(slot: Slot, bytes: number): void {
    if (!this.#isInUse(slot)) return
    slot.activeMs = this.#clock.monotonicMs()
    slot.bytes += bytes
    if (slot.bytes > strangerBytesMax) this.#end(slot)
  }

  #isInUse(slot: Slot): boolean {
    return this.#hosts.get(slot.host)?.has(slot) === true
  }

  #free(slot: Slot): void {
    if (!this.#remove(slot)) return
    slot.cancelWait()
    slot.cancelTimeout()
  }

  /** Takes the slot out of the table. Returns false if it was not there. */
  #remove(slot: Slot): boolean {
    const ofHost = this.#hosts.get(slot.host)
    if (ofHost?.delete(slot) !== true) return false
    this.#count -= 1
    if (ofHost.size === 0) this.#hosts.delete(slot.host)
    return true
  }

  #end(slot: Slot | undefined): void {
    if (slot === undefined) return
    this.#free(slot)
    slot.end()
  }

  /**
   * Returns the slots of the address that must give one up when all slots are taken. That is the
   * address with the most slots among the first of these sets that holds more than half of all
   * slots:
   *
   * 1. the unfamiliar addresses that have a queued connection;
   * 2. all unfamiliar addresses;
   * 3. all addresses.
   *
   * So familiar addresses and running handshakes are spared, but only while they are a minority.
   */
  #slotsOfBusiestHost(): Set<Slot> {
    const all = [...this.#hosts]
    const unknown = all.filter(([host]) => this.#familiar.get(host) !== true)
    const queued = unknown.filter(([, slots]) =>
      [...slots].some(({ isHandshaking }) => !isHandshaking)
    )
    // If the spared addresses could hold nearly all slots, a newcomer would be the only candidate,
    // and be evicted at once.
    const holdsMajority = (hosts: typeof all): boolean =>
      hosts.reduce((sum, [, slots]) => sum + slots.size, 0) > strangersMax / 2
    const candidates = [queued, unknown].find(holdsMajority) ?? all
    return candidates
      .map(([, slots]) => slots)
      .reduce((busiest, slots) => (slots.size > Math.max(busiest.size, fewSlots) ? slots : busiest))
  }
}

/**
 * The slot to give up: the oldest of the client that has the most, and one that still waits if
 * there is any.
 */
function slotToEvict(slots: Iterable<Slot>): Slot | undefined {
  const [busiest = []] = byClient(slots).sort((a, b) => b.length - a.length)
  return busiest.find(({ isHandshaking }) => !isHandshaking) ?? busiest[0]
}

function socketOf(address: string, port: number): string {
  return `${networkOf(address)} ${port}`
}
