/**
 * Forwards a list's change feed from the leader to a tab. The next leader goes on from the last
 * page that arrived, and no page is left out.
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
    const rest = { ...asked }
    // The first page of the next leader waits for the page before it, or it would replace one that
    // the reader has not taken yet.
    let consumed = Promise.resolve()
    const next = (page: ListChanges): Promise<void> => {
      rest.cursor = page.cursor
      consumed = consumed.then(() => push(page))
      return consumed
    }
    try {
      await calls.run('changes', [rest], { signal: over, attempt: () => next })
    } catch (error) {
      // A feed ends when its peer stops.
      if (!isStoreError(error) || error.code !== 'ERR_CLOSED') throw error
    }
  })
}
