/**
 * Keeps the views of clients current at little cost. Clients are many, and take no part in gossip.
 *
 * A member sends its clients the digest of its view when that has changed, and each asks for what
 * it lacks. So a client begins a comparison of its own only seldom.
 */
import type { PeerId } from '../../core/identifiers.ts'
import type { MembershipView } from '../../core/members/membership-view.ts'
import { Machine, Timer } from '../machine/io.ts'
import { viewDigest } from './view-exchange.ts'

/**
 * The time between a client's own comparisons, and the least time between two digests to the
 * clients.
 */
const clientViewsMs = { comparison: 60_000, news: 1000 } as const
/** How often the same digest is sent, because a message may get lost. */
const tellings = 3

export interface ClientViewsParts {
  readonly gate: { readonly isClient: boolean; readonly clients: ReadonlyMap<PeerId, unknown> }
  readonly membership: { readonly shared: MembershipView; readonly knowsMembers: boolean }
  readonly time: { readonly graceMs: number }
  readonly neighbourhood: { needsDialling(peer: PeerId): boolean }
}

export class ClientViews extends Machine<ClientViewsParts> {
  readonly #timer = new Timer(this.io, () => this.#tell())
  #toldMs = Number.NEGATIVE_INFINITY
  #tellingsLeft = 0
  #comparedMs = Number.NEGATIVE_INFINITY

  /** True if this peer should use its turn to compare views with this neighbour. */
  takesTurn(neighbour: PeerId): boolean {
    const { gate, membership, time, neighbourhood } = this.parts
    if (!gate.isClient || !membership.knowsMembers) return true
    // A member sends its news only to the clients that are connected to it.
    if (neighbourhood.needsDialling(neighbour)) return true
    // The replies also keep a client's cluster time running, which stops after a 24th of the grace
    // period.
    if (this.nowMs - this.#comparedMs < Math.min(clientViewsMs.comparison, time.graceMs / 96))
      return false
    this.#comparedMs = this.nowMs
    return true
  }

  /** This peer's view has changed. */
  changed(): void {
    if (this.parts.gate.clients.size === 0) return
    this.#tellingsLeft = tellings
    this.#timer.by(Math.max(this.nowMs, this.#toldMs + clientViewsMs.news))
  }

  #tell(): void {
    const { gate, membership } = this.parts
    const digest = viewDigest(membership.shared)
    for (const client of gate.clients.keys()) this.io.send(client, digest)
    this.#toldMs = this.nowMs
    if (--this.#tellingsLeft > 0) this.#timer.after(clientViewsMs.news)
  }
}
