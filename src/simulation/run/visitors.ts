/**
 * A workload that forces vector clock truncation. *Visitors* are short-lived peers. One after the
 * other, each joins, reads one key, writes it with the context that it has read, and leaves. The
 * permanent peers write the key before and after them. So the key has more writers than its vector
 * clock keeps, and some peers write again after the clock has dropped their counters.
 */
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import type { Cluster } from '../cluster/cluster.ts'

/** Polling interval for a visitor's join or departure. */
const pollEveryMs = 100

/** Reads and writes the key through `peer`, and calls `done` once that has been answered. */
export type Visit = (peer: PeerId, done: () => void) => void

export class Visitors {
  readonly #cluster: Cluster
  readonly #visitors: number
  readonly #visit: Visit
  /** Visitors that have come and gone. */
  seen = 0
  isDone: boolean

  constructor(cluster: Cluster, visitors: number, visit: Visit) {
    this.#cluster = cluster
    this.#visitors = visitors
    this.#visit = visit
    this.isDone = visitors === 0
  }

  start(): void {
    if (this.isDone) return
    const permanentPeers = this.#cluster.peers
    this.#visitAll(permanentPeers, () =>
      this.#addNextVisitor(() => this.#visitAll(permanentPeers, () => (this.isDone = true)))
    )
  }

  #visitAll([first, ...others]: readonly PeerId[], then: () => void): void {
    if (first === undefined) return then()
    this.#visit(first, () => this.#visitAll(others, then))
  }

  #addNextVisitor(then: () => void): void {
    if (this.seen === this.#visitors) return then()
    const visitor = this.#cluster.add({ durable: false })
    const peer = this.#cluster.peer(visitor)
    const onGone = (): void => {
      this.seen += 1
      this.#addNextVisitor(then)
    }
    const leave = (): void => {
      peer.leave()
      this.#when(() => !peer.isRunning, onGone)
    }
    this.#when(
      () => peer.ringPeer?.status === 'up',
      () => this.#visit(visitor, leave)
    )
  }

  #when(condition: () => boolean, act: () => void): void {
    this.#cluster.time.after(pollEveryMs, () => (condition() ? act() : this.#when(condition, act)))
  }
}
