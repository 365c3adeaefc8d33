/**
 * A client's choice of its *gateway*, the server that forwards its messages to the other members
 * (`forwarding-network.ts`), with failover. `review` makes the choice anew after each change, and
 * tells the network which peers to dial and to stay connected to. There are four cases:
 *
 * - The client has no connection. It dials the servers round-robin, two at a time, beside its
 *   `join` addresses.
 * - It is connected to a server (a durable member). Any such server is a gateway, and the client
 *   dials no other.
 * - Its gateway is silent, or slow (`gateway-trial.ts`). It dials one other server, the *rival*.
 * - It is connected, but only to peers that are no servers. It then connects to all members.
 *
 * `direct` is the set of peers to which the client has a connection of its own.
 */
import type { PeerId } from '../../../../dynamo/core/identifiers.ts'
import type { WantedPeer } from '../../../../dynamo/ports/network.ts'
import type { ForwardingDependencies } from './role.ts'

/**
 * Two waits. `next` is how long a client without a connection waits until it dials the next server.
 * `suspect` is how long a gateway may stay silent until the client disconnects from it.
 */
const choiceMs = { next: 3000, suspect: 5000 } as const
const gatewaysMax = 2

export class GatewayChoice {
  readonly #dependencies: ForwardingDependencies
  /** The peers that the protocol would connect to if there were no gateway. */
  #wantedByProtocol: readonly WantedPeer[] = []
  /** The members that are being tried, the latest last. */
  #tried: readonly WantedPeer[] = []
  /** Starts at random, so that the clients of a lost gateway spread over the others. */
  #roundRobin: number
  #rival: PeerId | undefined
  #reportedGateways = ''
  #cancelNext: (() => void) | undefined
  /** The silent gateways, each with the function that cancels its disconnection. */
  readonly #suspects = new Map<PeerId, () => void>()
  #isStopped = false

  constructor(dependencies: ForwardingDependencies) {
    this.#dependencies = dependencies
    this.#roundRobin = dependencies.random.bytes(2).reduce((sum, byte) => sum * 256 + byte, 0)
  }

  /** The gateways that answer. */
  get reachable(): readonly PeerId[] {
    return this.#gateways().filter(peer => this.#dependencies.ringPeer.isReachable(peer))
  }

  want(peers: readonly WantedPeer[]): void {
    this.#wantedByProtocol = peers
    this.review()
  }

  /** To be called when a connection, or who answers on it, has changed. */
  review(): void {
    if (this.#isStopped) return
    const { direct } = this.#dependencies
    const gateways = this.#gateways()
    const { reachable } = this
    if (direct.size > 0) this.#stopTrying(gateways)
    else if (this.#cancelNext === undefined) this.#tryNext()
    this.#updateRival(gateways, reachable)
    this.#disconnectSilent(gateways, reachable)
    this.#dependencies.network.want(this.#peersToConnect(gateways, reachable))
    this.#updateSuspects(gateways, reachable)
    this.#tellProtocol(reachable)
  }

  /** A rival is dialled while all gateways are silent, and is dropped when that is over. */
  #updateRival(gateways: readonly PeerId[], reachable: readonly PeerId[]): void {
    const areAllSilent = gateways.length > 0 && reachable.length === 0
    // `review` updates `#suspects` only after this call, so they still tell of the review before.
    const wereAllSilent = this.#suspects.size > 0
    if (areAllSilent) this.#rival ??= this.#nextServer(gateways)
    else if (gateways.length === 0 || wereAllSilent) this.#rival = undefined
  }

  /**
   * Disconnects from the silent gateways once another gateway answers. The client's virtual
   * connection to a member stays with the gateway that it was opened through. Until the silent
   * gateway is disconnected, the messages to that member would therefore go on being lost.
   */
  #disconnectSilent(gateways: readonly PeerId[], reachable: readonly PeerId[]): void {
    const { clock, network } = this.#dependencies
    if (reachable.length === 0) return
    for (const peer of gateways)
      if (!reachable.includes(peer)) clock.schedule(0, () => network.disconnect(peer))
  }

  /** The peers to stay connected to, or to dial. */
  #peersToConnect(
    gateways: readonly PeerId[],
    reachable: readonly PeerId[]
  ): readonly WantedPeer[] {
    if (gateways.length === 0) {
      // While the client searches for a gateway, it dials only the servers that it is trying. If it
      // is connected to a peer that is no server, or knows no server to try, it dials all the peers
      // that the protocol wants.
      const isSearching = this.#dependencies.direct.size === 0 && this.#tried.length > 0
      return isSearching ? this.#tried : this.#wantedByProtocol
    }
    const chosen = new Set(reachable.length > 0 ? reachable : gateways)
    if (this.#rival !== undefined) chosen.add(this.#rival)
    return [...chosen].slice(0, gatewaysMax).map(peer => this.#wanted(peer))
  }

  #tellProtocol(reachable: readonly PeerId[]): void {
    const { handlers, ringPeer } = this.#dependencies
    if (reachable.join() === this.#reportedGateways) return
    this.#reportedGateways = reachable.join()
    handlers.step(() => ringPeer.useGateways(reachable))
  }

  /**
   * While no gateway answers, each gets a timer that disconnects it. The client may know only the
   * address of a load balancer. It then cannot dial a rival, and only a new connection to that
   * address leads to another server.
   */
  #updateSuspects(gateways: readonly PeerId[], reachable: readonly PeerId[]): void {
    const { network, clock } = this.#dependencies
    const isAnyAnswering = reachable.length > 0
    for (const [peer, cancelTimer] of this.#suspects) {
      if (gateways.includes(peer) && !isAnyAnswering) continue
      this.#suspects.delete(peer)
      cancelTimer()
    }
    if (isAnyAnswering) return
    for (const peer of gateways.filter(each => !this.#suspects.has(each))) {
      const cancelTimer = clock.schedule(choiceMs.suspect, () => network.disconnect(peer))
      this.#suspects.set(peer, cancelTimer)
    }
  }

  /** Returns a second server to compare the gateway with, and dials it if need be. */
  callRival(): PeerId | undefined {
    const [, connected] = this.reachable
    if (connected !== undefined) return connected
    // The client holds back its new puts until the comparison is over (`gateway-trial.ts`). So the
    // rival must not be a server that is known to be down.
    const { ringPeer } = this.#dependencies
    const down = ringPeer.view.present.filter(peer => !ringPeer.isReachable(peer))
    this.#rival = this.#nextServer([...this.#gateways(), ...down])
    this.review()
    return this.#rival
  }

  /** Stops dialling the rival. If it has connected, it stays as the second gateway. */
  dismissRival(): void {
    this.#rival = undefined
    this.review()
  }

  /** A member behind a gateway has not answered. The gateway may be the one that is silent. */
  doubt(): void {
    const { handlers, ringPeer, clock } = this.#dependencies
    for (const gateway of this.reachable)
      handlers.step(() => ringPeer.detector.missed(gateway, clock.monotonicMs()))
  }

  /**
   * Helps to report why the peer `target` cannot be reached. The client dials only two servers at a
   * time, so the other servers have no dial error of their own. For one of those, this returns the
   * server that was dialled last, whose error is reported instead. Otherwise it returns `target`.
   */
  standIn(target: string): string {
    const { ringPeer } = this.#dependencies
    const isWaiting =
      ringPeer.isDurable(target as PeerId) && !this.#tried.some(({ peer }) => peer === target)
    return isWaiting ? (this.#tried.at(-1)?.peer ?? target) : target
  }

  stop(): void {
    this.#isStopped = true
    this.#cancelNext?.()
    for (const cancel of this.#suspects.values()) cancel()
  }

  #gateways(): readonly PeerId[] {
    const { direct, ringPeer } = this.#dependencies
    return [...direct].filter(peer => ringPeer.isDurable(peer))
  }

  #wanted(peer: PeerId): WantedPeer {
    return { peer, addresses: this.#dependencies.ringPeer.view.get(peer)?.addresses ?? [] }
  }

  #nextServer(except: readonly PeerId[]): PeerId | undefined {
    const { ringPeer } = this.#dependencies
    const servers = ringPeer.view.present.filter(
      peer => ringPeer.isDurable(peer) && !except.includes(peer)
    )
    return servers[this.#roundRobin++ % servers.length]
  }

  #tryNext(): void {
    const { clock } = this.#dependencies
    const next = this.#nextServer([])
    if (next === undefined) return
    this.#tried = [...this.#tried.filter(({ peer }) => peer !== next), this.#wanted(next)].slice(
      -gatewaysMax
    )
    this.#cancelNext = clock.schedule(choiceMs.next, () => {
      this.#cancelNext = undefined
      this.review()
    })
  }

  /**
   * Ends the search for a gateway. Several dials may have succeeded at once, so it closes the
   * surplus connections.
   */
  #stopTrying(gateways: readonly PeerId[]): void {
    this.#cancelNext?.()
    this.#cancelNext = undefined
    const surplus = this.#tried.filter(({ peer }) => gateways.indexOf(peer) >= gatewaysMax)
    this.#tried = []
    for (const { peer } of surplus) this.#dependencies.network.disconnect(peer)
  }
}
