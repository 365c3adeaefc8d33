/**
 * The background maintenance of a member's replica: it deletes expired values, reclaims disk space,
 * and reports the replica's events. A client has no replica, and so runs none of this.
 */
import { adoptEarlierWrites } from '../../engine/disk/earlier-releases/earlier-writes.ts'
import { SpaceReclaimer } from '../../engine/disk/space-reclaimer.ts'
import { Expiry } from '../../engine/driver/expiry.ts'
import { replicaReporter } from '../../engine/driver/replica-reporter.ts'
import type { ReplicaEvent, Watchers } from '../../engine/driver/reporter.ts'
import { isPassive, type Run } from '../../engine/driver/run.ts'
import { DroppedCopies } from '../../sync/local/dropped-copies.ts'
import type { LocalView } from '../../sync/local/local-view.ts'
import type { Outbox } from '../../sync/outbox/outbox.ts'
import { restoreCopy } from '../../engine/driver/foreign-copies.ts'
import type { RestoreCopy } from '../../sync/requests/reads.ts'

export class ReplicaUpkeep {
  /**
   * When the replica drops a copy that it no longer owns, this object may keep the copy in the
   * cache, so that the app can still show it offline.
   */
  readonly dropped: DroppedCopies
  readonly report: (event: ReplicaEvent) => void
  readonly #run: Omit<Run, 'seal'>
  readonly #view: LocalView
  readonly #expiry: Expiry
  readonly #reclaimer: SpaceReclaimer

  constructor(run: Omit<Run, 'seal'>, view: LocalView, watchers: Watchers) {
    const { storage, clock, metrics } = run
    this.#run = run
    this.#view = view
    this.dropped = new DroppedCopies(view, run)
    this.#expiry = new Expiry(run)
    // Expiring a value means writing a delete, and a *passive* peer writes nothing: it has a
    // read-only link, or its storage is frozen while the data moves to a new link. Its reads hide
    // the overdue values until a member's delete arrives.
    if (isPassive(run)) this.#expiry.stop()
    this.#reclaimer = new SpaceReclaimer(storage, clock, () => metrics.count('storage.reclaimed'))
    this.report = replicaReporter(run, {
      watchers,
      reclaimer: this.#reclaimer,
      expiry: this.#expiry,
      copies: view
    })
  }

  /** Gives the owners a record that they lack, and that this peer still has in its cache. */
  readonly restoreCopy: RestoreCopy = (key, cached) => restoreCopy(this.#run, key, cached)

  /**
   * Takes up what an earlier run has left. The offline writes that release 0.1.0 stored as hints
   * move into the outbox, which must be open. The deleting of expired values resumes if
   * `hasExpiries` says that this storage has ever had a value with an expiry.
   */
  resume(outbox: Outbox, hasExpiries: boolean): void {
    // A write that cannot be moved stays a hint, and the next start tries again.
    adoptEarlierWrites(this.#run, outbox, key => this.#view.stored.replica(key)).catch(
      () => undefined
    )
    if (hasExpiries) this.#expiry.resume()
  }

  stop(): void {
    this.#reclaimer.stop()
    this.#expiry.stop()
  }
}
