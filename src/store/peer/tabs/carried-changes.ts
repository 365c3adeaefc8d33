/**
 * Reads a list's change feed in any tab, for `carrier.ts`. Only one tab, the *leader*, runs the
 * peer, so the feed runs there and sends its pages to this tab.
 *
 * The feed survives a change of the leader. Say that Ada's second tab has received page 3 when she
 * closes the leading tab. The open call is then sent to the next leader with the cursor of page 3,
 * so the reader misses no page.
 */
import { isStoreError } from '../../../dynamo/core/errors.ts'
import type { ListChanges } from '../../api/changes.ts'
import type { CheckedChanges } from '../../engine/input/call-input.ts'
import type { OpenCalls } from './open-calls.ts'
import { pulled } from './pulled.ts'

export function carriedChanges(
  calls: OpenCalls,
  asked: CheckedChanges,
  signal: AbortSignal | undefined
): AsyncIterable<ListChanges> {
  return pulled<ListChanges>(signal, async (push, over) => {
    // `calls.run` sends this same object to each new leader, and `next` keeps its cursor current.
    const rest = { ...asked }
    // `push` holds only one page, and would overwrite a page that the reader has not taken yet. A
    // leader sends its next page only once the reader wants it. But after a change of the leader,
    // the new one does not know that the old one's last page is still waiting. So each page is
    // pushed only after the one before it was consumed.
    let consumed = Promise.resolve()
    const next = (page: ListChanges): Promise<void> => {
      rest.cursor = page.cursor
      consumed = consumed.then(() => push(page))
      return consumed
    }
    try {
      // `attempt` gives each leader the callback for its pages. `over` aborts when the reader
      // leaves its loop, or when `signal` aborts.
      await calls.run('changes', [rest], { signal: over, attempt: () => next })
    } catch (error) {
      // A feed ends when its peer stops.
      if (!isStoreError(error) || error.code !== 'ERR_CLOSED') throw error
    }
  })
}
