/**
 * Short-lived peers that write one key, one after the other: each joins, reads the key, writes it
 * with what it has read, and leaves. Before and after them the peers that stay do the same. So the
 * key is written by more peers than its context remembers, also by some that were forgotten
 * meanwhile.
 */
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import type { Cluster } from '../cluster/cluster.ts'

/** Polling interval for a visitor's join or departure. */
const pollEveryMs = 100

/** Reads and writes the key through a peer; `done` when that was answered. */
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
    const staying = this.#cluster.peers
    this.#visitAll(staying, () =>
      this.#come(() => this.#visitAll(staying, () => (this.isDone = true)))
    )
  }

  #visitAll([first, ...others]: readonly PeerId[], then: () => void): void {
    if (first === undefined) return then()
    this.#visit(first, () => this.#visitAll(others, then))
  }

  #come(then: () => void): void {
    if (this.seen === this.#visitors) return then()
    const visitor = this.#cluster.add({ durable: false })
    const peer = this.#cluster.peer(visitor)
    const goneThen = (): void => {
      this.seen += 1
      this.#come(then)
    }
    const leave = (): void => {
      peer.leave()
      this.#when(() => !peer.isRunning, goneThen)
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
