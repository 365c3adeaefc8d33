/**
 * The policy for inbound connections: what a listening peer answers to unauthenticated requests,
 * and what it logs about them.
 *
 * The guards on libp2p's listeners (`guards.nodejs.ts`) ask this *entrance* about each socket and
 * each HTTP request. A connection is *pending* until its peer is admitted, and `PendingConnections`
 * limits how many are pending.
 */
import { noUpgradeText } from '../../net/failure-texts.ts'
import { evidenceOfRemoteOrigin, type HttpRequest } from './local-requests.ts'
import { ownPeerList } from '../peer-list.ts'
import type { PendingConnection, PendingConnections } from './pending-connections.ts'
import type { Entrance, EntranceOptions } from '../transport-set.ts'

/**
 * How long a server reports that a WebSocket request has come without its Upgrade header.
 *
 * A misconfigured proxy drops that header. Ada's socket then fails, and her browser does not tell
 * the page why. But before each dial, her device fetches the server's *list of peers*,
 * `dynamesh.json`. So the server notes the fault in that list. Ada's device dials again well within
 * this time, and then learns the reason.
 */
const missedUpgradeMs = 120_000

export class PeerEntrance implements Entrance {
  readonly proxies: readonly string[] | undefined
  /**
   * Returns the addresses of another server of the cluster. A WebSocket that is meant for that
   * server, but that a load balancer has handed to this one, is tunnelled there.
   */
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

  /**
   * A cluster without a secret has the option `isLocalOnly`, and refuses a request that shows any
   * sign of coming from another machine. In other clusters, every request passes this check.
   */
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
