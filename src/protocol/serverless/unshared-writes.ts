/**
 * Tells whether a full replica has writes of its own that no other member has stored.
 *
 * One dirty bit stands for all such writes. Its row is in the batch of each write, so the answer is
 * right after a crash too. A write is shared once another member acknowledges it. Writes that nobody
 * has acknowledged are shared once a Merkle comparison finds that a member lacks nothing.
 */
import { none } from '../../core/containers/short-list.ts'
import { isFullyReplicated } from '../../core/ring/full-replication.ts'
import type { BatchOperation } from '../machine/effect.ts'
import { Machine } from '../machine/io.ts'
import { unsharedKey } from '../machine/storage-layout.ts'
import { spawn, type Task } from '../machine/task.ts'
import type { PeerId } from '../../core/identifiers.ts'
import type { Comparisons } from '../partition/comparison.ts'
import type { KeyIndex } from '../partition/key-index.ts'
import type { Routing } from '../partition/routing.ts'

const dirty: BatchOperation = { type: 'put', key: unsharedKey, value: Uint8Array.of(1) }
const clean: BatchOperation = { type: 'delete', key: unsharedKey }

export interface UnsharedParts {
  readonly routing: Routing
  readonly index: KeyIndex
  readonly comparisons: Comparisons
}

export class UnsharedWrites extends Machine<UnsharedParts> {
  /** Puts under way that no other member has acknowledged yet, by message id. */
  readonly #open = new Set<number>()
  /** Counts the puts that have ended without such an acknowledgement. */
  #unacknowledged = 0
  /** That count when the last successful comparison began. */
  #verified = 0

  /** `wasDirty` is true if the last run has left the dirty bit set. */
  start(wasDirty: boolean): void {
    if (wasDirty) this.#unacknowledged += 1
  }

  get isEmpty(): boolean {
    return this.#open.size === 0 && this.#verified === this.#unacknowledged
  }

  /** The dirty bit as it should be stored now. */
  row(): BatchOperation {
    return this.isEmpty ? clean : dirty
  }

  /** This peer coordinates a put of its own. Returns the rows for the batch of that put. */
  began(id: number): readonly BatchOperation[] {
    if (!isFullyReplicated(this.parts.routing.ring())) return none
    this.#open.add(id)
    return [dirty]
  }

  /** Another member has stored the put. */
  acknowledged(id: number): void {
    if (this.#open.delete(id)) this.#cleanIfEmpty()
  }

  ended(id: number, hasWritten: boolean): void {
    if (!this.#open.delete(id)) return
    if (hasWritten) this.#unacknowledged += 1
    this.#cleanIfEmpty()
  }

  /** The two replicas are probably equal by now, as after one has caught up with the other. */
  verifyAt(peer: PeerId): void {
    if (this.#verified < this.#unacknowledged) spawn(this.#verify(peer))
  }

  *#verify(peer: PeerId): Task {
    const { routing, index, comparisons } = this.parts
    // A comparison covers the partitions that both peers own, and would find nothing without any.
    const areOwners = [routing.self, peer].every(each => routing.ring().isMember(each))
    if (!areOwners || !index.isComplete) return
    const unacknowledged = this.#unacknowledged
    const { status, lacking, later } = yield* comparisons.compare(peer, [{ depth: 0, prefix: 0 }])
    if (status !== 'ok' || lacking.length + later.size > 0) return
    this.#verified = Math.max(this.#verified, unacknowledged)
    this.#cleanIfEmpty()
  }

  /** If this write fails, the next run only makes one needless comparison. */
  #cleanIfEmpty(): void {
    if (this.isEmpty) spawn(this.io.write([clean]))
  }
}
