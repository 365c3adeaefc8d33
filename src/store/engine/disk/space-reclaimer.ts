/**
 * Gives the space of dropped copies back to the disk: a log-structured engine keeps deleted rows
 * until it compacts them, which it may never do in parts of the storage that nobody writes to.
 *
 * A storage with `reclaimInBackground`, such as that of a folder, compacts by itself. For any other
 * storage, this class starts a compaction after many rows were dropped and a quiet period has
 * passed. It compacts one key range at a time, and pauses three times as long as the last range
 * took, so requests have the disk most of the time. An interrupted compaction is not resumed. The
 * next one, which further drops cause, begins at the first range again.
 */
import { reclaimAfterRows, reclaimStretchRows } from '../../../dynamo/core/limits.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { Storage } from '../../../dynamo/ports/storage.ts'

/** Time without drops before compaction starts. */
const quietMs = 5000
/** Pause between ranges, as a multiple of the time that the last range took. */
const pauseFactor = 3

export class SpaceReclaimer {
  readonly #storage: Pick<Storage, 'reclaim' | 'reclaimInBackground'>
  readonly #clock: Clock
  /** Called when compaction is complete. */
  readonly #done: () => void
  #dropped = 0
  #isRunning = false
  #cancel: () => void = () => undefined

  constructor(
    storage: Pick<Storage, 'reclaim' | 'reclaimInBackground'>,
    clock: Clock,
    done: () => void
  ) {
    this.#storage = storage
    this.#clock = clock
    this.#done = done
    storage.reclaimInBackground?.(done)
  }

  /** A row was deleted that will not be written again soon. */
  dropped(): void {
    if (this.#storage.reclaim === undefined || this.#storage.reclaimInBackground !== undefined)
      return
    this.#dropped += 1
    // The timer is set at every `reclaimAfterRows`-th drop. So fewer drops cause no compaction, and
    // a long run of drops keeps postponing it.
    if (this.#isRunning || this.#dropped % reclaimAfterRows > 0) return
    this.#cancel()
    this.#cancel = this.#clock.schedule(quietMs, () => void this.#run())
  }

  stop(): void {
    this.#cancel()
  }

  /** Compacts range by range. Gives up if the storage closes or fails. */
  async #run(after?: Uint8Array): Promise<void> {
    this.#isRunning = true
    if (after === undefined) this.#dropped = 0
    const sinceMs = this.#clock.monotonicMs()
    try {
      const next = await this.#storage.reclaim?.(after, reclaimStretchRows)
      if (next === undefined) return this.#end()
      const restMs = (this.#clock.monotonicMs() - sinceMs) * pauseFactor
      this.#cancel = this.#clock.schedule(restMs, () => void this.#run(next))
    } catch {
      this.#isRunning = false
    }
  }

  #end(): void {
    this.#isRunning = false
    this.#done()
  }
}
