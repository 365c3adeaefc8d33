/**
 * Makes one *attempt* to reach a peer, which is one call of `dial`. `connection-supervisor.ts`
 * decides when to dial.
 *
 * An attempt has a *try* for each of the peer's addresses, one after the other, until one leads to
 * an admitted *session*, which is a connection with its hello exchange. A try has a short timeout,
 * so that a dead address does not hold up the next. One extra *long try* at the end gives a slow
 * link its chance. Each failure is diagnosed as an *obstacle* (`obstacles.ts`). A value of the type
 * `DialTry` is one try, also where its variable is called `attempt`.
 *
 * An app may join by a URL. That URL is first resolved to addresses through its *list of peers*,
 * the file `dynamesh.json` that the web server there serves (`../peer-list.ts`). The URL's own host
 * and port are its *front address*, which may be a proxy or a load balancer.
 *
 * A *reach* says how well a peer is connected: not at all, relayed, by WebRTC, or directly
 * (`../reach.ts`). A *barrier* is a reason why an address may not be dialled at all.
 */
import type { Libp2p } from '@libp2p/interface'
import { StoreError, type ErrorCode } from '../../../dynamo/core/errors.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import type { Logger } from '../../../dynamo/ports/logger.ts'
import type { Metrics } from '../../../dynamo/ports/metrics.ts'
import type { Obstacle, Refusal } from '../../../dynamo/ports/network.ts'
import {
  endpointOf,
  isLoopbackAddress,
  isPrivateText,
  parseAddress,
  type ParsedAddress
} from '../addresses.ts'
import { DialBudget } from './dial-budget.ts'
import {
  dialPlan,
  isWebRtc,
  longDialTimeoutMs,
  type DialContext,
  type DialTry
} from './dial-plan.ts'
import { JoinAddresses } from './join-addresses.ts'
import { isUrl } from '../join-url.ts'
import {
  dialObstacle,
  listedObstacle,
  Obstacles,
  refusal,
  type ObstaclesOptions
} from './obstacles.ts'
import { fetchPeerList, webSocketAddress, type PeerList } from '../peer-list.ts'
import { otherPeerWords } from '../patches/private-parts.ts'
import { isBetter, type Reach } from '../reach.ts'
import type { Session } from '../sessions/session.ts'

export interface DiallerDependencies {
  readonly self: PeerId
  readonly options: ObstaclesOptions & {
    readonly isLocalOnly?: boolean
    readonly logger?: Logger
    readonly metrics?: Metrics
  }
  /** Returns the libp2p node, or `undefined` before it has started. */
  host(): Libp2p | undefined
  ownAddresses(): readonly string[]
  /** True when the cluster was joined by an address within this network. */
  isLocal(): boolean
  /**
   * True for a server that this peer, as a member, must reach in particular, so that it is also
   * dialled through the load balancer that may stand in front of it. It is false in a client, for
   * which any server will do.
   */
  isBehindBalancer(peer: PeerId): boolean
  /** True for a client that has been connected before. */
  isReturning?(): boolean
  /** True for a client that has nothing to send. */
  canWait?(): boolean
  /** True for a `dynamesh relay`, as opposed to a member that relays for others. */
  isRendezvous?(relay: PeerId | undefined): boolean
  session(connectionId: string): Session | undefined
  reach(peer: PeerId): Reach
  /**
   * A notification, despite its name: another process has answered with this peer's own identity.
   */
  isOurself(refusal: Refusal): void
  /** Adds addresses to join by, redialled indefinitely. */
  join(addresses: readonly string[]): void
}

/** Transient network errors, which say nothing about the peer. */
const transientCodes: ReadonlySet<ErrorCode> = new Set([
  'ERR_NETWORK',
  'ERR_CLOSED',
  'ERR_WIRE_IDLE'
])

/** True for an error that a quick retry or another address will not fix. */
export function isPersistentError(error: unknown): boolean {
  return error instanceof StoreError && !transientCodes.has(error.code)
}

/**
 * The most concurrent tries with the long timeout, so that peers that are switched off do not hold
 * up the dials to others.
 */
const longDialsMax = 2

/**
 * A link counts as fast if the list of peers came within `listMs`. The first `attempts` attempts
 * then skip the try with the long timeout.
 */
const fastLink = { listMs: 3000, attempts: 3 } as const

/**
 * How often a staggered reconnect checks whether it may go on, and its longest delay, whatever the
 * server says.
 */
const staggerMs = { poll: 500, longest: 300_000 } as const

/**
 * A server that has just restarted tells each returning client to wait for `waitMs`, to spread out
 * their handshakes. This returns the shorter time that a device with unsent work waits instead.
 * Such a device does not dial at once either. For about four seconds the app's server is busy
 * sending the list of peers to all returning tabs. If a hundred such devices also made their
 * handshakes in that time, they would stall it.
 */
const shortenedDelayMs = (waitMs: number): number => Math.min(waitMs, 4000 + waitMs / 3, 14_000)

/** True for some seconds after a click or a keystroke in this tab. */
const isUserActive = (): boolean =>
  (globalThis as { navigator?: Partial<Navigator> }).navigator?.userActivation?.isActive === true

class NoAnswerError extends Error {}

export class Dialler {
  /** The addresses to join by, and what has become of the dials to them. */
  readonly entrances: JoinAddresses
  readonly obstacles: Obstacles
  /**
   * For the origin of each URL to join by, the path at which its server takes WebSockets. The
   * WebSocket transport looks it up, because the multiaddr that it dials has no path.
   */
  readonly webSocketPaths: Map<string, string> = new Map()
  readonly #dependencies: DiallerDependencies
  readonly #context: DialContext
  /**
   * For each address at which another peer has answered, the id of the peer that was expected. The
   * keys are the addresses without their peer ids.
   */
  readonly #expectedPeers = new Map<string, PeerId>()
  readonly #budget = new DialBudget()
  /** The addresses that each URL to join by named last. They are trusted like the URL itself. */
  readonly #listedByUrl = new Map<string, readonly string[]>()
  #longDials = 0

  constructor(dependencies: DiallerDependencies) {
    this.#dependencies = dependencies
    this.entrances = new JoinAddresses(dependencies.options.clock, dependencies.options.logger)
    this.obstacles = new Obstacles(dependencies.options)
    this.#context = {
      self: dependencies.self,
      mayDial: address => this.#barrier(address) === undefined,
      isConnected: relay =>
        dependencies.isRendezvous?.(relay) === true ||
        isBetter(dependencies.reach(relay), 'relayed'),
      isAnnounced: ({ relay, relayed }) => relayed && dependencies.isRendezvous?.(relay) === true
    }
  }

  /**
   * Tries the addresses that would give a better connection than `currentReach`, which is how the
   * peer is reached now. Resolves with the peer that answered, and rejects with the last reason.
   *
   * If the caller passes `failures`, the number of its failed attempts so far, the attempt may end
   * with a long try. That goes to one of the addresses that have timed out, and `failures` picks
   * another of them each time.
   */
  async dial(
    peer: PeerId | undefined,
    addresses: readonly string[],
    currentReach: Reach,
    signal: AbortSignal,
    failures?: number
  ): Promise<PeerId> {
    const url = peer === undefined ? addresses.find(isUrl) : undefined
    if (url !== undefined) return this.#dialListed(url, currentReach, signal, failures)
    let reason: unknown = new StoreError(
      'ERR_NETWORK',
      'None of the addresses can be dialled from here.'
    )
    const viaBalancer = this.#addressesViaBalancer(peer)
    const plan = dialPlan(peer, [...addresses, ...viaBalancer], currentReach, this.#context)
    if (plan.length === 0) {
      for (const address of addresses.flatMap(text => parseAddress(text) ?? []))
        this.entrances.failed(address, reason)
      this.#recordObstacle(peer, addresses, reason)
    }
    const timedOut: ParsedAddress[] = []
    // An upgrade of a working connection is not worth the try with the long timeout.
    const roundRobin = currentReach === 'not' ? failures : undefined
    for (const attempt of this.#tries(plan, timedOut, roundRobin)) {
      if (signal.aborted) break
      try {
        return await this.#dialOne(attempt, isBetter(currentReach, 'not'), signal)
      } catch (error) {
        reason = this.#failed(attempt.address, error)
        const diagnosis = await this.obstacles.diagnose(attempt.address, error)
        if (!signal.aborted) {
          this.entrances.failed(attempt.address, diagnosis?.message ?? error)
          this.#recordObstacle(peer, [...addresses, ...viaBalancer], reason)
        }
        if (error instanceof NoAnswerError && !isWebRtc(attempt)) timedOut.push(attempt.address)
        if (peer !== undefined && this.#hasBetterConnection(peer, currentReach)) return peer
        if (isPersistentError(reason)) break
      }
    }
    throw reason
  }

  /** A server behind a balancer may be reachable only at the address of the balancer. */
  #addressesViaBalancer(peer: PeerId | undefined): readonly string[] {
    if (peer === undefined || !this.#dependencies.isBehindBalancer(peer)) return []
    return this.#frontAddresses().map(frontAddress => `${frontAddress}/p2p/${peer}`)
  }

  /** True if the peer has meanwhile got a connection that is not relayed, and beats `before`. */
  #hasBetterConnection(peer: PeerId, before: Reach): boolean {
    const reach = this.#dependencies.reach(peer)
    return isBetter(reach, before) && isBetter(reach, 'relayed')
  }

  /**
   * Fetches the list of peers at `url`, and dials its addresses. Every attempt fetches it again,
   * because the peers may have moved, or have new identities.
   */
  async #dialListed(
    url: string,
    currentReach: Reach,
    signal: AbortSignal,
    failures: number | undefined
  ): Promise<PeerId> {
    let list: PeerList | undefined
    const server = parseAddress(webSocketAddress(new URL(url)))
    // The app itself has named this URL, so `true` lets it be a private address.
    const barrier = server === undefined ? undefined : this.#barrier(server, true)
    try {
      if (barrier !== undefined) throw new Error(barrier.message)
      const { clock, transports } = this.#dependencies.options
      const askedMs = clock.monotonicMs()
      list = (await transports.early?.takeList(url)) ?? (await fetchPeerList(url, signal, clock))
      // If the list came quickly, a WebSocket that gets no answer has probably reached a server
      // that hangs. A fresh attempt then beats a long wait, because a balancer picks another
      // server.
      const isLinkFast = clock.monotonicMs() - askedMs < fastLink.listMs
      const skipsLongDial = isLinkFast && (failures ?? 0) < fastLink.attempts
      list = await this.#awaitReconnectDelay(url, list, signal)
      const { addresses, webSocket } = list
      if (webSocket !== undefined) this.webSocketPaths.set(webSocket.origin, webSocket.path)
      this.#listedByUrl.set(url, addresses)
      // All servers may be given the same URL to join by, so the list may name this very peer. The
      // URL then counts as answered, so that no warning says that it leads to nobody.
      if (addresses.some(address => address.endsWith(this.#dependencies.self)))
        this.entrances.answered(url)
      const peer = await this.dial(
        undefined,
        this.#acceptingAnyServer(list),
        currentReach,
        signal,
        skipsLongDial ? undefined : failures
      )
      this.entrances.answered(url)
      this.obstacles.set(url, undefined)
      return peer
    } catch (error) {
      if (signal.aborted) throw error
      const obstacle =
        list === undefined
          ? (barrier ?? (await this.obstacles.ofUnreadList(server, error)))
          : listedObstacle(list, this.#obstacleOfDials(list.addresses, error))
      if (!isPersistentError(error))
        this.entrances.failed({ text: url, peer: undefined }, list ? error : obstacle.message)
      this.obstacles.set(url, obstacle)
      throw error
    }
  }

  /**
   * Returns the list's addresses, with the peer id removed from the front address, so that any
   * server may answer there. Behind a balancer, the WebSocket may end at another server than the
   * one that has served the list.
   */
  #acceptingAnyServer({ addresses, webSocket }: PeerList): readonly string[] {
    if (webSocket === undefined) return addresses
    const frontAddress = frontAddressOf(webSocket.origin)
    return addresses.map(address => {
      const isAtFront = address.startsWith(`${frontAddress}/p2p/`)
      return isAtFront && !address.endsWith(this.#dependencies.self) ? frontAddress : address
    })
  }

  /**
   * Waits for the delay by which a server that has just started staggers the reconnects of its
   * clients. After the delay the list is fetched again, and may ask for a further delay. Only a
   * client that was connected before waits. One with unsent work waits less, and a click or a
   * keystroke of the user ends the wait.
   */
  async #awaitReconnectDelay(url: string, first: PeerList, signal: AbortSignal): Promise<PeerList> {
    const { clock } = this.#dependencies.options
    let list = first
    let listedAtMs = clock.monotonicMs()
    const idleDeadlineMs = listedAtMs + staggerMs.longest
    const unsentWorkDeadlineMs = listedAtMs + shortenedDelayMs(first.waitMs ?? 0)
    const deadlineMs = (): number =>
      this.#dependencies.canWait?.() ? idleDeadlineMs : unsentWorkDeadlineMs
    while (list.waitMs !== undefined && this.#dependencies.isReturning?.() && !isUserActive()) {
      if (clock.monotonicMs() >= deadlineMs()) break
      const leftMs = listedAtMs + list.waitMs - clock.monotonicMs()
      if (leftMs > 0)
        await new Promise<void>(
          resolve => void clock.schedule(Math.min(leftMs, staggerMs.poll), resolve)
        )
      else {
        list = await fetchPeerList(url, signal, clock)
        listedAtMs = clock.monotonicMs()
      }
      signal.throwIfAborted()
    }
    return list
  }

  /**
   * Returns why this peer may not dial the address at all, or `undefined` if it may.
   *
   * `isLocal` lets a page dial a private address. A page normally must not, because another peer
   * could announce such addresses to make it probe its user's network. By default it may if the
   * cluster was joined by a private address, or if a list of peers has named one.
   */
  #barrier(
    address: ParsedAddress,
    isLocal = this.#dependencies.isLocal() || this.#allListed().some(isPrivateText)
  ): Obstacle | undefined {
    const { isLocalOnly, transports } = this.#dependencies.options
    if (isLocalOnly !== true || isLoopbackAddress(address))
      return transports.barrier(address, isLocal)
    return {
      reason: 'not-dialable',
      message: 'It is on another machine, and a cluster without a secret stays on this one.'
    }
  }

  /** Records why the dials so far have failed. */
  #recordObstacle(peer: PeerId | undefined, addresses: readonly string[], error: unknown): void {
    const reach = (): Reach => (peer === undefined ? 'not' : this.#dependencies.reach(peer))
    if (peer !== undefined && reach() === 'relayed')
      void this.obstacles.staysRelayed(
        peer,
        addresses.some(address => address.includes('/webrtc')),
        () => reach() === 'relayed'
      )
    if (reach() !== 'not') return
    // A server behind a proxy may publish only private addresses, which this peer may not dial. To
    // report that would mislead, so the server's addresses from the lists of peers are taken into
    // account too.
    const listed = this.#allListed().filter(address => peer !== undefined && address.endsWith(peer))
    const obstacle = this.#obstacleOfDials([...addresses, ...listed], error)
    if (peer !== undefined) this.obstacles.set(peer, obstacle)
    for (const address of addresses)
      if (this.entrances.has(address)) this.obstacles.set(address, obstacle)
  }

  /**
   * Sums up the failed dials as one obstacle. Barriers do not apply to an address that leads
   * through a connected relay, because its dial opens no socket.
   */
  #obstacleOfDials(addresses: readonly string[], error: unknown): Obstacle {
    if (error instanceof Error && isPersistentError(error)) return refusal(error.message)
    return dialObstacle(
      addresses,
      address =>
        address.relay !== undefined && this.#context.isConnected(address.relay)
          ? undefined
          : this.#barrier(address),
      address => this.obstacles.diagnosisOf(address)
    )
  }

  /**
   * The *front addresses*: those of the URLs to join by, each of which may be a proxy or a
   * balancer.
   */
  #frontAddresses(): readonly string[] {
    return [...this.webSocketPaths.keys()].map(frontAddressOf)
  }

  #isFrontAddress(text: string): boolean {
    return this.#frontAddresses().some(
      frontAddress => text === frontAddress || text.startsWith(`${frontAddress}/`)
    )
  }

  #allListed(): readonly string[] {
    return [...this.#listedByUrl.values()].flat()
  }

  /**
   * Yields the plan, then a long try at one of the addresses that timed out. The caller fills
   * `timedOut` while it iterates. Without `roundRobin` there is no long try.
   */
  *#tries(
    plan: readonly DialTry[],
    timedOut: readonly ParsedAddress[],
    roundRobin: number | undefined
  ): Generator<DialTry> {
    yield* plan
    const address = roundRobin === undefined ? undefined : timedOut[roundRobin % timedOut.length]
    if (address === undefined || this.#longDials >= longDialsMax) return
    this.#longDials += 1
    try {
      yield { address, timeoutMs: longDialTimeoutMs }
    } finally {
      this.#longDials -= 1
    }
  }

  async #dialOne(attempt: DialTry, isUpgrade: boolean, cancelled: AbortSignal): Promise<PeerId> {
    // A relay announces all members at once, and each dial computes a key pair. Yielding to the
    // event loop before each relayed dial keeps a page responsive.
    if (attempt.address.relayed) await this.#dependencies.options.transports.nextTask?.()
    const host = this.#dependencies.host()
    if (host === undefined) throw new StoreError('ERR_CLOSED', 'The network is not started.')
    if (!this.#mayDialAgain(attempt.address))
      throw new StoreError('ERR_NETWORK', 'The address was dialled too often in this minute.')
    this.#dependencies.options.metrics?.count('network.dials')
    const timeout = new AbortController()
    const cancelTimeout = this.#dependencies.options.clock.schedule(attempt.timeoutMs, () =>
      timeout.abort()
    )
    const connection = await host
      .dial(attempt.address.multiaddr, {
        signal: AbortSignal.any([cancelled, timeout.signal]),
        // When two peers dial each other through one relay, both circuits have the same address.
        // Without `force`, libp2p aborts one of them, which may be the one in use.
        force: isUpgrade || this.#context.isAnnounced?.(attempt.address) === true
      })
      .catch((error: unknown) => {
        throw timeout.signal.aborted
          ? new NoAnswerError(`No answer came within ${attempt.timeoutMs / 1000} s.`)
          : error
      })
      .finally(cancelTimeout)
    // Somebody has answered, so the address is right and needs no warning. If that peer goes on to
    // refuse this one, the session reports it.
    this.entrances.answered(attempt.address.peer ?? attempt.address.text)
    this.#warnIfReplaced(attempt.address.text, connection.remotePeer.toString())
    const session = this.#dependencies.session(connection.id)
    if (session === undefined) throw new StoreError('ERR_NETWORK', 'The connection ended at once.')
    await session.ready
    return session.peer
  }

  /**
   * Takes one dial from the budget for this minute (`dial-budget.ts`), and returns false if that is
   * used up. A dial through a connected relay opens no new socket, so it needs no budget.
   */
  #mayDialAgain({ text, multiaddr, relay }: ParsedAddress): boolean {
    // The budget counts dials by host and port. Say that a server has come back there with a new
    // peer id: the failed dials of its former id must not block the new one. So the addresses that
    // come from a URL to join by need no budget.
    if (this.#allListed().includes(text) || this.#isFrontAddress(text)) return true
    if (relay !== undefined && this.#context.isConnected(relay)) return true
    const [host, port] = endpointOf(multiaddr)
    return this.#budget.take(
      this.#dependencies.options.clock.monotonicMs(),
      host,
      port,
      relay !== undefined
    )
  }

  /** Records a failed dial, and returns the error to report for it. */
  #failed(address: ParsedAddress, error: unknown): unknown {
    this.#dependencies.options.metrics?.count('network.dial-failures')
    this.#dependencies.options.logger?.debug('a dial failed', {
      address: address.text,
      reason: String(error)
    })
    const hasOtherPeerAnswered = error instanceof Error && error.message.includes(otherPeerWords)
    if (hasOtherPeerAnswered) this.#joinReplaced(address)
    // libp2p throws this error if the other end has this peer's own id. Either this process has
    // dialled itself, which is harmless, or another process has the same identity.
    const isOwnId = error instanceof Error && error.name === 'InvalidPeerIdError'
    if (isOwnId) this.entrances.answered(address.text)
    if (!isOwnId || this.#mayBeOwn(address)) return error
    const message = `${address.text} is another process with this peer's identity. Give one of the two an identity of its own.`
    this.#dependencies.isOurself({
      code: 'ERR_DUPLICATE_IDENTITY',
      message,
      by: 'self',
      isGuest: false
    })
    return new StoreError('ERR_DUPLICATE_IDENTITY', message)
  }

  /**
   * An address to join by may name one peer while another answers there, as after a server's disk
   * was replaced. This adds the address again without its peer id, so that the new peer is joined.
   */
  #joinReplaced({ text, peer, relay }: ParsedAddress): void {
    const addressWithoutPeer = text.slice(0, text.lastIndexOf('/p2p/'))
    if (peer === undefined || relay !== undefined) return
    if (!this.entrances.has(text) || this.#expectedPeers.has(addressWithoutPeer)) return
    this.#expectedPeers.set(addressWithoutPeer, peer)
    this.entrances.answered(peer)
    this.#dependencies.join([addressWithoutPeer])
  }

  #warnIfReplaced(addressWithoutPeer: string, peer: string): void {
    const expected = this.#expectedPeers.get(addressWithoutPeer)
    if (expected === undefined || expected === peer) return
    const what =
      'a join address names one peer but another peer answers, and is joined instead: correct the address'
    this.#dependencies.options.logger?.warn(what, {
      address: `${addressWithoutPeer}/p2p/${expected}`,
      answers: peer
    })
  }

  /**
   * True if the address may lead to this very process. This peer cannot tell where a host name or a
   * balancer leads, so those count too.
   */
  #mayBeOwn(address: ParsedAddress): boolean {
    const isName = address.text.startsWith('/dns')
    return (
      isName ||
      this.#isFrontAddress(address.text) ||
      this.#dependencies.ownAddresses().some(own => own.startsWith(address.text))
    )
  }
}

function frontAddressOf(webSocketOrigin: string): string {
  return webSocketAddress(new URL(webSocketOrigin.replace(/^ws/, 'http')))
}
