/**
 * Keeps this peer registered at one `dynamesh relay`. It opens a `RelaySocket`, and waits until
 * that ends. It then finds out why, as an `Obstacle` for the user, backs off, and opens the next.
 *
 * Peers meet under a *topic*, which derives from the cluster's secret (`credentials.ts`). A
 * *successor* is a spare socket that has replaced a stalled one (`spare-socket.ts`).
 *
 * A browser does not say why a WebSocket has failed. The reason is found by an HTTP request to the
 * relay's *health route*, `/health`. Usually one socket registers for all topics. If a relay wants
 * a socket for each topic, this client keeps the first topic, and starts a further client for each
 * other one.
 */
import { backoffMs, type Backoff } from '../../../dynamo/core/backoff.ts'
import { encodeUtf8 } from '../../../dynamo/core/bytes/codec.ts'
import { sha256 } from '../../../dynamo/core/bytes/hash.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import type { Logger } from '../../../dynamo/ports/logger.ts'
import type { Obstacle, RelayStatus } from '../../../dynamo/ports/network.ts'
import { peerIdOf } from '../../identity/ed25519-identity.ts'
import { relayUrlOf } from '../addresses.ts'
import { dialDelayMs, peerListBackoff, upgradeBackoff } from '../dialling/backoff.ts'
import { webSocketAddress } from '../peer-list.ts'
import { diagnose } from './diagnosis.ts'
import { RelaySocket, type RelaySocketOptions } from './relay-socket.ts'

export interface RelayClientOptions extends RelaySocketOptions {
  readonly logger: Logger | undefined
  /** True in a browser, such as Firefox, that delays each WebSocket after a failed one. */
  readonly delaysWebSockets: boolean
  /** Returns a random number from 0 to 1, for the jitter of the backoff. */
  fraction(): number
  /**
   * Called when the socket has been silent since `stalledMs` while a new one works, which means
   * that the device has changed networks.
   */
  pathChanged(stalledMs: number): void
  /** Why this platform may not open a WebSocket to an address. */
  barrier(address: string): Obstacle | undefined
  /** Returns the platform's diagnosis of a failed request to that address. */
  diagnoseDial(address: string, error: unknown): Promise<Obstacle | undefined>
}

/** A connection that has lasted this long resets the backoff. */
const steadyMs = 10_000
/** A restart of the relay takes fewer attempts than this, and is worth no warning. */
const quietFailuresMax = 5
/**
 * Firefox delays each WebSocket that follows a failed one, by up to a minute. Retrying with
 * WebSockets would thus make the reconnect late once the relay is back. So in Firefox, a relay that
 * is away is polled by its health route instead. Not every page may read that route, so a WebSocket
 * is still tried now and then, with this backoff. Its longest pause is long enough for Firefox to
 * forget the failures.
 */
const firefoxSocketBackoff: Backoff = { firstMs: 400, longestMs: 90_000 }

export class RelayClient {
  /** libp2p's addresses name a relay by a peer id. This relay has no key, so its URL is hashed. */
  readonly id: PeerId
  readonly #givenUrl: string
  readonly #url: string
  readonly #address: string
  /**
   * The state of `firefoxSocketBackoff`. Until `dueMs`, an attempt skips the WebSocket, and only
   * asks the health route. In other browsers `dueMs` stays 0. This does not set the pause between
   * two attempts, which grows with `#failures` in all browsers.
   */
  readonly #socketBackoff = { failures: 0, dueMs: 0 }
  #options: RelayClientOptions
  /**
   * The clients for the cluster's further topics (`credentials.ts`). There are none unless the
   * relay wants a socket for each topic, and a secret is being rotated.
   */
  #clientsOfOtherTopics: readonly RelayClient[] = []
  #socket: RelaySocket | undefined
  #running: AbortController | undefined
  #obstacle: Obstacle | undefined
  #warnedOf: Obstacle['reason'] | undefined
  #failures = 0
  #endBackoff: () => void = () => {}

  constructor(url: string, options: RelayClientOptions) {
    this.#givenUrl = url
    this.#url = relayUrlOf(url)
    this.#options = options
    this.id = peerIdOf(sha256(encodeUtf8(this.#url)))
    this.#address = `${webSocketAddress(new URL(url))}/p2p/${this.id}`
  }

  /** The sockets that are registered at the relay. */
  get sockets(): readonly RelaySocket[] {
    return [this, ...this.#clientsOfOtherTopics].flatMap(client =>
      client.#socket?.isRegistered === true ? [client.#socket] : []
    )
  }

  socketTo(peer: PeerId): RelaySocket | undefined {
    return this.sockets.find(({ peers }) => peers.has(peer))
  }

  get status(): RelayStatus {
    const connected = this.#socket?.isRegistered === true
    return { url: this.#givenUrl, connected, obstacle: connected ? undefined : this.#obstacle }
  }

  circuitAddress(peer: PeerId): string {
    return `${this.#address}/p2p-circuit/p2p/${peer}`
  }

  /** Returns the addresses of a peer through this relay, or none if the peer is not there. */
  addressesOf(peer: PeerId): readonly string[] {
    const arrival = this.socketTo(peer)?.peers.get(peer)
    if (arrival === undefined) return []
    const webRtc = arrival.offersWebRtc ? [`${this.#address}/p2p-circuit/webrtc/p2p/${peer}`] : []
    return [this.circuitAddress(peer), ...webRtc]
  }

  start(): void {
    for (const client of this.#clientsOfOtherTopics) client.start()
    if (this.#running !== undefined) return
    this.#running = new AbortController()
    this.#failures = 0
    this.#socketBackoff.dueMs = 0
    this.#obstacle = this.#options.barrier(this.#address)
    if (this.#obstacle === undefined) void this.#stayConnected(this.#running.signal)
    else this.#warn(this.#obstacle)
  }

  stop(): void {
    for (const client of this.#clientsOfOtherTopics) client.stop()
    this.#running?.abort()
    this.#running = undefined
    this.#socket?.close()
    this.#endBackoff()
  }

  /** The network has changed: tests the connection, or skips the backoff. */
  recheck(): void {
    for (const client of this.#clientsOfOtherTopics) client.recheck()
    this.#failures = 0
    this.#socketBackoff.dueMs = 0
    this.#socket?.doubt()
    this.#endBackoff()
  }

  async #stayConnected(stopped: AbortSignal): Promise<void> {
    while (!stopped.aborted) {
      let obstacle = await this.#attempt(stopped)
      // `no-upgrade` means that the WebSocket failed although the health route answered. The relay
      // may simply have come back between the two, so the first such result gets one more attempt.
      const isNewUpgradeFault =
        obstacle.reason === 'no-upgrade' && this.#obstacle?.reason !== 'no-upgrade'
      if (isNewUpgradeFault && !stopped.aborted) obstacle = await this.#attempt(stopped)
      if (!stopped.aborted) await this.#backOff(obstacle)
    }
  }

  /**
   * Connects, and resolves with why the connection has ended or could not be made. If the WebSocket
   * gives no reason, or is skipped during its backoff, an HTTP request to the health route finds
   * one.
   */
  async #attempt(stopped: AbortSignal): Promise<Obstacle> {
    const { clock } = this.#options
    if (clock.monotonicMs() >= this.#socketBackoff.dueMs) {
      const socketObstacle = await this.#connect(stopped)
      if (socketObstacle !== undefined) {
        this.#socketBackoff.failures = 0
        return socketObstacle
      }
      // The relay has never spoken on this WebSocket.
      this.#socketBackoff.failures += 1
      if (this.#options.delaysWebSockets)
        this.#socketBackoff.dueMs =
          clock.monotonicMs() + backoffMs(this.#socketBackoff.failures, firefoxSocketBackoff)
    }
    const obstacle = await diagnose(this.#url, clock, stopped, error =>
      this.#options.diagnoseDial(this.#address, error)
    )
    // Something has answered the request, so the next WebSocket need not wait.
    if (obstacle.reason !== 'no-answer') this.#socketBackoff.dueMs = 0
    return obstacle
  }

  /**
   * Opens a socket, and resolves with why the connection has ended, or with `undefined` if the
   * relay has never spoken on it.
   */
  async #connect(stopped: AbortSignal): Promise<Obstacle | undefined> {
    const { clock } = this.#options
    const startMs = clock.monotonicMs()
    try {
      this.#socket = new RelaySocket(this.#url, this.#options)
    } catch {
      // Some browsers throw where a CSP forbids the WebSocket.
      return undefined
    }
    let socket = this.#socket
    let obstacle = await socket.ended
    // A stalled socket ends when its spare reaches the relay. The connection goes on with the
    // spare.
    while (socket.successor !== undefined) {
      const { startMs: stalledMs } = socket.successor
      socket = this.#socket = new RelaySocket(this.#url, {
        ...this.#options,
        early: socket.successor
      })
      if (stopped.aborted) socket.close()
      else this.#options.pathChanged(stalledMs)
      obstacle = await socket.ended
    }
    // Some relays want a socket for each topic, and have refused this socket to say so.
    if (socket.needsTopic && !stopped.aborted && this.#splitByTopic()) return this.#connect(stopped)
    const wasSteady = obstacle !== undefined && clock.monotonicMs() - startMs >= steadyMs
    if (wasSteady) {
      this.#failures = 0
      this.#warnedOf = undefined
    }
    return obstacle
  }

  /** Keeps the first topic, and starts a client for each other one. False if there is no topic. */
  #splitByTopic(): boolean {
    const [first, ...others] = this.#options.credentials.topics
    this.#options = { ...this.#options, topic: first }
    this.#clientsOfOtherTopics = others.map(
      topic => new RelayClient(this.#givenUrl, { ...this.#options, topic })
    )
    for (const client of this.#clientsOfOtherTopics) client.start()
    return first !== undefined
  }

  async #backOff(obstacle: Obstacle): Promise<void> {
    const isRefused = obstacle.reason === 'refused'
    this.#obstacle = obstacle
    if (++this.#failures > quietFailuresMax || isRefused) this.#warn(obstacle)
    // These two backoffs are borrowed from the dialling. A relay that has refused this peer gets
    // the slow one, of up to a minute. Any other failure gets the fast one, of a few seconds.
    const backoff = isRefused ? upgradeBackoff : peerListBackoff
    const delayMs = dialDelayMs(this.#failures, backoff, this.#options.fraction())
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#endBackoff = resolve
    const cancelTimer = this.#options.clock.schedule(delayMs, resolve)
    await promise.finally(cancelTimer)
  }

  #warn({ reason, message }: Obstacle): void {
    if (this.#warnedOf === reason) return
    this.#warnedOf = reason
    this.#options.logger?.warn('a relay cannot be used', {
      address: this.#givenUrl,
      reason: message
    })
  }
}
