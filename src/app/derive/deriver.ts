/**
 * Maintains one materialized view: output lists (*targets*), whose rows an app's function computes
 * from input lists (*sources*). It resumes from a checkpoint, follows the change feeds of both
 * sides, and saves new checkpoints. A *rebuild* is a full scan at full speed, and a *scrub* is a
 * throttled one. `README.md` has the design.
 *
 * A *row* is an entry of a target. To *reconcile* a source entry is to compute its rows afresh, and
 * to write those that differ. This class only connects the parts:
 * - `lists` follows the feeds, and requests a scan when a feed cannot tell what has changed.
 * - `#reconciler` reconciles one entry, with `index`, which says in which targets it has rows.
 * - `retries` has the entries that must be reconciled again, as after an outage.
 * - `#discovery` finds new lists that no feed announces.
 *
 * The targets are followed too, because several back ends maintain one view without a lock. If a
 * slow one writes an outdated row, the others see that write and repair it.
 */
import type { CollectionChanges } from '../../store/api/changes.ts'
import type { Peer } from '../../store/api/peer.ts'
import { addBeforeStopHook } from '../../store/extension/hooks.ts'
import { Mutex } from '../../store/support/mutex.ts'
import { pause } from '../../store/support/pause.ts'
import { forEachConcurrently, Semaphore } from '../../store/support/semaphore.ts'
import type { Environment } from '../../store/support/environment.ts'
import type { ChangeFeed } from './change-feed.ts'
import { CheckpointStore, type Checkpoint } from './checkpoint.ts'
import { digestOf } from './digest.ts'
import { Discovery } from './discovery.ts'
import { FollowedLists, type FollowedList, type Source } from './followed-lists.ts'
import { Gauges } from './gauges.ts'
import { Lifetime } from './lifetime.ts'
import { reconcileMissed } from './missed-changes.ts'
import { PageCheck } from './page-check.ts'
import { Reads, Unreadable } from './reads.ts'
import { Reconciler, type Dependencies } from './reconciler.ts'
import { Retries } from './retries.ts'
import { ReverseIndex } from './reverse-index.ts'
import type { Derivation } from './types.ts'
import { layoutOf, type View } from './view.ts'

const changesAtOnce = 32
/**
 * A weekly scrub repairs rows that have become wrong without any change in a feed. For example, the
 * app has changed a helper of its function `rows`, and has not raised the view's `version`.
 */
const scrubEveryMs = 7 * 86_400_000
/** How long a stop waits for the last checkpoint, in case the servers are away. */
const lastSaveMsMax = 1000

export class Deriver implements Derivation {
  readonly #dependencies: Dependencies
  readonly #reconciler: Reconciler
  readonly #discovery: Discovery
  readonly #checkpoints: CheckpointStore
  /** Scans take none of these permits, so a new change never queues behind a rebuild. */
  readonly #changePermits = new Semaphore(changesAtOnce)
  /** Runs the passes over the changes that a feed has skipped (`#missed`), one at a time. */
  readonly #missedChangesMutex = new Mutex()
  /**
   * The checkpoint's fields other than the lists. It is `undefined` until `#resume` has ended.
   * Until then no checkpoint is saved, and the view does not count as idle.
   */
  #header: Omit<Checkpoint, 'lists' | 'omitted'> | undefined
  #stopped: Promise<void> | undefined

  constructor(
    environment: Environment,
    peer: Peer,
    view: View,
    onError: (error: unknown) => unknown
  ) {
    const lifetime = new Lifetime(environment, peer, onError)
    const reads = new Reads(lifetime)
    const lists = new FollowedLists(lifetime, view, {
      changed: (list, page) => this.#changed(list, page),
      missed: (source, sinceMs) => this.#missed(source, sinceMs),
      scanPage: (list, from) => new PageCheck(this.#dependencies, this.#reconciler).run(list, from)
    })
    const index = new ReverseIndex(lifetime, view, reads, lists)
    const retries = new Retries(lifetime, reads, () => lists.scanAll('both', 'scrub'))
    this.#dependencies = { lifetime, view, reads, lists, index, retries, gauges: new Gauges() }
    this.#reconciler = new Reconciler(this.#dependencies)
    this.#discovery = new Discovery(this.#dependencies)
    this.#checkpoints = new CheckpointStore(lifetime, view.into.list)
    const removeStopHook = addBeforeStopHook(peer, ({ timeoutMs }) => this.#end(timeoutMs))
    lifetime.signal.addEventListener('abort', removeStopHook)
    lifetime.spawn(() => this.#run())
  }

  async settled(): Promise<void> {
    await this.#idle()
    // A row may read back differently from how it was written, and then needs further work. That
    // shows only when the target's feed brings the write back, so the feeds are read once more.
    for (const { feed } of this.#dependencies.lists.all) feed.refresh()
    await this.#idle()
  }

  /** For tests: like `settled`, but it also discovers new source lists and changes of the teams. */
  async caughtUp(): Promise<void> {
    const { lifetime, lists } = this.#dependencies
    await this.#idle()
    for (const feed of lists.feeds) feed.refresh()
    await lifetime.retrying(() => this.#discovery.findAll())
    await this.settled()
  }

  metrics(): Readonly<Record<string, number>> {
    const { lifetime, lists, retries, gauges } = this.#dependencies
    const { feeds } = lists
    const lagging = feeds.filter(({ isCurrent }) => !isCurrent).length
    return {
      'derive.lists': feeds.length,
      'derive.lagging': Math.max(lagging, Number(this.#header === undefined)),
      'derive.scanning': lists.scans.size,
      'derive.sources': gauges.sources.total,
      'derive.rows': gauges.rows.total,
      'derive.omitted': gauges.omitted.total,
      // The changes being handled, and those to be retried. An `'unconfirmed'` retry is left out:
      // its work has succeeded with a quorum, and is only repeated once all owners answer.
      'derive.differing': this.#changePermits.held + retries.size - retries.count('unconfirmed'),
      'derive.writes': this.#reconciler.writer.writes,
      'derive.errors': lifetime.errors
    }
  }

  stop(): Promise<void> {
    return (this.#stopped ??= this.#end(lastSaveMsMax).then(() => this.#reconciler.drained()))
  }

  /** Ends all work, and waits a moment for the last checkpoint to be saved. */
  async #end(timeoutMs: number): Promise<void> {
    const { lifetime } = this.#dependencies
    if (lifetime.signal.aborted) return
    const saved = new AbortController()
    void this.#save().then(() => saved.abort())
    lifetime.end()
    await pause(lifetime.environment, Math.min(timeoutMs, lastSaveMsMax), saved.signal)
  }

  async #run(): Promise<void> {
    const { lifetime, lists } = this.#dependencies
    this.#header = await this.#resume()
    this.#discovery.poll()
    for (;;) {
      const nowMs = Math.floor(lifetime.environment.wallMs())
      if (Math.abs(nowMs - this.#header.scrubbedAtMs) >= scrubEveryMs) {
        lists.scanAll('both', 'scrub')
        this.#header = { ...this.#header, scrubbedAtMs: nowMs }
      }
      lifetime.notify()
      await lifetime.sleep(this.#checkpoints.intervalMs)
      await this.#save()
    }
  }

  /**
   * Opens the lists at their saved positions, and requests the scans that a start needs. `layout`
   * is a digest of which lists the view uses and how. A checkpoint that was saved under another
   * layout is ignored, and the view starts as if it had none.
   */
  async #resume(): Promise<Omit<Checkpoint, 'lists' | 'omitted'>> {
    const { lifetime, view, lists } = this.#dependencies
    const layout = layoutOf(view)
    const code = digestOf([view.code, view.version])
    const stored = await lifetime.retrying(() => this.#checkpoints.load())
    const checkpoint = stored?.layout === layout ? stored : undefined
    lists.open(checkpoint)
    await lifetime.retrying(() => this.#discovery.findAll())
    if (checkpoint === undefined)
      return { layout, code, scrubbedAtMs: Math.floor(lifetime.environment.wallMs()) }
    // A list that the checkpoint has may be gone by now. That needs a scan, as for the rows that a
    // vanished source has left behind.
    lists.scanForVanished()
    if (checkpoint.code !== code) lists.scanAll('source', 'rebuild')
    // `code` hashes the source text of the app's function `rows`, which does not show its helpers
    // and constants. An app that sets `version` promises to raise it when those change. Without
    // one, each start scrubs.
    else if (view.version === undefined) lists.scanAll('source', 'scrub')
    return { layout, code, scrubbedAtMs: checkpoint.scrubbedAtMs }
  }

  async #save(): Promise<void> {
    const { lists, retries } = this.#dependencies
    // A checkpoint does not store the retries. If it were saved while one waits, its cursor would
    // be past that change, and a restart would never make the retry.
    if (this.#header === undefined || retries.size > 0) return
    // The peer reports an outage or a full disk itself, and the previous checkpoint stays valid.
    await this.#checkpoints.save({ ...this.#header, ...lists.positions() }).catch(() => undefined)
  }

  #changed(list: FollowedList, page: CollectionChanges<unknown>): Promise<void> {
    const values = new Map(page.changes.map(({ id, value }) => [id, value]))
    for (const { id, error } of page.unreadable) values.set(id, new Unreadable(error))
    return forEachConcurrently(values, Math.min(values.size, changesAtOnce), ([id, value]) =>
      this.#changePermits.run(async () => {
        if (list.kind === 'source') return void (await this.#reconciler.reconcile(list.prefix + id))
        if (value instanceof Unreadable) this.#dependencies.lifetime.report(value.error)
        this.#dependencies.gauges.rows.set(list.key + id, Number(value !== undefined))
        await this.#reconciler.rowChanged(list, id, value)
      })
    )
  }

  /**
   * A source's feed has skipped the changes since `sinceMs`, so the whole list is rebuilt, which
   * can take long. Meanwhile this finds the recently written entries and reconciles them, so that
   * their rows need not wait until the rebuild reaches them.
   */
  #missed(source: Source, sinceMs: number): void {
    // The rebuild of this list meets the same errors, and reports them.
    this.#missedChangesMutex
      .run(() => reconcileMissed(this.#dependencies, this.#reconciler, source, sinceMs))
      .catch(() => undefined)
  }

  /** Resolves when no work is left. A caller is waiting, so all scrubs run at full speed. */
  async #idle(): Promise<void> {
    const { lifetime, lists, retries } = this.#dependencies
    // `isIdle` runs after each page of any feed. It first checks the feed that lagged last time,
    // and so seldom has to go through all feeds.
    let lagging: ChangeFeed<unknown> | undefined
    const isIdle = (): boolean => {
      if (this.#header === undefined || lists.scans.size > 0 || lagging?.isCurrent === false)
        return false
      lagging = lists.feeds.findLast(({ isCurrent }) => !isCurrent)
      return lagging === undefined && retries.count('failed') === 0
    }
    do {
      lists.scans.unthrottleAll()
      await lifetime.until(() => lists.scans.hasScrubs || isIdle())
    } while (lists.scans.hasScrubs)
  }
}
