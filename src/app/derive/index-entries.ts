/**
 * The stored form of a materialized view's reverse index (`reverse-index.ts`).
 *
 * A view turns each input entry into *rows*, which are entries of its output collection, `into`.
 * Say that a task is assigned to Ada and Ben. The view writes one row into Ada's scope of `into`,
 * and one into Ben's, both under the same id. The *index entry* with that id names these two
 * scopes, so that the view can find the rows again.
 *
 * The name of a user's scope identifies her. So this file also takes her scope out of the index
 * when her account is erased.
 */
import type { CodecCollection } from '../../store/api/collections.ts'
import type { Peer } from '../../store/api/peer.ts'
import { json } from '../../store/peer/collections/json-codec.ts'
import { forEachConcurrently } from '../../store/support/semaphore.ts'
import { majorityOf } from '../agree/paxos.ts'
import { reservedKeys } from '../keys/reserved-keys.ts'
import { hashOf, userGroup } from '../model/ids.ts'
import { hasCode } from './lifetime.ts'

const page = { limit: 1000, bytesMax: 1024 * 1024 }
const entriesAtOnce = 32

export const indexEntriesOf = (peer: Peer, into: string): CodecCollection<readonly string[]> =>
  peer
    .collection(`${reservedKeys.derived}index`, {
      codec: json<readonly string[]>(),
      merge: all => [...new Set(all.flat())].sort()
    })
    .in(hashOf(into))

/**
 * Removes a user from the index. Call this when the user's rows in the private collection `into`
 * are deleted. A running view would update its index by itself. But if the app has removed this
 * view from its option `derived`, none runs, and the index would go on naming the user.
 */
export async function eraseFromIndex(
  { peer, signal }: { readonly peer: Peer; readonly signal: AbortSignal },
  into: string,
  user: string
): Promise<void> {
  const index = indexEntriesOf(peer, into)
  const scope = userGroup(user)
  const read = { ...majorityOf(peer).read, signal }
  const write = { w: majorityOf(peer).write.w, signal }

  /**
   * Takes the user's scope out of one index entry, unless a running view has meanwhile written a
   * new row with this id into her scope.
   *
   * The view may also write such a row, and add her scope to the index entry, just after the check
   * for the row. That is why the index entry is read first. The context of that read does not cover
   * the view's addition, so the two writes are concurrent, and their merge keeps her scope.
   */
  async function removeFrom(id: string): Promise<void> {
    const { value = [], context } = await index.get(id, read)
    if ((await peer.get([`${into}:${scope}`, id], read)).values.length > 0) return
    const others = value.filter(each => each !== scope)
    if (others.length === 0) await index.delete(id, context, write)
    // A server whose disk is full takes only deletes, and may refuse this put. The erasure must
    // finish all the same. Each erasure is repeated an hour later, which tries this put again.
    else await index.put(id, context, others, write).catch(ignoring(/^ERR_QUOTA/))
  }

  let from: Uint8Array | undefined
  do {
    // A back end whose ticket covers only the app's lists keeps no index.
    const found = await index.entries({ ...read, ...page, from }).catch(ignoring(/^ERR_FORBIDDEN/))
    const ids = found?.entries.filter(({ value }) => value.includes(scope)).map(({ id }) => id)
    await forEachConcurrently(ids ?? [], entriesAtOnce, removeFrom)
    from = found?.next
  } while (from !== undefined)
}

function ignoring(codes: RegExp): (error: unknown) => undefined {
  return error => {
    if (!hasCode(error, codes)) throw error
  }
}
