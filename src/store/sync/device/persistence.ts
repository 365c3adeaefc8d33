/**
 * Requests persistent storage, so that the browser does not evict the data. Firefox asks its user,
 * so the moment is the first write: then there is something to lose.
 */
import { isRoomKey } from '../../../dynamo/core/room-key.ts'
import type { Run } from '../../engine/driver/run.ts'
import { untilAborted } from '../../engine/runtime/wait.ts'

export class Persistence {
  readonly #run: () => Pick<Run, 'storage' | 'events'>
  /** Resolves after the first write, if this peer runs in a worker. */
  readonly #pageIsNeeded = Promise.withResolvers<void>()
  #hasWritten = false
  #isAsked = false

  constructor(run: () => Pick<Run, 'storage' | 'events'>) {
    this.#run = run
  }

  /** A browser that has cleared the site's data has also forgotten its answer. */
  reopened(): void {
    this.#hasWritten = false
  }

  /** To be called after each write. */
  readonly wrote = (key: Uint8Array): void => {
    if (this.#hasWritten || isRoomKey(key)) return
    this.#hasWritten = true
    if (this.#run().storage.needsPageToPersist === true) this.#pageIsNeeded.resolve()
    else void this.#requestAndReport()
  }

  /** Each page offers to `ask` the browser in the place of a worker. One of them is taken. */
  async offered(ask: () => Promise<void>, signal: AbortSignal | undefined): Promise<void> {
    await untilAborted([signal], () => this.#pageIsNeeded.promise)
    if (this.#isAsked || signal?.aborted === true) return
    this.#isAsked = true
    await ask().catch(() => undefined)
    await this.#requestAndReport()
  }

  async #requestAndReport(): Promise<void> {
    const { storage, events } = this.#run()
    const persistent = await storage.persist?.().catch(() => false)
    if (persistent !== undefined) events.emit('storage:persistence', { persistent })
  }
}
