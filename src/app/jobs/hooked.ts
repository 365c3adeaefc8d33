/**
 * Which collections have a hook. A server of `dynamesh start --model` must note their changes, and
 * the model does not tell. So the back end that has started last leaves their names in the cluster.
 */
import { reservedKeys } from '../keys/reserved-keys.ts'
import type { Peer } from '../../store/api/peer.ts'
import { json } from '../../store/peer/collections/json-codec.ts'
import { pause } from '../../store/support/pause.ts'
import { noteWrites } from '../runtime/write-check.ts'
import { trackAuthors } from '../../store/extension/write-author.ts'
import { majorityOf, type ProposerParts } from '../agree/paxos.ts'
import type { CheckedModel } from '../model/checked-model.ts'
import type { Counts } from '../quota/counts.ts'
import { ChangeNoter } from './noter.ts'

const id = 'collections'
const againMs = 2000

const hookedOf = (peer: Peer) =>
  peer.collection(reservedKeys.hookedCollections, {
    codec: json<readonly string[]>(),
    merge: all => [...new Set(all.flat())].sort()
  })

export async function hookedNames({ peer, signal }: ProposerParts): Promise<readonly string[]> {
  return (await hookedOf(peer).get(id, { ...majorityOf(peer).read, signal })).value ?? []
}

/** Tries until it is stored or the signal aborts, and never rejects. */
export async function publishHooked(parts: ProposerParts, names: readonly string[]): Promise<void> {
  const { peer, surroundings, signal } = parts
  const sorted = names.toSorted()
  while (!signal.aborted)
    try {
      if ((await hookedNames(parts)).join('/') !== sorted.join('/'))
        await hookedOf(peer).update(id, () => sorted, { signal })
      return
    } catch {
      // An outage and a full server are reported elsewhere.
      await pause(surroundings, againMs, signal)
    }
}

/** For a server that has the model, and not the hooks. It lasts as long as the peer. */
export function noteForBackEnds(peer: Peer, model: CheckedModel, counts: Counts | undefined): void {
  const noter = new ChangeNoter(peer, model, undefined, counts)
  noteWrites(peer, noter)
  trackAuthors()
  hookedOf(peer)
    .liveEntry(id)
    .subscribe(({ isKnown, value }) => {
      if (isKnown) noter.hooked = new Set(value)
    })
}
