/**
 * Opening the feed of a long list takes seconds, and a feed without a cursor skips what is written
 * meanwhile. The rebuild would reach those sources only in their turn. So a quick pass, which decodes
 * nothing, finds them by the time of their writes. A wrong clock only changes the order of the work.
 */
import { forEachConcurrently } from '../../store/support/semaphore.ts'
import type { Source } from './followed-lists.ts'
import type { Range } from './reads.ts'
import type { Dependencies, Reconciler } from './reconciler.ts'

const changesAtOnce = 16

export async function reconcileMissed(
  { lifetime, reads, lists }: Dependencies,
  reconciler: Reconciler,
  source: Source,
  sinceMs: number
): Promise<void> {
  // It begins at the end, which the rebuild reaches last.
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
