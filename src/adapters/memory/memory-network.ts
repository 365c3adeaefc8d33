/**
 * A network within one process, for `dynamesh/testing`.
 *
 * It behaves as a real `Network` does: nothing is delivered within the call that sends it, each end
 * checks the other's handshake, queues are bounded, and `cut` stops all traffic. It never loses,
 * duplicates or reorders a message of a connection. Such faults are left to the simulator.
 *
 * The networks find each other in a shared *hub*, a map by peer id. A *hello* is the handshake
 * message. Each connection has two *lanes*, which are queues for requests and for bulk data. A
 * *distant* peer is dialled only when a message is sent to it.
 */
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { Writer } from '../../dynamo/core/bytes/codec.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { sha256 } from '../../dynamo/core/bytes/hash.ts'
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import { frameBytesMax, laneQueueBytesMax } from '../../dynamo/core/limits.ts'
import { DialOnDemand } from '../dial-on-demand.ts'
import type {
  ConnectionInfo,
  Lane,
  Network,
  NetworkHandlers,
  WantedPeer
} from '../../dynamo/ports/network.ts'

/** Wait before a peer that could not be reached, or was refused, is tried again. */
const retryMs = 20
/**
 * Gossip messages that a peer remembers so as not to pass them on twice; the oldest is forgotten
 * first.
 */
const seenMax = 4096

export interface MemoryNetworkOptions {
  readonly peerId: PeerId
  /** Addresses of this hub to join by, redialled indefinitely. @default [] */
  readonly join?: readonly string[]
}

export interface MemoryNetwork extends Network {
  join(addresses: readonly string[]): void
}

/** What the networks of one process share. */
export interface MemoryHub {
  /**
   * A network that is not started. A second one of the same peer takes over from the first when it
   * starts.
   */
  network(options: MemoryNetworkOptions): MemoryNetwork
}

/** A hub without networks. Networks of different hubs do not know of each other. */
export function memoryHub(): MemoryHub {
  const started = new Map<PeerId, HubNetwork>()
  return { network: options => new HubNetwork(started, options) }
}

/** The address of a peer on its hub. */
export function memoryAddress(peer: PeerId): string {
  return `/memory/${peer}/p2p/${peer}`
}

/** Messages on their way in one direction of one lane. */
interface Queue {
  frames: Uint8Array[]
  bytes: number
}

/** One end's view of a connection. */
interface Link {
  readonly other: HubNetwork
  readonly queues: Record<Lane, Queue>
}

class HubNetwork implements MemoryNetwork {
  readonly peerId: PeerId
  readonly #hub: Map<PeerId, HubNetwork>
  readonly #joined = new Set<PeerId>()
  readonly #links = new Map<PeerId, Link>()
  readonly #retries = new Map<PeerId, ReturnType<typeof setTimeout>>()
  readonly #seen = new Set<string>()
  readonly #demand: DialOnDemand
  #wanted: ReadonlySet<PeerId> = new Set()
  #handlers: NetworkHandlers | undefined
  #isCut = false
  #isStopped = false

  constructor(hub: Map<PeerId, HubNetwork>, options: MemoryNetworkOptions) {
    this.#hub = hub
    this.peerId = options.peerId
    this.#addJoinPeers(options.join ?? [])
    this.#demand = new DialOnDemand({
      dial: peer => this.#dialOnce(peer),
      send: (peer, lane, encode) => this.send(peer, lane, encode),
      failed: peer => this.#handlers?.unreachable(peer)
    })
  }

  async start(handlers: NetworkHandlers): Promise<void> {
    if (this.#handlers !== undefined)
      throw new StoreError('ERR_INTERNAL', 'A network is started once.')
    await nextMacrotask()
    await this.#hub.get(this.peerId)?.stop()
    this.#handlers = handlers
    this.#hub.set(this.peerId, this)
    handlers.addresses(this.addresses())
    this.#dialAll()
  }

  async stop(): Promise<void> {
    if (this.#isStopped) return
    this.#isStopped = true
    if (this.#hub.get(this.peerId) === this) this.#hub.delete(this.peerId)
    for (const timer of this.#retries.values()) clearTimeout(timer)
    this.#dropAll()
    await nextMacrotask()
  }

  send(peer: PeerId, lane: Lane, encode: (out: Writer) => void): boolean {
    const link = this.#links.get(peer)
    if (link === undefined)
      return (
        this.#isReachable &&
        this.#handlers?.distant(peer) !== undefined &&
        this.#demand.send(peer, lane, encode)
      )
    const queue = link.queues[lane]
    if (queue.bytes >= laneQueueBytesMax) return false
    const out = new Writer()
    encode(out)
    if (out.length > frameBytesMax) {
      throw new StoreError(
        'ERR_WIRE_FRAME_TOO_LARGE',
        `A message of ${out.length} bytes exceeds the ${frameBytesMax} bytes of a frame.`
      )
    }
    queue.frames.push(out.finish())
    queue.bytes += out.length
    if (queue.frames.length === 1) void nextMacrotask().then(() => this.#deliver(link, lane))
    return true
  }

  publish(bytes: Uint8Array): void {
    const message = bytes.slice()
    this.#markSeen(message)
    this.#flood(message, undefined)
  }

  want(peers: readonly WantedPeer[]): void {
    this.#wanted = new Set(peers.map(({ peer }) => peer))
    this.#dialAll()
  }

  join(addresses: readonly string[]): void {
    this.#addJoinPeers(addresses)
    this.#dialAll()
  }

  disconnect(peer: PeerId): void {
    const link = this.#links.get(peer)
    if (link !== undefined) this.#drop(link.other)
  }

  connections(): readonly ConnectionInfo[] {
    return [...this.#links.keys()].map(peer => ({
      peer,
      transport: 'memory',
      relayed: false,
      address: memoryAddress(peer)
    }))
  }

  addresses(): readonly string[] {
    return [memoryAddress(this.peerId)]
  }

  cut(isCut: boolean): void {
    this.#isCut = isCut
    if (isCut) this.#dropAll()
    else this.#dialAll()
  }

  /** Ends all connections of a peer that is going away. The other ends notice it a moment later. */
  goodbye(): void {
    for (const { other } of this.#links.values()) void nextMacrotask().then(() => other.#lost(this))
  }

  get #isReachable(): boolean {
    return this.#handlers !== undefined && !this.#isCut && !this.#isStopped
  }

  #addJoinPeers(addresses: readonly string[]): void {
    for (const address of addresses) {
      const peer = /^\/memory\/([^/]+)/.exec(address)?.[1]
      if (peer !== undefined) this.#joined.add(peer as PeerId)
    }
  }

  #dialAll(): void {
    for (const peer of new Set([...this.#joined, ...this.#wanted])) void this.#dial(peer)
  }

  async #dial(peer: PeerId): Promise<void> {
    const isDue = (): boolean => this.#isReachable && peer !== this.peerId && !this.#links.has(peer)
    if (!isDue()) return
    await nextMacrotask()
    const other = this.#hub.get(peer)
    if (isDue() && other !== undefined && other.#isReachable) await this.#handshake(other)
    if (isDue()) this.#redial(peer)
  }

  /** Dials a distant peer once. */
  async #dialOnce(peer: PeerId): Promise<void> {
    await nextMacrotask()
    const other = this.#hub.get(peer)
    if (!this.#links.has(peer) && this.#isReachable && other !== undefined && other.#isReachable)
      await this.#handshake(other)
    if (!this.#links.has(peer))
      throw new StoreError('ERR_NETWORK', 'The peer could not be dialled.')
  }

  #redial(peer: PeerId): void {
    clearTimeout(this.#retries.get(peer))
    const isStillWanted = (): boolean => this.#joined.has(peer) || this.#wanted.has(peer)
    this.#retries.set(
      peer,
      setTimeout(() => void (isStillWanted() ? this.#dial(peer) : undefined), retryMs)
    )
  }

  async #handshake(other: HubNetwork): Promise<void> {
    const hello = this.#handlers?.hello().slice()
    if (hello === undefined || other.#handlers === undefined) return
    const listenerAdmission = other.#handlers.admit(this.peerId, hello)
    // A refused dialler does not see the listener's hello.
    const admission = listenerAdmission.admit
      ? this.#handlers?.admit(other.peerId, other.#handlers.hello(this.peerId).slice())
      : listenerAdmission
    if (admission?.admit === false) {
      // Both ends are told. `isGuest` is true at the listener, for which the connection is inbound.
      const { code, message } = admission
      this.#handlers?.refused(other.peerId, {
        code,
        message,
        by: listenerAdmission.admit ? 'self' : 'other',
        isGuest: false
      })
      other.#handlers?.refused(this.peerId, {
        code,
        message,
        by: listenerAdmission.admit ? 'other' : 'self',
        isGuest: true
      })
      return
    }
    if (this.#links.has(other.peerId) || other.#links.has(this.peerId)) return
    this.#links.set(other.peerId, newLink(other))
    other.#links.set(this.peerId, newLink(this))
    this.#handlers?.connected(other.peerId)
    other.#handlers?.connected(this.peerId)
    this.#demand.connected(other.peerId)
    other.#demand.connected(this.peerId)
  }

  #deliver(link: Link, lane: Lane): void {
    const queue = link.queues[lane]
    const frames = queue.frames
    queue.frames = []
    queue.bytes = 0
    for (const frame of frames) {
      if (this.#links.get(link.other.peerId) !== link) return
      try {
        link.other.#handlers?.frame(this.peerId, lane, frame)
      } catch {
        this.#drop(link.other)
      }
    }
  }

  #dropAll(): void {
    for (const { other } of [...this.#links.values()]) this.#drop(other)
  }

  #drop(other: HubNetwork): void {
    this.#lost(other)
    other.#lost(this)
  }

  #lost(other: HubNetwork): void {
    if (this.#links.get(other.peerId)?.other !== other) return
    this.#links.delete(other.peerId)
    this.#handlers?.disconnected(other.peerId)
    other.#lost(this)
    if (this.#isReachable) this.#redial(other.peerId)
  }

  /** Passes a gossip message to all connected peers but `except`. */
  #flood(message: Uint8Array, except: PeerId | undefined): void {
    for (const { other } of this.#links.values())
      if (other.peerId !== except)
        void nextMacrotask().then(() => other.#receiveGossip(this.peerId, message))
  }

  #receiveGossip(from: PeerId, message: Uint8Array): void {
    if (!this.#links.has(from) || !this.#markSeen(message)) return
    if (this.#handlers?.gossip(from, message.slice()) === 'accept') this.#flood(message, from)
  }

  /** True for a message that is new here. */
  #markSeen(message: Uint8Array): boolean {
    const name = toHex(sha256(message))
    if (this.#seen.has(name)) return false
    const oldest = this.#seen.size >= seenMax ? this.#seen.values().next().value : undefined
    if (oldest !== undefined) this.#seen.delete(oldest)
    this.#seen.add(name)
    return true
  }
}

function newLink(other: HubNetwork): Link {
  return { other, queues: { request: { frames: [], bytes: 0 }, bulk: { frames: [], bytes: 0 } } }
}

/** Resolves in a later macrotask. */
function nextMacrotask(): Promise<void> {
  return new Promise(resolve =>
    typeof setImmediate === 'function' ? void setImmediate(resolve) : void setTimeout(resolve)
  )
}
