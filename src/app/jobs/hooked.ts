/**
 * Publishes which collections have a *hook*, a function of the app that a back end calls after each
 * write. For that, the server that accepts the write must queue a change event. But a server that
 * runs as `dynamesh start --model` has only the app's model, which does not list the hooks. So each
 * back end stores the names of its hooked collections in the cluster at its start, replacing the
 * earlier ones, and such servers read them there.
 */
import { hookedKey } from '../keys/hooked-names.ts'
import type { Peer } from '../../store/api/peer.ts'
import { json } from '../../store/peer/collections/json-codec.ts'
import { pause } from '../../store/support/pause.ts'
import { captureWrites } from '../runtime/write-check.ts'
import { majorityOf, type ProposerDependencies } from '../agree/paxos.ts'
import type { CheckedModel } from '../model/checked-model.ts'
import type { Counts } from '../quota/counts.ts'
import { ChangeCapture } from './change-capture.ts'

const [list, id] = hookedKey
const retryMs = 2000

const hookedOf = (peer: Peer) =>
  peer.collection(list, {
    codec: json<readonly string[]>(),
    merge: all => [...new Set(all.flat())].sort()
  })

export async function hookedNames({
  peer,
  signal
}: ProposerDependencies): Promise<readonly string[]> {
  return (await hookedOf(peer).get(id, { ...majorityOf(peer).read, signal })).value ?? []
}

/** Stores the names. It retries until that succeeds or the signal aborts, and never rejects. */
export async function publishHooked(
  dependencies: ProposerDependencies,
  names: readonly string[]
): Promise<void> {
  const { peer, environment, signal } = dependencies
  const sorted = names.toSorted()
  while (!signal.aborted)
    try {
      if ((await hookedNames(dependencies)).join('/') !== sorted.join('/'))
        await hookedOf(peer).update(id, () => sorted, { signal })
      return
    } catch {
      // An outage and a full server are reported elsewhere.
      await pause(environment, retryMs, signal)
    }
}

/**
 * Makes a server that has the model, but not the hooks, queue change events for the back ends that
 * have them. It follows the published names for as long as the peer runs.
 */
export function captureForBackEnds(
  peer: Peer,
  model: CheckedModel,
  counts: Counts | undefined
): void {
  // The hooked collections are `undefined` until the published names have been read. Meanwhile the
  // server queues events for all collections, since any of them may have a hook.
  const capture = new ChangeCapture(peer, model, undefined, counts)
  captureWrites(peer, capture)
  hookedOf(peer)
    .liveEntry(id)
    .subscribe(({ isKnown, value }) => {
      if (isKnown) capture.hooked = new Set(value)
    })
}
