/**
 * In a large cluster a peer stays connected to only some of the others. The libp2p network and the
 * in-memory network use this class to reach the rest. It queues the messages for such a peer, dials
 * it, and sends the queue once connected. Each message keeps its `Lane`, which says whether it is
 * part of a request or of background work.
 *
 * At most `parcelsMax` messages wait for one peer, and at most `dialsMax` dials run at a time. If a
 * dial fails, its messages are lost, as the `Network` interface allows, and the sender is notified.
 */
import { Writer } from '../dynamo/core/bytes/codec.ts'
import type { PeerId } from '../dynamo/core/identifiers.ts'
import { dialsMax, parcelsMax } from '../dynamo/core/limits.ts'
import type { Lane } from '../dynamo/ports/network.ts'

export interface DialOnDemandDependencies {
  /** Resolves once the peer is connected; rejects when it cannot be reached. */
  dial(peer: PeerId): Promise<void>
  send(peer: PeerId, lane: Lane, encode: (out: Writer) => void): boolean
  /** The dial failed, and the peer's queued messages are lost. */
  failed(peer: PeerId): void
}

interface QueuedMessage {
  readonly lane: Lane
  readonly bytes: Uint8Array
}

export class DialOnDemand {
  readonly #dependencies: DialOnDemandDependencies
  /** Queued messages by peer, in dial order. */
  readonly #waiting = new Map<PeerId, QueuedMessage[]>()
  readonly #dialled = new Set<PeerId>()

  constructor(dependencies: DialOnDemandDependencies) {
    this.#dependencies = dependencies
  }

  /** Queues one message, and dials the peer for it; false when too many wait. */
  send(peer: PeerId, lane: Lane, encode: (out: Writer) => void): boolean {
    const queue = this.#waiting.get(peer) ?? []
    if (queue.length >= parcelsMax) return false
    const out = new Writer()
    encode(out)
    queue.push({ lane, bytes: out.finish() })
    this.#waiting.set(peer, queue)
    this.#dialNext()
    return true
  }

  /** Call when a peer connects, whichever side dialled. */
  connected(peer: PeerId): void {
    const queue = this.#waiting.get(peer) ?? []
    this.#waiting.delete(peer)
    for (const { lane, bytes } of queue) this.#dependencies.send(peer, lane, out => out.raw(bytes))
  }

  #dialNext(): void {
    for (const peer of this.#waiting.keys()) {
      if (this.#dialled.size >= dialsMax) return
      if (!this.#dialled.has(peer)) void this.#dial(peer)
    }
  }

  async #dial(peer: PeerId): Promise<void> {
    this.#dialled.add(peer)
    try {
      await this.#dependencies.dial(peer)
    } catch {
      if (this.#waiting.delete(peer)) this.#dependencies.failed(peer)
    } finally {
      this.#dialled.delete(peer)
      this.#waiting.delete(peer)
      this.#dialNext()
    }
  }
}
