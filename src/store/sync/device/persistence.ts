/**
 * Requests persistent storage (`navigator.storage.persist()`), so that the browser does not evict
 * the peer's data when the disk gets full.
 *
 * Firefox shows its user a prompt for that. So the request waits until there is something to lose.
 * That is so in two cases:
 *
 * - This device has written something.
 * - It stores keys, and is a full replica or in a cluster without a server. If the other devices go
 *   away, its copies are then the last ones.
 *
 * A peer that runs in a worker cannot make the request. One of the pages then makes it in the
 * peer's place (`offered`).
 */
import type { Run } from '../../engine/driver/run.ts'
import { hasServers } from '../../engine/driver/servers.ts'
import { untilAborted } from '../../support/wait.ts'

export class Persistence {
  readonly #run: () => Run
  /** Resolves once there is something to lose, if this peer runs in a worker. */
  readonly #pageIsNeeded = Promise.withResolvers<void>()
  #isNeeded = false
  #isAsked = false

  constructor(run: () => Run) {
    this.#run = run
  }

  /**
   * Call when the storage was opened again. A browser that has cleared the site's data has also
   * forgotten its answer.
   */
  reopened(): void {
    this.#isNeeded = false
  }

  /** To be called after each write. */
  readonly wrote = (): void => {
    if (!this.#isNeeded) this.#needed()
  }

  /** To be called after each step of the protocol. */
  readonly stepped = (): void => {
    const run = this.#run()
    const { storage, protocol } = run
    if (this.#isNeeded || storage.persist === undefined || protocol.keys === 0) return
    // Until the first exchange of members (`knowsMembers`), servers may exist that are not known.
    if (protocol.isFullReplica || (protocol.knowsMembers && !hasServers(run))) this.#needed()
  }

  #needed(): void {
    this.#isNeeded = true
    if (this.#run().storage.needsPageToPersist === true) this.#pageIsNeeded.resolve()
    else void this.#requestAndReport()
  }

  /**
   * Each page offers to ask the browser in the worker's place, and `ask` does that in the page.
   * `signal` aborts when the page goes away. All offers wait until there is something to lose, and
   * then only the first one whose page is still open is used.
   */
  async offered(ask: () => Promise<void>, signal: AbortSignal | undefined): Promise<void> {
    await untilAborted([signal], () => this.#pageIsNeeded.promise)
    if (this.#isAsked || signal?.aborted === true) return
    this.#isAsked = true
    await ask().catch(() => undefined)
    // In a worker, `storage.persist` asks nothing. It only reads what the page was granted.
    await this.#requestAndReport()
  }

  async #requestAndReport(): Promise<void> {
    const { storage, events } = this.#run()
    const persistent = await storage.persist?.().catch(() => false)
    if (persistent !== undefined) events.emit('storage:persistence', { persistent })
  }
}
