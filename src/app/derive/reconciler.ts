/**
 * Reconciles a materialized view's rows with one of its input entries (a *source*): computes the
 * rows that the source should have, and repairs the stored ones. The rows lie in output lists
 * (*targets*), one for each *scope*, such as a team or a user.
 *
 * It is level-triggered: a feed or a scan only names the id, and the source and its rows are read
 * anew. Several back ends do this at once, without a lock. If each wrote the value that its feed
 * had brought, a slow back end could write the row for Ada's first edit after a fast one had
 * written that for her second, and the older row would stay. Here that late write shows in the
 * target's feed, and the row is reconciled again (`rowChanged`).
 *
 * In these comments, a source is always one entry. The type `Source`, despite its name, describes
 * the whole input list that the entry is in. Two of its fields matter here:
 *
 * - `prefix` begins the ids of the list's rows. The id of the input entry follows it.
 * - `naming` is the entry that makes the list part of the view. For the tasks of a team, that is
 *   the team's own entry in the list of all teams, which has its members. If that entry is deleted,
 *   the team's tasks should have no rows.
 */
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import type { Author } from '../../store/extension/write-author.ts'
import { KeyedMutex } from '../../store/support/mutex.ts'
import { forEachConcurrently } from '../../store/support/semaphore.ts'
import { isSameValue } from '../../store/support/same-value.ts'
import { digestOf } from './digest.ts'
import type { FollowedLists, Source, Target } from './followed-lists.ts'
import type { Gauges } from './gauges.ts'
import { hookDepthOf } from './hook-depth.ts'
import { isOutage, type Lifetime } from './lifetime.ts'
import type { Reads } from './reads.ts'
import type { Retries } from './retries.ts'
import type { ReverseIndex } from './reverse-index.ts'
import { recentRowsMax, RowWriter, type Outcome } from './row-writer.ts'
import { originOf, rowsOf, type View } from './view.ts'

export interface Dependencies {
  readonly lifetime: Lifetime
  readonly view: View
  readonly reads: Reads
  readonly lists: FollowedLists
  readonly index: ReverseIndex
  readonly retries: Retries
  readonly gauges: Gauges
}

const scopesAtOnce = 4

const isUnfinished = (outcome: Outcome): outcome is 'failed' | 'refused' =>
  outcome === 'failed' || outcome === 'refused'

export class Reconciler {
  readonly writer: RowWriter
  readonly #dependencies: Dependencies
  readonly #mutex = new KeyedMutex<string>()
  /**
   * By row id, the last reconciliation, if it has succeeded: its sequence number `run`, and the
   * `epoch` of the followed lists at its start. The epoch is a counter that rises whenever rows may
   * have become wrong without a change in a feed, as when a list's `naming` changes. A success of
   * an earlier epoch is not trusted.
   */
  readonly #lastSuccess = new RecentMap<string, { run: number; epoch: number }>(recentRowsMax)
  /** By row id, the digest of a source whose failure has been reported. */
  readonly #reportedFailures = new RecentMap<string, string>(recentRowsMax)
  #runs = 0

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
    this.writer = new RowWriter(dependencies.lifetime, dependencies.reads)
  }

  /**
   * Repairs the rows of one id, and resolves to true if it has written any. The reverse index says
   * which output lists have a row of this id. `suspect` is an output list in which the caller has
   * seen such a row, and it is checked even if the index does not name it. What fails goes to the
   * retry queue, so this rejects only when the view is stopped.
   */
  reconcile(rowId: string, suspect?: Target): Promise<boolean> {
    return this.#mutex.run(rowId, () => this.#attempt(rowId, suspect))
  }

  /**
   * Handles a change in an output list. Most such changes are the echo of an own write, which needs
   * no reads.
   */
  rowChanged(target: Target, rowId: string, value: unknown): Promise<unknown> {
    return this.#mutex.run(rowId, async () => {
      const success = this.#lastSuccess.get(rowId)
      const isEcho =
        success?.epoch === this.#dependencies.lists.epoch &&
        this.writer.hasWritten(success.run, target, rowId, value)
      if (!isEcho) await this.#attempt(rowId, target)
    })
  }

  /** Resolves when the reconciliations under way have ended. */
  drained(): Promise<void> {
    return this.#mutex.settled()
  }

  /** The rows that a source should have, by the scopes that this view writes. */
  wantedRows({ path, prefix, naming }: Source, id: string, value: unknown): Map<string, unknown> {
    const { lifetime, view, lists, gauges } = this.#dependencies
    const rowId = prefix + id
    // Without a `naming`, the value is passed as `undefined`, so the source gets no rows.
    const { byScope, failure } = rowsOf(view, { path, id }, naming && value, naming?.entry)
    const reported = this.#reportedFailures.take(rowId)
    if (failure !== undefined) {
      const digest = digestOf(value)
      if (digest !== reported) lifetime.report(failure.error)
      this.#reportedFailures.set(rowId, digest)
    }
    const wanted = new Map<string, unknown>()
    for (const [scope, row] of byScope)
      // The app's function may give a row for a scope that this view does not write.
      if (lists.target(scope) === undefined) lists.omit(scope)
      else wanted.set(scope, row)
    gauges.sources.set(rowId, Number(value !== undefined))
    gauges.omitted.set(rowId, byScope.size - wanted.size)
    return wanted
  }

  async #attempt(rowId: string, suspect: Target | undefined): Promise<boolean> {
    const { lifetime, lists, reads, retries } = this.#dependencies
    await lists.scopesKnown()
    const { degradedCount } = reads
    const success = { run: ++this.#runs, epoch: lists.epoch }
    this.#lastSuccess.take(rowId)
    const outcomes = await this.#repairRows(rowId, suspect, success.run).catch((error: unknown) => [
      this.#outcomeOf(error)
    ])
    lifetime.signal.throwIfAborted()
    // The reconciliation is repeated if a write has not succeeded, or if it was `'unconfirmed'`:
    // some read in the meantime has not reached all owners (was *degraded*), and may have been
    // stale.
    const wasDegraded = reads.degradedCount > degradedCount
    const reason = outcomes.find(isUnfinished) ?? (wasDegraded ? 'unconfirmed' : undefined)
    if (reason === undefined) this.#lastSuccess.set(rowId, success)
    else retries.add(`row ${suspect?.key} ${rowId}`, reason, () => this.reconcile(rowId, suspect))
    return outcomes.some(outcome => outcome === 'created' || outcome === 'repaired')
  }

  /**
   * Reads one source, and repairs its row in each scope that should have one, or may have one. Then
   * it updates the reverse index, which says in which scopes the rows of an id are.
   */
  async #repairRows(id: string, suspect: Target | undefined, run: number): Promise<Outcome[]> {
    const { view, lists, reads, index, gauges } = this.#dependencies
    const origin = originOf(view, id)
    const from = origin && lists.source(origin.path)
    const source = { list: (from?.list ?? view.from).list, id: origin?.id ?? id }
    const [value, indexed] = await Promise.all([
      from && reads.value(from.list, source.id),
      index.get(id, origin?.path)
    ])
    if (from === undefined) gauges.sources.set(id, 0)
    const naming = from?.naming
    const rows = from ? this.wantedRows(from, source.id, value) : new Map<string, unknown>()
    // The changes that may have caused this repair: one of the source, or somebody's write to the
    // row itself. `#authorOf` needs them.
    const causes = suspect === undefined ? [source] : [source, { list: suspect.list.list, id }]
    let authorRead: Promise<Author | undefined> | undefined
    const author = (): Promise<Author | undefined> => (authorRead ??= this.#authorOf(causes))

    const scopes = new Set([...indexed.scopes, ...rows.keys()])
    if (suspect !== undefined) scopes.add(suspect.scope)
    const outcomes: Outcome[] = []
    await forEachConcurrently([...scopes], scopesAtOnce, async scope => {
      const target = lists.target(scope)
      // The view no longer writes this scope. Its rows are left as they are, so it stays in the
      // index.
      if (target === undefined) return
      const outcome = await this.writer
        .repair({ target, id, wanted: rows.get(scope), source, run, author })
        .catch((error: unknown) => this.#outcomeOf(error))
      outcomes.push(outcome)
      if (!rows.has(scope) && !isUnfinished(outcome)) scopes.delete(scope)
    })
    const remaining = [...scopes].sort()
    // After a row was created, the index entry is written even if it looks right. Another back end
    // may have found no row a moment ago, and be removing that scope from the entry. A removal
    // takes away only what it has read, so this new write of the scope survives it.
    if (outcomes.includes('created') || !isSameValue(remaining, indexed.scopes))
      await indexed.replace?.(remaining)
    // If the source's `naming` has changed meanwhile, as when a member has left the team, these
    // writes used the old one. That change starts a scan, but the scan may have passed this id
    // before the writes. So the repair runs again.
    return from?.naming === naming ? outcomes : this.#repairRows(id, suspect, run)
  }

  /**
   * Returns the author for a row's write. A *hook* is an app's function that runs after a write,
   * and may write again. To end loops, each write's author says how many hooks in a row have led to
   * it. A row's write inherits the highest such count among its `causes`, so that a loop through a
   * derived list is detected too.
   */
  async #authorOf(causes: readonly { list: string; id: string }[]): Promise<Author | undefined> {
    const { view, reads } = this.#dependencies
    if (view.tracesHooks !== true) return undefined
    const depths = await Promise.all(causes.map(({ list, id }) => hookDepthOf(reads, [list, id])))
    const depth = Math.max(...depths)
    return depth === 0 ? undefined : { via: 'server', depth }
  }

  #outcomeOf(error: unknown): Outcome {
    if (isOutage(error)) return 'failed'
    this.#dependencies.lifetime.report(error)
    return 'refused'
  }
}
