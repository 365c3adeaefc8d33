/** Follows the change feed of a list for a back end, and reopens it after any failure. */
import type { ListChanges } from '../../store/api/changes.ts'
import { pause } from '../../store/support/pause.ts'
import type { ProposerDependencies } from '../agree/paxos.ts'
import type { ActionFailure } from './types.ts'

const retryMs = 5000

/**
 * Runs until the signal aborts, and never rejects. When the feed ends or fails, `onPage` gets an
 * empty page with `isCurrent: false`, which tells the caller that its copy of the list may be
 * stale.
 */
export async function followList(
  dependencies: ProposerDependencies & { failed(failure: ActionFailure): void },
  list: string,
  onPage: (page: Omit<ListChanges, 'cursor'>) => void
): Promise<void> {
  const { peer, environment, signal } = dependencies
  while (!signal.aborted) {
    try {
      for await (const page of peer.changes(list, { signal })) onPage(page)
    } catch (error) {
      // The feed also fails when the peer has stopped, which is not worth a report.
      if (peer.stopped().snapshot() === undefined)
        dependencies.failed({ stage: 'store', action: undefined, error })
    }
    onPage({ changes: [], reset: false, isCurrent: false })
    await pause(environment, retryMs, signal)
  }
}
