/**
 * Deferred replication: batches the copies that a quorum does not need. With N=3 and W=2, a put
 * waits for the fastest other owner only. In a stream of puts the third owner gets several writes
 * in one message and one commit.
 *
 * A single put is never delayed, and neither is one that follows a read. If a needed owner is slow,
 * the deferred copy is a hedged request (Dean and Barroso, "The Tail at Scale", 2013): it leaves
 * within {@link lingerMsMax}, and counts like any other.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { InFlightMap } from '../../core/containers/in-flight-map.ts'
import { none } from '../../core/containers/short-list.ts'
import { Machine, Timer, type Io } from '../machine/io.ts'
import type { FailureDetector } from '../membership/failure-detector.ts'
import { lingerMsMax } from './affinity.ts'

/**
 * The pause between two batches, as a multiple of the peer's usual reply time. It is capped at
 * {@link lingerMsMax}.
 */
const lingerInReplyTimes = 4

interface Batch {
  readonly sends: (() => void)[]
  readonly timer: Timer
}

export class DeferredCopies extends Machine<{
  readonly io: Io
  readonly detector: FailureDetector
}> {
  /**
   * For each peer that got a deferred copy a moment ago, the copies that wait. They belong to open
   * puts, which are bounded.
   */
  readonly #batches = new InFlightMap<PeerId, Batch>()

  /** True while a copy waits. */
  get isHolding(): boolean {
    return [...this.#batches.values()].some(({ sends }) => sends.length > 0)
  }

  /** All but the `needed` fastest of these owners. */
  among(owners: readonly PeerId[], needed: number): readonly PeerId[] {
    const { times } = this.dependencies.detector
    return owners.length <= needed
      ? none
      : owners.toSorted((a, b) => times.usualMs(a) - times.usualMs(b)).slice(needed)
  }

  /** Calls `send` now, or with the peer's next batch. */
  send(peer: PeerId, send: () => void): void {
    const batch = this.#batches.get(peer)
    if (batch !== undefined) return void batch.sends.push(send)
    this.#linger(peer)
    send()
  }

  /** Sends what waits for a peer, and lets the next copy go at once. */
  release(peer: PeerId): void {
    const batch = this.#batches.get(peer)
    if (batch === undefined) return
    this.#batches.delete(peer)
    batch.timer.stop()
    for (const send of batch.sends) send()
  }

  releaseAll(): void {
    for (const [peer] of [...this.#batches]) this.release(peer)
  }

  #linger(peer: PeerId): void {
    const sends: (() => void)[] = []
    const timer = new Timer(this.io, () => {
      this.release(peer)
      if (sends.length > 0) this.#linger(peer)
    })
    timer.after(
      Math.min(lingerInReplyTimes * this.dependencies.detector.times.usualMs(peer), lingerMsMax)
    )
    this.#batches.set(peer, { sends, timer })
  }
}
