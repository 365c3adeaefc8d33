/**
 * Stores the model's *revision*, a number that the app raises when it changes its model, at each
 * start of a back end.
 *
 * `changes.ts` needs it when a back end is about to call a hook for an entry that its own model
 * did not allow before the change, as with the unknown status `'paid'`. If the stored revision is
 * above this back end's, a deploy may be adding that status, and the call waits for a newer back
 * end. Otherwise a deploy has dropped the status, and waiting would not help.
 */
import { pause } from '../../store/support/pause.ts'
import { majorityOf, type ProposerDependencies } from '../agree/paxos.ts'
import { revisionKey } from './stored.ts'

const retryMs = 2000

/**
 * Reads the revision of the back end that has started last. After a rollback of the app, that is
 * the older, lower one. Of concurrent values the highest counts, and without any the revision is 1.
 */
export async function deployedRevision({ peer, signal }: ProposerDependencies): Promise<number> {
  const { texts } = await peer.get(revisionKey, { ...majorityOf(peer).read, signal })
  return Math.max(1, ...texts.map(Number))
}

/** Tries until it is stored or the signal aborts, and never rejects. */
export async function publishRevision(
  dependencies: ProposerDependencies,
  revision: number
): Promise<void> {
  const { peer, environment, signal } = dependencies
  while (!signal.aborted)
    try {
      const { read, write } = majorityOf(peer)
      if ((await deployedRevision(dependencies)) !== revision)
        await peer.update(revisionKey, () => String(revision), { ...read, ...write, signal })
      return
    } catch {
      // An outage and a full server are reported elsewhere.
      await pause(environment, retryMs, signal)
    }
}
