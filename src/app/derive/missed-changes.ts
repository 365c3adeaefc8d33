/**
 * Gives recent writes priority while a materialized view is rebuilt. `deriver.ts` calls it.
 *
 * A change feed that opens without a cursor begins at the present, and a full scan (the *rebuild*)
 * covers all that was written before. Say that Ada adds an entry just before the feed is open, near
 * the end of a long list. The feed does not report it, and the rebuild's full scan reaches it much
 * later, so she would wait long to see it in the view.
 *
 * So a quick pass, which decodes no values, finds such entries by their write timestamps, and
 * *reconciles* them: it computes afresh what each of them contributes to the view. A wrong clock
 * only changes the order of the work, because the rebuild checks every entry anyway.
 */
import { forEachConcurrently } from '../../store/support/semaphore.ts'
import type { Source } from './followed-lists.ts'
import type { Range } from './reads.ts'
import type { Dependencies, Reconciler } from './reconciler.ts'

const changesAtOnce = 16

/**
 * Reconciles the entries of `source` that were written at `sinceMs` or later. If the full scan of
 * that list ends meanwhile, it has covered those entries, and this pass stops.
 */
export async function reconcileMissed(
  { lifetime, reads, lists }: Dependencies,
  reconciler: Reconciler,
  source: Source,
  sinceMs: number
): Promise<void> {
  // The pass reads backwards from the end of the list, which the rebuild reaches last.
  let to: Range['to']
  while (lists.scans.stateOf(source) !== undefined) {
    const { entries, next } = await reads.records(source.list.list, { to, reverse: true })
    const ids = entries
      .filter(({ siblings }) => siblings.some(({ wallTimeMs }) => wallTimeMs >= sinceMs))
      .flatMap(({ itemText }) => itemText ?? [])
    await forEachConcurrently(ids, changesAtOnce, async id => {
      await reconciler.reconcile(source.prefix + id)
    })
    if (next === undefined) return
    to = next
    await lifetime.sleep(0)
  }
}
