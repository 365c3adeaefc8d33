/**
 * Asks another member for all copies and graves that this peer lacks, without waiting for the next
 * round of anti-entropy. Two friends may be online together for only a few seconds.
 *
 * The request is the `transfer-query` of a join (`../handoff/completion.ts`). But this peer stays up
 * meanwhile, and waits for no member that is away.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { Machine, Timer } from '../machine/io.ts'
import { digestOfBoth } from '../membership/rings.ts'
import type { Routing } from '../partition/routing.ts'
import type { MessageOf } from '../wire/messages.ts'

const retryMs = 1000

export class CatchUp extends Machine<{ readonly routing: Routing }> {
  /** True once an owner has given this peer all that it had, in this run. */
  hasCompleted = false
  readonly #pending = new Set<PeerId>()
  readonly #timer = new Timer(this.io, () => this.#query())

  get isUnderWay(): boolean {
    return this.#pending.size > 0
  }

  /** Queries the peer until it has given everything, or is unreachable. */
  begin(peer: PeerId): void {
    this.#pending.add(peer)
    this.#timer.after(0)
  }

  /** A member answers only a query that names its own rings. */
  ringChanged(): void {
    if (this.#pending.size > 0) this.#timer.after(0)
  }

  given(from: PeerId, { rings }: MessageOf<'transfer-done'>): void {
    const { routing } = this.parts
    if (rings !== digestOfBoth(routing.rings()) || !this.#pending.delete(from)) return
    this.hasCompleted ||= routing.ring().isMember(from)
  }

  #query(): void {
    const { routing } = this.parts
    const rings = digestOfBoth(routing.rings())
    for (const peer of this.#pending) {
      if (routing.isReachable(peer))
        this.io.send(peer, { type: 'transfer-query', rings, refill: 0 })
      else this.#pending.delete(peer)
    }
    if (this.#pending.size > 0) this.#timer.after(retryMs)
  }
}
