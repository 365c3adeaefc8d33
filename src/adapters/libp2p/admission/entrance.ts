/**
 * The policy for inbound connections: what a listening peer answers to unauthenticated requests,
 * and what it logs about them.
 *
 * The guards on libp2p's listeners (`guards.nodejs.ts`) ask this *entrance* about each socket and
 * each HTTP request. A connection is *pending* until its peer is admitted, and `PendingConnections`
 * limits those. `edgeAddresses` gives the addresses of another server of the cluster, to which a
 * WebSocket may be tunnelled. `isLocalOnly` is true in a cluster without a secret, which must
 * refuse every request from another machine.
 */
import { noUpgradeText } from '../../net/failure-texts.ts'
import { evidenceOfRemoteOrigin, type HttpRequest } from './local-requests.ts'
import { ownPeerList } from '../peer-list.ts'
import type { PendingConnection, PendingConnections } from './pending-connections.ts'
import type { Entrance, EntranceOptions } from '../transport-set.ts'

/**
 * A misconfigured proxy drops the Upgrade header of WebSocket requests, and a browser does not tell
 * the page why its socket has failed. But a device fetches `dynamesh.json`, the *list of peers*,
 * before it dials. So for this long after such a request, that file reports the fault. The device
 * dials again well within this time, and then learns the reason.
 */
const missedUpgradeMs = 120_000

export class PeerEntrance implements Entrance {
  readonly proxies: readonly string[] | undefined
  readonly edgeAddresses: (peer: string) => readonly string[]
  readonly #options: EntranceOptions
  readonly #pending: PendingConnections
  readonly #loggedReasons = new Set<string>()
  #missedUpgradeAtMs = Number.NEGATIVE_INFINITY

  constructor(options: EntranceOptions, pendingConnections: PendingConnections) {
    this.edgeAddresses = options.edgeAddresses
    this.#options = options
    this.#pending = pendingConnections
    this.proxies = options.proxies
  }

  get pendingConnections(): number {
    return this.#pending.activeCount
  }

  accept(host: string, port: number, end: () => void): PendingConnection {
    return this.#pending.accept(host, port, end)
  }

  peerList(): string {
    const { peerId, announce, clock } = this.#options
    return ownPeerList(
      peerId,
      announce,
      clock.monotonicMs() - this.#missedUpgradeAtMs < missedUpgradeMs
    )
  }

  /** Call when a request for a WebSocket has come without its Upgrade header. */
  missedUpgrade(): void {
    this.#missedUpgradeAtMs = this.#options.clock.monotonicMs()
    this.#warnOnce('a request for a WebSocket came without its Upgrade header', noUpgradeText)
  }

  isWelcome(request: HttpRequest): boolean {
    const sign = this.#options.isLocalOnly === true ? evidenceOfRemoteOrigin(request) : undefined
    if (sign === undefined) return true
    this.#options.metrics?.count('network.refused')
    this.#warnOnce(
      'a request was turned away, because a cluster without a secret stays on its machine: give it a secret',
      sign
    )
    return false
  }

  /** Each reason is logged once, so that unauthenticated peers cannot fill the log. */
  #warnOnce(message: string, reason: string): void {
    if (!this.#loggedReasons.has(reason)) this.#options.logger?.warn(message, { reason })
    this.#loggedReasons.add(reason)
  }
}
