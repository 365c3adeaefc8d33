/**
 * Deferred replication: the coordinator of a put (`put-coordinator.ts`) batches the messages to
 * those owners that the write quorum does not need. A *copy* is here the message that carries a
 * write to one owner.
 *
 * Say that N=3 and W=2, Ada coordinates, and Ben usually answers faster than Cy. Ada and Ben make
 * the quorum, so Ben gets each write at once. When puts come in quick succession, Cy gets several
 * writes in one message, and stores them in one commit.
 *
 * A single put is never delayed, and neither is one that follows a read. If Ben turns out to be
 * slow, Cy's copy acts as a hedged request (Dean and Barroso, "The Tail at Scale", 2013): it leaves
 * within {@link lingerMsMax}, and its acknowledgement counts like any other.
 *
 * To *linger* is to hold copies back. The first copy for a peer goes at once, and starts a short
 * timer. Further copies wait for that timer, and leave together. If none has come, the next copy
 * goes at once again.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { InFlightMap } from '../../core/containers/in-flight-map.ts'
import { none } from '../../core/containers/short-list.ts'
import { Machine, Timer, type Io } from '../machine/io.ts'
import type { FailureDetector } from '../membership/failure-detector.ts'
import type { Routing } from '../partition/routing.ts'
import type { PutCall } from '../wire/messages.ts'
import { lingerMsMax } from './affinity.ts'

/**
 * The pause between two batches, as a multiple of the peer's usual reply time. It is capped at
 * {@link lingerMsMax}.
 */
const lingerInReplyTimes = 4
/** A put whose value is larger than this is not deferred, because it gains nothing from a batch. */
const lingeringBytesMax = 4096
/** With more open puts than this, none is deferred: they share messages and commits anyway. */
const lingeringPutsMax = 64
/**
 * A put with less time than this left is not deferred. If the fast owner hangs, the put needs the
 * acknowledgement of a deferred copy, which might then come too late.
 */
const lingeringTimeoutMsMin = 10 * lingerMsMax

interface Batch {
  readonly sends: (() => void)[]
  readonly timer: Timer
}

export class DeferredCopies extends Machine<{
  readonly io: Io
  readonly detector: FailureDetector
  readonly routing: Routing
  readonly coordinator: { readonly open: { readonly size: number } }
  readonly logs: { countAwaited(key: Uint8Array): boolean }
}> {
  /**
   * For each peer that got a deferred copy a moment ago, the copies that wait. This needs no limit
   * of its own, because each copy belongs to an open put, and the number of open puts is limited.
   */
  readonly #batches = new InFlightMap<PeerId, Batch>()

  /** True while a copy waits. */
  get isHolding(): boolean {
    return [...this.#batches.values()].some(({ sends }) => sends.length > 0)
  }

  /**
   * Returns those of the other `owners` whose copy of this put may be deferred: the slowest ones,
   * which are not needed for W acknowledgements.
   */
  among(owners: readonly PeerId[], put: PutCall, deadlineMs: number): readonly PeerId[] {
    const { routing, coordinator, logs, detector } = this.dependencies
    const { times } = detector
    const { serving, next } = routing.rings()
    if (coordinator.open.size > lingeringPutsMax) return none
    if ((put.value?.length ?? 0) > lingeringBytesMax) return none
    if (deadlineMs - this.nowMs < lingeringTimeoutMsMin) return none
    // While the ring changes, a write needs a quorum in both the old and the new ring, which may
    // take more than W owners.
    if (serving !== next) return none
    // Somebody may be watching the key's list, and waiting to see this write. Any owner may be
    // serving that watch, so no owner should get the write late.
    if (logs.countAwaited(put.key)) return none
    // One other peer always gets the write at once.
    const needed = Math.max(put.w - 1, 1)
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

  /**
   * Sends what waits for a peer, and lets the next copy go at once. A read calls this before it
   * asks that peer (`quorum-read.ts`), which is why a put that follows a read is not delayed.
   */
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

  /**
   * Holds back a peer's further copies for a moment. That repeats for as long as copies keep
   * coming.
   */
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
