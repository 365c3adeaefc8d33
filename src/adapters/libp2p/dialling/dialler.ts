/**
 * One attempt to reach a peer: its addresses one after the other, until one leads to a session that
 * is admitted.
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
import { dialPlan, isWebRtc, patientDialMs, type DialContext, type DialTry } from './dial-plan.ts'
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

export interface DiallerOptions {
  readonly self: PeerId
  readonly options: ObstaclesOptions & {
    readonly isLocalOnly?: boolean
    readonly logger?: Logger
    readonly metrics?: Metrics
  }
  host(): Libp2p | undefined
  ownAddresses(): readonly string[]
  /** True when the cluster was joined by an address within this network. */
  isLocal(): boolean
  /**
   * True for a server that this peer must reach although a balancer may stand in front of it. A
   * client needs only any one.
   */
  isBehindBalancer(peer: PeerId): boolean
  /** True for a client that has been connected before. */
  isReturning?(): boolean
  /** True for a client that has nothing to send. */
  canWait?(): boolean
  /** True for a relay that is no member. */
  isRendezvous?(relay: PeerId | undefined): boolean
  session(connectionId: string): Session | undefined
  reach(peer: PeerId): Reach
  /** Another process answered with this peer's own identity. */
  isOurself(refusal: Refusal): void
  /** Adds addresses to join by, redialled indefinitely. */
  join(addresses: readonly string[]): void
}

/** Transient network errors, which say nothing about the peer. */
const passing: ReadonlySet<ErrorCode> = new Set(['ERR_NETWORK', 'ERR_CLOSED', 'ERR_WIRE_IDLE'])

/** True for an error that a quick retry or another address will not fix. */
export function isLasting(error: unknown): boolean {
  return error instanceof StoreError && !passing.has(error.code)
}

/**
 * Concurrent tries with the long timeout: peers that are switched off must not hold up the dials to
 * others.
 */
const patientDialsMax = 2

/**
 * After a list of peers that came within `listMs`, this many failed attempts in a row go without
 * the try with the long timeout.
 */
const hasty = { listMs: 3000, attempts: 3 } as const

/** A server is waited for no longer than this, whatever it says. */
const turnMs = { look: 500, longest: 300_000 } as const

/**
 * How much of its first turn a device with unsent work waits. All tabs ask for their turns within
 * about four seconds, and a hundred handshakes on top of that would stall the app.
 */
const soonerMs = (waitMs: number): number => Math.min(waitMs, 4000 + waitMs / 3, 14_000)

/** True for some seconds after a click or a keystroke in this tab. */
const isUserActive = (): boolean =>
  (globalThis as { navigator?: Partial<Navigator> }).navigator?.userActivation?.isActive === true

class NoAnswerError extends Error {}

export class Dialler {
  readonly entrances: JoinAddresses
  readonly obstacles: Obstacles
  /** The paths of the URLs to join by, for each origin whose server stands behind one. */
  readonly webSocketPaths: Map<string, string> = new Map()
  readonly #needs: DiallerOptions
  readonly #context: DialContext
  /** The expected peer id for each address (without its id) at which a different peer answered. */
  readonly #replaced = new Map<string, PeerId>()
  readonly #budget = new DialBudget()
  /** The addresses that each URL to join by named last. They are trusted like the URL itself. */
  readonly #listed = new Map<string, readonly string[]>()
  #patientDials = 0

  constructor(needs: DiallerOptions) {
    this.#needs = needs
    this.entrances = new JoinAddresses(needs.options.clock, needs.options.logger)
    this.obstacles = new Obstacles(needs.options)
    this.#context = {
      self: needs.self,
      mayDial: address => this.#barrier(address) === undefined,
      isConnected: relay =>
        needs.isRendezvous?.(relay) === true || isBetter(needs.reach(relay), 'relayed'),
      isAnnounced: ({ relay, relayed }) => relayed && needs.isRendezvous?.(relay) === true
    }
  }

  /**
   * Tries the addresses that are better than the way in which the peer is reached at `present`.
   * Resolves with the peer that answered; rejects with the last reason. A caller that can wait
   * passes the number of failed attempts. One timed-out address, chosen round-robin, then gets a
   * last try with a long timeout.
   */
  async dial(
    peer: PeerId | undefined,
    addresses: readonly string[],
    present: Reach,
    signal: AbortSignal,
    failures?: number
  ): Promise<PeerId> {
    const url = peer === undefined ? addresses.find(isUrl) : undefined
    if (url !== undefined) return this.#dialListed(url, present, signal, failures)
    let reason: unknown = new StoreError(
      'ERR_NETWORK',
      'None of the addresses can be dialled from here.'
    )
    const outer =
      peer !== undefined && this.#needs.isBehindBalancer(peer)
        ? this.#places().map(place => `${place}/p2p/${peer}`)
        : []
    const plan = dialPlan(peer, [...addresses, ...outer], present, this.#context)
    if (plan.length === 0) {
      for (const address of addresses.flatMap(text => parseAddress(text) ?? []))
        this.entrances.failed(address, reason)
      this.#explain(peer, addresses, reason)
    }
    const late: ParsedAddress[] = []
    for (const attempt of this.#tries(plan, late, present === 'not' ? failures : undefined)) {
      if (signal.aborted) break
      try {
        return await this.#dialOne(attempt, isBetter(present, 'not'), signal)
      } catch (error) {
        reason = this.#failed(attempt.address, error)
        const diagnosis = await this.obstacles.diagnose(attempt.address, error)
        if (!signal.aborted) {
          this.entrances.failed(attempt.address, diagnosis?.message ?? error)
          this.#explain(peer, [...addresses, ...outer], reason)
        }
        if (error instanceof NoAnswerError && !isWebRtc(attempt)) late.push(attempt.address)
        if (
          peer !== undefined &&
          isBetter(this.#needs.reach(peer), isBetter(present, 'relayed') ? present : 'relayed')
        )
          return peer
        if (isLasting(reason)) break
      }
    }
    throw reason
  }

  /** Asks the server before every attempt: its peers may have moved, or have new identities. */
  async #dialListed(
    url: string,
    present: Reach,
    signal: AbortSignal,
    failures: number | undefined
  ): Promise<PeerId> {
    let list: PeerList | undefined
    const server = parseAddress(webSocketAddress(new URL(url)))
    const barrier = server === undefined ? undefined : this.#barrier(server, true)
    try {
      if (barrier !== undefined) throw new Error(barrier.message)
      const { clock, transports } = this.#needs.options
      const askedMs = clock.monotonicMs()
      list = (await transports.early?.takeList(url)) ?? (await fetchPeerList(url, signal, clock))
      // The link is not slow if the list came soon. A WebSocket that gets no answer then more
      // likely went to a server that hangs, and a balancer gives the next one to another.
      const isHasty =
        clock.monotonicMs() - askedMs < hasty.listMs && (failures ?? 0) < hasty.attempts
      list = await this.#awaitTurn(url, list, signal)
      const { addresses, webSocket } = list
      if (webSocket !== undefined) this.webSocketPaths.set(webSocket.origin, webSocket.path)
      this.#listed.set(url, addresses)
      // All servers may be given the same URL, also the one that it names.
      if (addresses.some(address => address.endsWith(this.#needs.self)))
        this.entrances.answered(url)
      // Behind a balancer, the WebSocket may end at another server than the one that has served
      // the list.
      const place = webSocket && placeOf(webSocket.origin)
      const toAny = addresses.map(address =>
        address.startsWith(`${place}/p2p/`) && !address.endsWith(this.#needs.self)
          ? (place ?? address)
          : address
      )
      const peer = await this.dial(
        undefined,
        toAny,
        present,
        signal,
        isHasty ? undefined : failures
      )
      this.entrances.answered(url)
      this.obstacles.set(url, undefined)
      return peer
    } catch (error) {
      if (signal.aborted) throw error
      const obstacle =
        list === undefined
          ? (barrier ?? (await this.obstacles.ofUnreadList(server, error)))
          : listedObstacle(list, this.#obstacle(list.addresses, error))
      if (!isLasting(error))
        this.entrances.failed({ text: url, peer: undefined }, list ? error : obstacle.message)
      this.obstacles.set(url, obstacle)
      throw error
    }
  }

  /** Lets others go first at a server that has just started. A click ends the wait. */
  async #awaitTurn(url: string, first: PeerList, signal: AbortSignal): Promise<PeerList> {
    const { clock } = this.#needs.options
    let list = first
    let toldMs = clock.monotonicMs()
    const endMs = { idle: toldMs + turnMs.longest, unsent: toldMs + soonerMs(first.waitMs ?? 0) }
    while (list.waitMs !== undefined && this.#needs.isReturning?.() && !isUserActive()) {
      if (clock.monotonicMs() >= (this.#needs.canWait?.() ? endMs.idle : endMs.unsent)) break
      const leftMs = toldMs + list.waitMs - clock.monotonicMs()
      if (leftMs > 0)
        await new Promise<void>(go => void clock.schedule(Math.min(leftMs, turnMs.look), go))
      else [list, toldMs] = [await fetchPeerList(url, signal, clock), clock.monotonicMs()]
      signal.throwIfAborted()
    }
    return list
  }

  #barrier(
    address: ParsedAddress,
    isLocal = this.#needs.isLocal() || this.#allListed().some(isPrivateText)
  ): Obstacle | undefined {
    const { isLocalOnly, transports } = this.#needs.options
    if (isLocalOnly !== true || isLoopbackAddress(address))
      return transports.barrier(address, isLocal)
    return {
      reason: 'not-dialable',
      message: 'It is on another machine, and a cluster without a secret stays on this one.'
    }
  }

  /** Records why the dials so far have failed. */
  #explain(peer: PeerId | undefined, addresses: readonly string[], error: unknown): void {
    const reach = (): Reach => (peer === undefined ? 'not' : this.#needs.reach(peer))
    if (peer !== undefined && reach() === 'relayed')
      void this.obstacles.staysRelayed(
        peer,
        addresses.some(address => address.includes('/webrtc')),
        () => reach() === 'relayed'
      )
    if (reach() !== 'not') return
    // A server behind a proxy may publish only inner addresses. They are not why it is out of
    // reach.
    const listed = this.#allListed().filter(address => peer !== undefined && address.endsWith(peer))
    const obstacle = this.#obstacle([...addresses, ...listed], error)
    if (peer !== undefined) this.obstacles.set(peer, obstacle)
    for (const address of addresses)
      if (this.entrances.has(address)) this.obstacles.set(address, obstacle)
  }

  #obstacle(addresses: readonly string[], error: unknown): Obstacle {
    if (error instanceof Error && isLasting(error)) return refusal(error.message)
    return dialObstacle(
      addresses,
      address =>
        address.relay !== undefined && this.#context.isConnected(address.relay)
          ? undefined
          : this.#barrier(address),
      address => this.obstacles.diagnosisOf(address)
    )
  }

  /** The addresses of the URLs behind which a server stands. */
  #places(): readonly string[] {
    return [...this.webSocketPaths.keys()].map(placeOf)
  }

  #isAtPlace(text: string): boolean {
    return this.#places().some(place => text === place || text.startsWith(`${place}/`))
  }

  #allListed(): readonly string[] {
    return [...this.#listed.values()].flat()
  }

  /** Yields the plan, then a long try at one of the addresses that timed out (`late`). */
  *#tries(
    plan: readonly DialTry[],
    late: readonly ParsedAddress[],
    turn: number | undefined
  ): Generator<DialTry> {
    yield* plan
    const address = turn === undefined ? undefined : late[turn % late.length]
    if (address === undefined || this.#patientDials >= patientDialsMax) return
    this.#patientDials += 1
    try {
      yield { address, timeoutMs: patientDialMs }
    } finally {
      this.#patientDials -= 1
    }
  }

  async #dialOne(attempt: DialTry, isUpgrade: boolean, cancelled: AbortSignal): Promise<PeerId> {
    const host = this.#needs.host()
    if (host === undefined) throw new StoreError('ERR_CLOSED', 'The network is not started.')
    if (!this.#mayDialAgain(attempt.address))
      throw new StoreError('ERR_NETWORK', 'The address was dialled too often in this minute.')
    this.#needs.options.metrics?.count('network.dials')
    const timeout = new AbortController()
    const cancelTimeout = this.#needs.options.clock.schedule(attempt.timeoutMs, () =>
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
    // A refusal is reported separately.
    this.entrances.answered(attempt.address.peer ?? attempt.address.text)
    this.#tellReplaced(attempt.address.text, connection.remotePeer.toString())
    const session = this.#needs.session(connection.id)
    if (session === undefined) throw new StoreError('ERR_NETWORK', 'The connection ended at once.')
    await session.ready
    return session.peer
  }

  /** A dial through a connected relay opens no new socket, so it needs no budget. */
  #mayDialAgain({ text, multiaddr, relay }: ParsedAddress): boolean {
    // Dials of a server's former identity must not use up the budget of its new one.
    if (this.#allListed().includes(text) || this.#isAtPlace(text)) return true
    if (relay !== undefined && this.#context.isConnected(relay)) return true
    const [host, port] = endpointOf(multiaddr)
    return this.#budget.take(
      this.#needs.options.clock.monotonicMs(),
      host,
      port,
      relay !== undefined
    )
  }

  #failed(address: ParsedAddress, error: unknown): unknown {
    this.#needs.options.metrics?.count('network.dial-failures')
    this.#needs.options.logger?.debug('a dial failed', {
      address: address.text,
      reason: String(error)
    })
    if (error instanceof Error && error.message.includes(otherPeerWords))
      this.#joinReplaced(address)
    const isOwnId = error instanceof Error && error.name === 'InvalidPeerIdError'
    if (isOwnId) this.entrances.answered(address.text)
    if (!isOwnId || this.#mayBeOwn(address)) return error
    const message = `${address.text} is another process with this peer's identity. Give one of the two an identity of its own.`
    this.#needs.isOurself({ code: 'ERR_DUPLICATE_IDENTITY', message, by: 'self', isGuest: false })
    return new StoreError('ERR_DUPLICATE_IDENTITY', message)
  }

  /**
   * A different peer answers at a `join` address, as after a disk replacement. Join that peer
   * instead.
   */
  #joinReplaced({ text, peer, relay }: ParsedAddress): void {
    const place = text.slice(0, text.lastIndexOf('/p2p/'))
    if (
      peer === undefined ||
      relay !== undefined ||
      !this.entrances.has(text) ||
      this.#replaced.has(place)
    )
      return
    this.#replaced.set(place, peer)
    this.entrances.answered(peer)
    this.#needs.join([place])
  }

  #tellReplaced(place: string, peer: string): void {
    const expected = this.#replaced.get(place)
    if (expected === undefined || expected === peer) return
    const what =
      'a join address names one peer but another peer answers, and is joined instead: correct the address'
    this.#needs.options.logger?.warn(what, { address: `${place}/p2p/${expected}`, answers: peer })
  }

  /**
   * True for an address of this process. A host name is assumed to be one, and so is a balancer.
   */
  #mayBeOwn(address: ParsedAddress): boolean {
    const isName = address.text.startsWith('/dns')
    return (
      isName ||
      this.#isAtPlace(address.text) ||
      this.#needs.ownAddresses().some(own => own.startsWith(address.text))
    )
  }
}

function placeOf(webSocketOrigin: string): string {
  return webSocketAddress(new URL(webSocketOrigin.replace(/^ws/, 'http')))
}
