/**
 * Checks one page of a list that is being scanned, and repairs the materialized view where it is
 * wrong. The view computes *rows* from input entries (*sources*), and stores them in output lists
 * (*targets*). Both kinds of list are scanned.
 *
 * For a page of a target, each row is reconciled. A page of sources takes less work. It yields rows
 * with adjacent ids, in each target and in the reverse index. So a few range reads find the
 * differences, and only those are reconciled.
 *
 * A row's id is its source list's prefix, followed by the id of the source entry. There is one
 * target for each *scope*. The *reverse index* lists, for each row id, the scopes that have the
 * row. To *reconcile* an id is to compute its rows afresh, and repair the stored ones.
 */
import { concatBytes } from '../../dynamo/core/bytes/bytes.ts'
import { forEachConcurrently } from '../../store/support/semaphore.ts'
import { utf8 } from '../../store/support/text.ts'
import { isSameValue } from '../../store/support/same-value.ts'
import type { FollowedList, Source, Target } from './followed-lists.ts'
import { Unreadable, type Range } from './reads.ts'
import type { Dependencies, Reconciler } from './reconciler.ts'
import { fitsIndex } from './reverse-index.ts'
import type { ScannedPage } from './scans.ts'

/**
 * A page ends early at this many rows, since one source may have a row for each of 1,000 members.
 */
const rowsMax = 5000
const repairsAtOnce = 32
/** Sorts after every id, because no UTF-8 text has this byte. */
const afterAllIds = Uint8Array.of(0xff)

export class PageCheck {
  readonly #dependencies: Dependencies
  readonly #reconciler: Reconciler
  /**
   * The rows that should exist, by row id and then by scope. An id is removed when it has been
   * reconciled.
   */
  readonly #wanted = new Map<string, ReadonlyMap<string, unknown>>()
  /** The ids of this page that have been reconciled. */
  readonly #reconciled = new Set<string>()
  #hasRepaired = false

  constructor(dependencies: Dependencies, reconciler: Reconciler) {
    this.#dependencies = dependencies
    this.#reconciler = reconciler
  }

  async run(list: FollowedList, from: Uint8Array | undefined): Promise<ScannedPage> {
    const { reads, retries, lists } = this.#dependencies
    const { degradedCount } = reads
    const next = await (list.kind === 'source'
      ? this.#checkSources(list, from)
      : this.#checkTarget(list, from))
    // Some read was *degraded*: it has not reached all owners, so it may have been stale. A retry
    // with the reason `unconfirmed` is queued, which scans the list again once all owners answer.
    // That scan is a *scrub*, which expects no wrong rows, and is throttled.
    if (reads.degradedCount > degradedCount)
      retries.add(`scan ${list.key}`, 'unconfirmed', () => lists.scan(list, 'scrub'))
    return { next, hasRepaired: this.#hasRepaired }
  }

  /**
   * Reconciles each row of a page of a target. Like `#checkSources`, it returns the next page's
   * start.
   */
  async #checkTarget(target: Target, from: Range['from']): Promise<Range['to']> {
    const { reads, lists, gauges } = this.#dependencies
    if (lists.targets.get(target.scope) !== target) return undefined
    const { values, next } = await reads.page(target.list, { from })
    // The `gauges` only count the rows that were seen, for the metrics.
    for (const id of values.keys()) gauges.rows.set(target.key + id, 1)
    await this.#reconcile([...values.keys()], target)
    return next
  }

  /** Computes the rows of a page of sources, and compares the index and the targets with them. */
  async #checkSources(source: Source, from: Range['from']): Promise<Range['to']> {
    const { lists, index } = this.#dependencies
    await lists.scopesKnown()
    // A view may read the scopes that another list names, such as one scope for each entry in the
    // list of all teams. `source.naming` is that entry. If it is gone, as for a deleted team, no
    // rows are computed, and the comparisons below delete all stored rows of this source list.
    const next = source.naming && (await this.#computeRows(source, from))
    const prefix = utf8(source.prefix)
    const range = {
      from: concatBytes(prefix, from ?? Uint8Array.of(0)),
      to: concatBytes(prefix, next ?? afterAllIds)
    }
    // `scopesWithoutIndex` returns the scopes that may have this source's rows if they are known
    // without the index, as in a view with a single target. Otherwise it returns `undefined`.
    const usesIndex = index.scopesWithoutIndex(source.path) === undefined
    if (usesIndex) await this.#compareIndex(range)
    // The targets to compare are those that should have rows of this page. Without the index, they
    // also include every scope that may have such rows.
    const scopes = new Set(index.scopesWithoutIndex(source.path))
    for (const rows of this.#wanted.values()) for (const scope of rows.keys()) scopes.add(scope)
    for (const scope of scopes) {
      const target = lists.target(scope)
      if (target !== undefined) await this.#compareRows(target, range)
    }
    return next
  }

  /** Fills `#wanted` from one page of sources, and returns the next page's start. */
  async #computeRows(source: Source, from: Range['from']): Promise<Range['to']> {
    const { values, next } = await this.#dependencies.reads.page(source.list, { from })
    let count = 0
    for (const [id, value] of values) {
      // A page has its `Unreadable` values at the end, out of the order of ids. So such an id
      // cannot be the next page's start.
      if (count >= rowsMax && !(value instanceof Unreadable)) return utf8(id)
      const rows = this.#reconciler.wantedRows(source, id, value)
      this.#wanted.set(source.prefix + id, rows)
      count += rows.size
    }
    return next
  }

  /** Reconciles each id whose entry in the index differs from its wanted scopes, or is missing. */
  async #compareIndex(range: Range): Promise<void> {
    const expected = new Map<string, unknown>()
    for (const [id, rows] of this.#wanted)
      // An id that is too long for the index has no entry there. Expecting one makes it count as
      // missing, so it is always reconciled.
      if (rows.size > 0 || !fitsIndex(id)) expected.set(id, [...rows.keys()].sort())
    for await (const page of this.#dependencies.index.pages(range))
      await this.#reconcile(takeDiffering(expected, page))
    await this.#reconcile([...expected.keys()])
  }

  /** Reconciles each id whose row in this target differs from the wanted row, or is missing. */
  async #compareRows(target: Target, range: Range): Promise<void> {
    const { reads, gauges } = this.#dependencies
    const expected = new Map<string, unknown>()
    for (const [id, rows] of this.#wanted)
      if (rows.has(target.scope)) expected.set(id, rows.get(target.scope))
    // A target that cannot be read is not compared, so that it does not hold up the others. All its
    // expected rows are then reconciled below, where those that fail are queued for a retry.
    if (target.feed.failure === undefined) {
      await target.feed.opened()
      for await (const page of reads.pages(target.list, range)) {
        for (const id of page.keys()) gauges.rows.set(target.key + id, 1)
        await this.#reconcile(takeDiffering(expected, page), target)
      }
    }
    await this.#reconcile([...expected.keys()])
  }

  /**
   * Reconciles these ids. `suspect` is a target in which their rows were seen. That target is
   * checked too, even if the reverse index does not list it for them.
   */
  #reconcile(ids: readonly string[], suspect?: Target): Promise<void> {
    return forEachConcurrently(ids, Math.min(ids.length, repairsAtOnce), async id => {
      if (this.#reconciled.has(id)) return
      if (this.#wanted.delete(id)) this.#reconciled.add(id)
      if (await this.#reconciler.reconcile(id, suspect)) this.#hasRepaired = true
    })
  }
}

/**
 * Returns the ids whose stored value is not the expected one. It deletes each stored id from
 * `expected`, so after the last page, `expected` has exactly the ids that are missing.
 */
function takeDiffering(
  expected: Map<string, unknown>,
  stored: ReadonlyMap<string, unknown>
): readonly string[] {
  const differing: string[] = []
  for (const [id, value] of stored) {
    if (!isSameValue(value, expected.get(id))) differing.push(id)
    expected.delete(id)
  }
  return differing
}
