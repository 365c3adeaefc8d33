/** Follows a list for a back end, through all failures. */
import type { ListChanges } from '../../store/api/changes.ts'
import { pause } from '../../store/support/pause.ts'
import type { ProposerDeps } from '../agree/paxos.ts'
import type { ActionFailure } from './types.ts'

const followAgainMs = 5000

/** Runs until the signal aborts, and never rejects. A feed that ends gives an empty page. */
export async function followList(
  deps: ProposerDeps & { failed(failure: ActionFailure): void },
  list: string,
  took: (page: Omit<ListChanges, 'cursor'>) => void
): Promise<void> {
  const { peer, surroundings, signal } = deps
  while (!signal.aborted) {
    try {
      for await (const page of peer.changes(list, { signal })) took(page)
    } catch (error) {
      if (peer.stopped().snapshot() === undefined)
        deps.failed({ stage: 'store', action: undefined, error })
    }
    took({ changes: [], reset: false, isCurrent: false })
    await pause(surroundings, followAgainMs, signal)
  }
}
