/**
 * Tells clients of membership changes, at little cost. Clients are many, and take no part in
 * gossip. So when a member's view of the cluster has changed, the member sends its connected
 * clients only the digest of that view. Each client then asks for what it lacks.
 */
import type { PeerId } from '../../core/identifiers.ts'
import type { MembershipView } from '../../core/members/membership-view.ts'
import { Machine, Timer } from '../machine/io.ts'
import { viewDigest } from './view-exchange.ts'

/** The least time between two digests to the clients. */
const notifyEveryMs = 1000
/** How many times the digest is sent after a change, because a message may get lost. */
const sendsPerChange = 3

interface ViewNotifierDependencies {
  readonly gate: { readonly clients: ReadonlyMap<PeerId, unknown> }
  readonly membership: { readonly shared: MembershipView }
}

export class ViewNotifier extends Machine<ViewNotifierDependencies> {
  readonly #timer = new Timer(this.io, () => this.#sendDigest())
  #sentMs = Number.NEGATIVE_INFINITY
  #sendsLeft = 0

  /** Call when this peer's view has changed. */
  changed(): void {
    if (this.dependencies.gate.clients.size === 0) return
    this.#sendsLeft = sendsPerChange
    this.#timer.by(Math.max(this.nowMs, this.#sentMs + notifyEveryMs))
  }

  #sendDigest(): void {
    const { gate, membership } = this.dependencies
    const digest = viewDigest(membership.shared)
    for (const client of gate.clients.keys()) this.io.send(client, digest)
    this.#sentMs = this.nowMs
    if (--this.#sendsLeft > 0) this.#timer.after(notifyEveryMs)
  }
}
