/**
 * Keeps this peer's reservations at libp2p's circuit relays. A tab cannot be dialled. With a
 * *reservation*, a relay agrees to forward connections to it, and so the tab becomes reachable.
 *
 * Every directly connected peer that offers to relay is asked, until there are
 * `relayReservationsMax` reservations. A reservation lasts as long as the connection to its relay.
 *
 * libp2p cannot be left to do this. It never asks a relay again once that relay has disconnected.
 * Nor does it ask again if there were two connections to the relay, and the first has closed. So
 * the reservations are reviewed here whenever a connection comes or goes, and from time to time.
 */
import { RELAY_V2_HOP_CODEC } from '@libp2p/circuit-relay-v2'
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import { relayReservationsMax } from '../../dynamo/core/limits.ts'
import type { Clock } from '../../dynamo/ports/clock.ts'
import type { Logger } from '../../dynamo/ports/logger.ts'
import { dialDelayMs, redialBackoff } from './dialling/backoff.ts'

export interface RelayOptions {
  readonly clock: Clock
  readonly logger: Logger | undefined
  /** Returns a random number from 0 to 1, for the jitter of retries. */
  fraction(): number
  /** Asks the connected relay at `address` for a reservation and listens through it. */
  reserve(peer: PeerId, address: string): Promise<void>
  isReserved(peer: PeerId): boolean
  /** True while there is a direct connection to the peer. */
  isConnected(peer: PeerId): boolean
  /**
   * True while there is a WebRTC connection to the peer. Such a connection may be *nameless*: it
   * may have no remote address that others could dial. libp2p would build the reservation from that
   * address, and fail. So the peer is not asked to relay while that connection lasts.
   */
  isNameless(peer: PeerId): boolean
}

interface Relay {
  readonly address: string
  failures: number
  /** True while a reservation request is running or scheduled. */
  isBusy: boolean
  cancelRetry: () => void
}

export class RelayReservations {
  readonly #options: RelayOptions
  readonly #relays = new Map<PeerId, Relay>()

  constructor(options: RelayOptions) {
    this.#options = options
  }

  /** Call this with the protocols that a peer has announced. If it offers to relay, it is noted. */
  identified(peer: PeerId, address: string, protocols: readonly string[]): void {
    if (!protocols.includes(RELAY_V2_HOP_CODEC)) return
    const via = address.includes('/p2p/') ? address : `${address}/p2p/${peer}`
    if (!this.#relays.has(peer))
      this.#relays.set(peer, { address: via, failures: 0, isBusy: false, cancelRetry: () => {} })
    this.review()
  }

  /**
   * Forgets the relays that are gone, and asks further ones while there are too few reservations.
   */
  review(): void {
    for (const [peer, relay] of this.#relays)
      if (!this.#options.isConnected(peer)) this.#forget(peer, relay)
    const engaged = [...this.#relays].filter(
      ([peer, relay]) => relay.isBusy || this.#options.isReserved(peer)
    ).length
    const free = [...this.#relays].filter(
      ([peer, relay]) =>
        !relay.isBusy && !this.#options.isReserved(peer) && !this.#options.isNameless(peer)
    )
    // A relay that keeps refusing gives way to the others.
    free.sort(([, a], [, b]) => a.failures - b.failures)
    for (const [peer, relay] of free.slice(0, Math.max(0, relayReservationsMax - engaged)))
      void this.#ask(peer, relay)
  }

  stop(): void {
    for (const [peer, relay] of this.#relays) this.#forget(peer, relay)
  }

  #forget(peer: PeerId, relay: Relay): void {
    relay.cancelRetry()
    this.#relays.delete(peer)
  }

  async #ask(peer: PeerId, relay: Relay): Promise<void> {
    relay.isBusy = true
    try {
      await this.#options.reserve(peer, relay.address)
      relay.failures = 0
      relay.isBusy = false
    } catch (error) {
      relay.failures++
      this.#options.logger?.debug('a relay gave no reservation', {
        relay: peer,
        reason: String(error).slice(0, 500)
      })
      if (this.#relays.get(peer) === relay) this.#askLater(relay)
    }
  }

  #askLater(relay: Relay): void {
    const delayMs = dialDelayMs(relay.failures, redialBackoff, this.#options.fraction())
    relay.cancelRetry = this.#options.clock.schedule(delayMs, () => {
      relay.isBusy = false
      this.review()
    })
  }
}
