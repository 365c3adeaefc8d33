/**
 * The table of the reads that this peer coordinates. It starts a `GetCoordinator` for each get and
 * a `RangeCoordinator` for each page of a list, and passes their outcomes on to the callers. Every
 * peer has one such table (`../roles/common-peer.ts`).
 *
 * A read stays in the table after its caller has the answer. If Ada and Ben make up the quorum,
 * Cy's later reply may still show that his copy is stale and needs read repair. The number of reads
 * that wait in this way is bounded, and the oldest is finished early to make room.
 */
import { InFlightMap } from '../../core/containers/in-flight-map.ts'
import { listeningGetsMax } from '../../core/limits.ts'
import type { CallOutcome, GetOutcome } from '../machine/effect.ts'
import { Machine } from '../machine/io.ts'
import { partitionOfKey, partitionOfList } from '../partition/routing.ts'
import { GetCoordinator, type GetCall } from './get-coordinator.ts'
import type { ReadDependencies } from './quorum-read.ts'
import { RangeCoordinator, type RangeCall } from './range-coordinator.ts'

export class OpenReads extends Machine<ReadDependencies> {
  readonly byCall: InFlightMap<number, GetCoordinator | RangeCoordinator> = new InFlightMap()
  /** Calls that were answered and wait for the remaining replies, oldest first. */
  readonly #listening = new Set<number>()
  /**
   * The gets that the protocol makes for itself. Their call numbers are negative, so they differ
   * from those of the callers.
   */
  readonly #internal = new Map<number, (outcome: GetOutcome) => void>()
  #lastInternalCall = 0

  /** Starts a get for the protocol's own use. Its outcome goes to `done`, and not to a caller. */
  get(asked: GetCall, done: (outcome: GetOutcome) => void): void {
    this.#internal.set(--this.#lastInternalCall, done)
    this.start(this.#lastInternalCall, asked)
  }

  /** Starts a caller's read. Its outcome is emitted as a `settle` effect with the number `call`. */
  start(call: number, asked: GetCall | RangeCall): void {
    const ring = this.dependencies.routing.ring()
    const read =
      'key' in asked
        ? new GetCoordinator(this.dependencies, call, asked, partitionOfKey(ring, asked.key))
        : new RangeCoordinator(this.dependencies, call, asked, partitionOfList(ring, asked.list))
    this.byCall.set(call, read)
    read.start()
  }

  /**
   * Called when this peer's copies may be stale after a long absence. No read may count such a
   * copy, or repair other owners with it.
   */
  restart(): void {
    for (const [call] of [...this.byCall]) this.again(call)
  }

  /** Ends a read, and starts it anew with its remaining time unless it was answered already. */
  again(call: number): void {
    const read = this.byCall.get(call)
    read?.end()
    if (read?.isSettled === false)
      this.start(call, { ...read.asked, timeoutMs: Math.max(read.deadlineMs - this.nowMs, 1) })
  }

  /**
   * Called by a coordinator when it has the outcome. The read stays in this table, and listens for
   * late replies, until that coordinator calls `ended`.
   */
  answered(call: number, outcome: CallOutcome): void {
    const done = this.#internal.get(call)
    if (this.#internal.delete(call)) done?.(outcome as GetOutcome)
    else this.io.emit({ kind: 'settle', call, outcome })
    if (this.#listening.add(call).size <= listeningGetsMax) return
    const [oldest = call] = this.#listening
    this.byCall.get(oldest)?.finish()
  }

  ended(call: number): void {
    this.byCall.delete(call)
    this.#listening.delete(call)
  }
}
