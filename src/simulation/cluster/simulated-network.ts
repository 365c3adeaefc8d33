/**
 * The network between simulated peers, under virtual time. It guarantees no more than the network
 * port does:
 * - A message may be lost, duplicated, reordered or late. It is never altered, and never reaches a
 *   later run of its receiver.
 * - A connection opens after a mutual hello. Each end notices its loss separately, some time later.
 *   Until both have, it is *half-open*.
 * - A peer names the peers that it *wants* to stay connected to, and the network keeps redialling
 *   those. In a large cluster the other members are *distant*: a peer dials one only when it has a
 *   message for it, and the connection closes when it is idle.
 * - At the connection limit, the least recently used connection that is not wanted closes.
 *
 * There is no object for a connection. Each running peer has a map `open` of the peers that it
 * believes to be connected to, and two peers are connected while each is in the other's map.
 */
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import { connectionsMaxNodejs, distantIdleMs, parcelsMax } from '../../dynamo/core/limits.ts'
import type { Prng } from '../../dynamo/core/prng.ts'
import { link, LinkFaults } from './link-faults.ts'
import { GossipMesh, type GossipStatistics } from './gossip-mesh.ts'
import { Uplinks } from './uplinks.ts'
import type { VirtualTime } from './virtual-time.ts'

/** A peer as the network sees it. */
export interface Endpoint {
  readonly peer: PeerId
  /** A real client listens on no address, so it is always the one that dials. */
  readonly isClient?: boolean
  hello(admitted?: PeerId): Uint8Array
  /** True when the other peer may come in. */
  admit(peer: PeerId, hello: Uint8Array): boolean
  connected(peer: PeerId): void
  disconnected(peer: PeerId): void
  frame(from: PeerId, frame: Uint8Array): void
  /** Called when a part of a large message has arrived from a peer, or was taken by it. */
  partMoved(peer: PeerId): void
  /** Calls `accepted` when the message is to be passed on. */
  gossip(from: PeerId, bytes: Uint8Array, accepted: () => void): void
  /** True for a member that is dialled on demand. */
  isDistant(peer: PeerId): boolean
  /** Called when a distant member could not be dialled. */
  unreachable(peer: PeerId): void
}

/** How good the network is. Rates are per thousand messages. */
export interface NetworkQuality {
  readonly lossPerMille: number
  readonly duplicatePerMille: number
  readonly delayMinMs: number
  readonly delayMaxMs: number
  /** Messages that take up to `tailMs` longer. */
  readonly tailPerMille: number
  readonly tailMs: number
  /** Longest time until an end notices that the other end is gone. */
  readonly detectionMs: number
  /**
   * How gossip spreads. With `'flood'`, the publisher sends it to all its connections, and nobody
   * passes it on, which is enough where all peers are connected to each other. With `'mesh'`, peers
   * pass it on as gossipsub does.
   */
  readonly gossip: 'flood' | 'mesh'
  /**
   * Extra loss rate for gossip. A peer that misses a message catches up when views are compared.
   */
  readonly gossipLossPerMille: number
  readonly connectionsMax: number
}

/** A network without faults. */
export const goodNetwork: NetworkQuality = {
  lossPerMille: 0,
  duplicatePerMille: 0,
  delayMinMs: 1,
  delayMaxMs: 5,
  tailPerMille: 0,
  tailMs: 0,
  detectionMs: 2000,
  gossip: 'flood',
  gossipLossPerMille: 0,
  connectionsMax: connectionsMaxNodejs
}

export interface NetworkStatistics {
  sent: number
  sentBytes: number
  lost: number
  repeated: number
  late: number
  refused: number
  dials: number
  /** Connections that were closed because of the connection limit. */
  displaced: number
}

/** A peer from its start to its end. */
interface Run {
  readonly endpoint: Endpoint
  /**
   * Peers that it believes to be connected to, and when it last sent or received something. Empty
   * after its end.
   */
  readonly open: Map<PeerId, number>
}

const REDIAL_MS = 200
const REFUSED_REDIAL_MS = 30_000
/** Interval between progress reports for a large message. */
const PART_MS = 250

export class SimulatedNetwork {
  readonly #time: VirtualTime
  readonly #random: Prng
  /** The peers that run. */
  readonly #runs = new Map<PeerId, Run>()
  readonly #wanted = new Map<PeerId, ReadonlySet<PeerId>>()
  readonly #wantedBy = new Map<PeerId, Set<PeerId>>()
  #introduced: ReadonlySet<PeerId> = new Set()
  /** Messages that wait for a connection to a distant peer. */
  readonly #queuedFrames = new Map<string, Uint8Array[]>()
  readonly #mesh: GossipMesh | undefined
  readonly #gossipLosses: Prng
  readonly #cutByThemselves = new Set<PeerId>()
  readonly #faults = new LinkFaults()
  /**
   * The bandwidth and latency of each peer's connection to the network. By default only
   * {@link NetworkQuality} limits them.
   */
  readonly lines: Uplinks = new Uplinks()
  /** The links with a dial scheduled. A *link* is a pair of peers, in one direction. */
  readonly #dialling = new Set<string>()
  /** Those links in `#dialling` whose last dial was refused. */
  readonly #refused = new Set<string>()
  readonly statistics: NetworkStatistics = {
    sent: 0,
    sentBytes: 0,
    lost: 0,
    repeated: 0,
    late: 0,
    refused: 0,
    dials: 0,
    displaced: 0
  }
  quality: NetworkQuality

  constructor(time: VirtualTime, random: Prng, quality: NetworkQuality) {
    this.#time = time
    this.#random = random
    this.quality = quality
    this.#gossipLosses = random.fork('gossip losses')
    if (quality.gossip === 'mesh') this.#mesh = this.#createMesh(random.fork('gossip'))
  }

  /** What gossip cost, where it spreads by a mesh. */
  get gossipStatistics(): GossipStatistics | undefined {
    return this.#mesh?.statistics
  }

  /** Starts a new run of a peer, without connections. */
  attach(endpoint: Endpoint): void {
    this.#runs.set(endpoint.peer, { endpoint, open: new Map() })
    this.#mesh?.attach(endpoint.peer)
    // Two peers that have refused each other wait long before the next dial. A restarted peer knows
    // nothing of that refusal, so the wait is cancelled.
    for (const other of this.#wanted.get(endpoint.peer) ?? [])
      for (const direction of [link(endpoint.peer, other), link(other, endpoint.peer)])
        if (this.#refused.delete(direction)) this.#dialling.delete(direction)
    this.#dialFor(endpoint.peer)
  }

  /** A peer ends: the others hear its goodbye, or notice some time later. */
  detach(peer: PeerId, goodbye: boolean): void {
    const open = this.#runs.get(peer)?.open
    const others = [...(open?.keys() ?? [])]
    this.#runs.delete(peer)
    open?.clear()
    this.#mesh?.detach(peer)
    const { delayMaxMs, detectionMs } = this.quality
    for (const other of new Set([...others, ...this.#halfOpenTo(peer)]))
      if (this.#isOpen(other, peer))
        this.#closeEndLater(other, peer, goodbye ? delayMaxMs : detectionMs)
  }

  /** Replaces the peers that `peer` keeps connections to. */
  want(peer: PeerId, others: readonly PeerId[]): void {
    const before = this.#wanted.get(peer)
    const wanted = new Set(others)
    this.#wanted.set(peer, wanted)
    for (const other of before ?? []) {
      if (wanted.has(other)) continue
      this.#wantedBy.get(other)?.delete(peer)
      this.#closeWhenIdle(peer, other, distantIdleMs)
    }
    for (const other of wanted) {
      const wanting = this.#wantedBy.get(other)
      if (wanting === undefined) this.#wantedBy.set(other, new Set([peer]))
      else wanting.add(peer)
    }
    this.#dialFor(peer)
  }

  /**
   * Simulates a relay, at which peers meet without being in each other's views. The given `peers`
   * dial each other whenever they run. An empty list stops the relay, which leaves the open
   * connections alone.
   */
  introduce(peers: readonly PeerId[]): void {
    this.#introduced = new Set(peers)
    this.#dialAll()
  }

  /**
   * Sends one message; false when the sender has no connection and the peer is not dialled for it.
   */
  send(from: PeerId, to: PeerId, frame: Uint8Array): boolean {
    if (!this.#isOpen(from, to)) return this.#dialToSend(from, to, frame)
    this.#markUsed(from, to)
    this.statistics.sent += 1
    this.statistics.sentBytes += frame.length
    const { lossPerMille, duplicatePerMille } = this.quality
    if (this.#random.below(1000) < lossPerMille) this.statistics.lost += 1
    else this.#deliver(from, to, frame.length, () => this.#receive(from, to, frame))
    if (this.#random.below(1000) < duplicatePerMille) {
      this.statistics.repeated += 1
      // Some duplicates arrive very late.
      const laterMs = this.#random.below(4) === 0 ? this.#random.below(this.quality.tailMs + 1) : 0
      this.#deliver(from, to, frame.length, () => this.#receive(from, to, frame), laterMs)
    }
    return true
  }

  /** Spreads `bytes` to all, best effort. */
  publish(from: PeerId, bytes: Uint8Array): void {
    if (this.#mesh !== undefined) return this.#mesh.publish(from, bytes)
    for (const to of this.#connected(from))
      if (this.#gossipLosses.below(1000) >= this.quality.gossipLossPerMille)
        this.#deliverOrLose(
          from,
          to,
          () => this.#endpoint(to)?.gossip(from, bytes, () => undefined),
          bytes.length
        )
  }

  /** Cuts one direction between two peers. With `abrupt`, both notice at once. */
  block(from: PeerId, to: PeerId, abrupt = false): void {
    this.#faults.block(from, to)
    for (const [peer, other] of [
      [from, to],
      [to, from]
    ] as const) {
      if (this.#isOpen(peer, other))
        this.#closeEndLater(peer, other, abrupt ? 0 : this.quality.detectionMs)
    }
  }

  unblock(from: PeerId, to: PeerId): void {
    this.#faults.unblock(from, to)
    this.#dialIfDue(from, to)
  }

  /**
   * Cuts a peer off from all others, also from those that start later. Calls add up, so each needs
   * its own call of {@link reconnect}. With `isSilent` its connections stay open, and carry
   * nothing.
   */
  isolate(peer: PeerId, isSilent = false): void {
    this.#faults.isolate(peer)
    if (isSilent) return
    for (const other of this.#runs.keys()) {
      if (this.#isOpen(peer, other)) this.#closeEndLater(peer, other, this.quality.detectionMs)
      if (this.#isOpen(other, peer)) this.#closeEndLater(other, peer, this.quality.detectionMs)
    }
  }

  reconnect(peer: PeerId): void {
    this.#faults.reconnect(peer)
    this.#dialAll()
  }

  /**
   * A peer takes itself offline or online, as by `cutNetwork`. Unlike {@link isolate} it is
   * idempotent, as on a real network.
   */
  cutItself(peer: PeerId, isCut: boolean): void {
    if (isCut === this.#cutByThemselves.has(peer)) return
    if (this.#cutByThemselves.delete(peer)) return this.reconnect(peer)
    this.#cutByThemselves.add(peer)
    this.isolate(peer)
  }

  /** Ends all cuts, and holds no further messages back (see {@link clog}). */
  heal(): void {
    this.#faults.heal()
    this.#dialAll()
  }

  /** Holds all messages of one direction back for a while. */
  clog(from: PeerId, to: PeerId, forMs: number): void {
    this.#faults.clog(from, to, this.#time.nowMs + forMs)
  }

  /** Closes the connection of two peers, which then dial again. */
  reset(a: PeerId, b: PeerId): void {
    this.#closeEnd(a, b)
    this.#closeEnd(b, a)
    this.#dialIfDue(a, b)
  }

  /** Connections of a running peer, as it sees them. */
  connectionsOf(peer: PeerId): readonly PeerId[] {
    return [...this.#connected(peer)]
  }

  isConnected(a: PeerId, b: PeerId): boolean {
    return this.#isOpen(a, b) && this.#isOpen(b, a)
  }

  #receive(from: PeerId, to: PeerId, frame: Uint8Array): void {
    this.#markUsed(to, from)
    this.#endpoint(to)?.frame(from, frame)
  }

  #createMesh(random: Prng): GossipMesh {
    return new GossipMesh(this.#time, random, {
      connected: peer => this.#connected(peer),
      carry: (from, to, act, bytes) => this.#deliverOrLose(from, to, act, bytes),
      deliver: (from, to, bytes, accepted) => this.#endpoint(to)?.gossip(from, bytes, accepted)
    })
  }

  #deliverOrLose(from: PeerId, to: PeerId, act: () => void, bytes: number): void {
    if (this.#random.below(1000) < this.quality.lossPerMille) this.statistics.lost += 1
    else this.#deliver(from, to, bytes, act)
  }

  /**
   * Runs `act` when a message arrives. The message is lost if by then its direction is blocked, or
   * the receiver has closed the connection or restarted.
   */
  #deliver(from: PeerId, to: PeerId, bytes: number, act: () => void, laterMs = 0): void {
    // These are the connections of the receiver's present run, so a later run gets nothing.
    const open = this.#runs.get(to)?.open
    const carriedMs = this.lines.carriedMs(this.#time.nowMs, from, to, bytes)
    const heldMs = this.#faults.heldMs(from, to, this.#time.nowMs)
    if (carriedMs > PART_MS) this.#reportProgress(from, to, this.#time.nowMs + carriedMs)
    this.#time.after(
      heldMs + carriedMs + this.lines.distanceMs(from, to) + this.#delay() + laterMs,
      () => {
        if (!this.#faults.isBlocked(from, to) && open?.has(from) === true) act()
        else this.statistics.lost += 1
      }
    )
  }

  /** While a large message is on its way, both ends see that it moves. */
  #reportProgress(from: PeerId, to: PeerId, untilMs: number): void {
    this.#time.after(PART_MS, () => {
      const hasArrived = this.#time.nowMs >= untilMs
      if (hasArrived || this.#faults.isCut(from, to) || !this.isConnected(from, to)) return
      this.#endpoint(to)?.partMoved(from)
      this.#endpoint(from)?.partMoved(to)
      this.#reportProgress(from, to, untilMs)
    })
  }

  #endpoint(peer: PeerId): Endpoint | undefined {
    return this.#runs.get(peer)?.endpoint
  }

  #connected(peer: PeerId): Iterable<PeerId> {
    return this.#runs.get(peer)?.open.keys() ?? []
  }

  /** Keeps a message for a distant peer until it was dialled. */
  #dialToSend(from: PeerId, to: PeerId, frame: Uint8Array): boolean {
    const direction = link(from, to)
    const waiting = this.#queuedFrames.get(direction)
    if (waiting !== undefined) {
      if (waiting.length >= parcelsMax) return false
      waiting.push(frame)
      return true
    }
    const isDialledOnDemand = !this.#wants(from, to) && this.#isDistant(from, to)
    if (!isDialledOnDemand) return false
    this.#queuedFrames.set(direction, [frame])
    this.#time.after(1 + this.#random.below(REDIAL_MS), () => this.#dialForQueuedFrames(from, to))
    return true
  }

  /**
   * Dials a distant peer, and sends the messages that wait for it. If the dial fails, they are
   * dropped, and the sender is told some time later.
   */
  #dialForQueuedFrames(from: PeerId, to: PeerId): void {
    const isCut = this.#faults.isCut(from, to)
    if (!this.isConnected(from, to) && !isCut && this.#runs.has(from)) this.#dial(from, to)
    const frames = this.#queuedFrames.get(link(from, to)) ?? []
    if (this.#isOpen(from, to)) {
      this.#queuedFrames.delete(link(from, to))
      this.#closeWhenIdle(from, to, distantIdleMs)
      for (const frame of frames) this.send(from, to, frame)
      return
    }
    this.#time.after(this.#random.below(this.quality.detectionMs + 1), () => {
      this.#queuedFrames.delete(link(from, to))
      this.#endpoint(from)?.unreachable(to)
    })
  }

  #delay(): number {
    const { delayMinMs, delayMaxMs, tailPerMille, tailMs } = this.quality
    const usual = delayMinMs + (this.#random.below(1000) * (delayMaxMs - delayMinMs)) / 1000
    if (this.#random.below(1000) >= tailPerMille) return usual
    this.statistics.late += 1
    return usual + (this.#random.below(1000) * tailMs) / 1000
  }

  #dialAll(): void {
    for (const peer of this.#runs.keys())
      for (const other of [...(this.#wanted.get(peer) ?? []), ...this.#introduced])
        this.#dialIfDue(peer, other)
  }

  /** Dials between `peer` and those that it wants, or that want it. */
  #dialFor(peer: PeerId): void {
    for (const other of new Set([
      ...(this.#wanted.get(peer) ?? []),
      ...(this.#wantedBy.get(peer) ?? []),
      ...this.#introduced
    ]))
      this.#dialIfDue(peer, other)
  }

  #dialIfDue(peer: PeerId, other: PeerId): void {
    const [a, b] = peer < other ? [peer, other] : [other, peer]
    if (a !== b && this.#runs.has(a) && this.#runs.has(b) && this.#shouldDial(a, b))
      this.#dialLater(a, b, REDIAL_MS)
  }

  #shouldDial(a: PeerId, b: PeerId): boolean {
    if (this.isConnected(a, b) || this.#dialling.has(link(a, b))) return false
    if (this.#faults.isCut(a, b)) return false
    if (this.#introduced.has(a) && this.#introduced.has(b)) return true
    return this.#wants(a, b) || this.#wants(b, a)
  }

  #dialLater(a: PeerId, b: PeerId, withinMs: number): void {
    this.#dialling.add(link(a, b))
    this.#time.after(1 + this.#random.below(withinMs), () => {
      this.#dialling.delete(link(a, b))
      this.#refused.delete(link(a, b))
      if (this.#runs.has(a) && this.#runs.has(b) && this.#shouldDial(a, b)) this.#dial(a, b)
    })
  }

  #dial(a: PeerId, b: PeerId): void {
    const left = this.#endpoint(a)
    const right = this.#endpoint(b)
    if (left === undefined || right === undefined) return
    if (!this.#freeConnectionSlot(a) || !this.#freeConnectionSlot(b)) return
    this.statistics.dials += 1
    // The dialler says hello first, and the answer may depend on who that is, so the direction
    // matters. A client listens on no address, and so is always the dialler. Between two members or
    // two clients, `a` dials if it wants `b`, and otherwise `b` does.
    const isDialledByB = left.isClient === right.isClient ? !this.#wants(a, b) : right.isClient
    const isAdmitted = isDialledByB
      ? left.admit(b, right.hello()) && right.admit(a, left.hello(b))
      : right.admit(a, left.hello()) && left.admit(b, right.hello(a))
    if (!isAdmitted) {
      this.statistics.refused += 1
      this.#refused.add(link(a, b))
      return this.#dialLater(a, b, REFUSED_REDIAL_MS)
    }
    // The new connection replaces a half-open one. Marking an end as used opens that end.
    this.#closeEnd(a, b)
    this.#closeEnd(b, a)
    this.#markUsed(a, b)
    this.#markUsed(b, a)
    left.connected(b)
    right.connected(a)
  }

  /**
   * Lets `peer` notice within `withinMs` that its connection is dead, unless the connection works
   * again by then.
   */
  #closeEndLater(peer: PeerId, other: PeerId, withinMs: number): void {
    this.#time.after(withinMs === 0 ? 0 : this.#random.below(withinMs), () => {
      const isCut = this.#faults.isCut(peer, other)
      if (!isCut && this.#isOpen(other, peer)) return
      this.#closeEnd(peer, other)
      this.#dialIfDue(peer, other)
    })
  }

  /** Ends a connection to a distant peer once nothing was sent on it for a while. */
  #closeWhenIdle(peer: PeerId, other: PeerId, afterMs: number): void {
    if (!this.#isOpen(peer, other) || !this.#isDistant(peer, other)) return
    this.#time.after(afterMs, () => {
      const usedMs = this.#runs.get(peer)?.open.get(other)
      if (usedMs === undefined || !this.#isDistant(peer, other)) return
      const restMs = usedMs + distantIdleMs - this.#time.nowMs
      if (restMs > 0) return this.#closeWhenIdle(peer, other, restMs)
      // The other peer may still want this connection. `reset` then dials it again.
      this.reset(peer, other)
    })
  }

  /**
   * Returns false if the peer can open no further connection. At the limit, it closes the least
   * recently used on-demand connection.
   */
  #freeConnectionSlot(peer: PeerId): boolean {
    const open = this.#runs.get(peer)?.open
    if (open === undefined || open.size < this.quality.connectionsMax) return true
    for (const [other] of [...open].toSorted(([, usedMs], [, laterMs]) => usedMs - laterMs)) {
      if (this.#wants(peer, other)) continue
      this.statistics.displaced += 1
      this.#closeEnd(peer, other)
      this.#closeEnd(other, peer)
      return true
    }
    return false
  }

  #markUsed(peer: PeerId, other: PeerId): void {
    this.#runs.get(peer)?.open.set(other, this.#time.nowMs)
  }

  /** Peers with a half-open connection to `peer`. */
  #halfOpenTo(peer: PeerId): readonly PeerId[] {
    return [...this.#runs].flatMap(([other, { open }]) => (open.has(peer) ? [other] : []))
  }

  /** Closes `peer`'s end of a connection, and tells that peer. The other end may stay half-open. */
  #closeEnd(peer: PeerId, other: PeerId): void {
    if (this.#runs.get(peer)?.open.delete(other) !== true) return
    this.#mesh?.disconnected(peer, other)
    this.#endpoint(peer)?.disconnected(other)
  }

  #wants(peer: PeerId, other: PeerId): boolean {
    return this.#wanted.get(peer)?.has(other) === true
  }

  #isDistant(peer: PeerId, other: PeerId): boolean {
    return this.#endpoint(peer)?.isDistant(other) === true
  }

  #isOpen(peer: PeerId, other: PeerId): boolean {
    return this.#runs.get(peer)?.open.has(other) === true
  }
}
