/** Visits the items of a list for an erasure, which must miss none, and so reads from a majority. */
import type { KeyPart } from '../../store/api/keys.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { RangeEntry, RangeResult } from '../../store/api/requests.ts'
import { forEachConcurrently, requestsAtOnce } from '../../store/support/semaphore.ts'
import { majorityOf } from '../agree/paxos.ts'

export async function forEachIn(
  peer: Peer,
  list: KeyPart,
  bounds: { readonly from?: string; readonly to?: string },
  visit: (entry: RangeEntry) => Promise<unknown>
): Promise<void> {
  let from: KeyPart | undefined = bounds.from
  do {
    const page: RangeResult = await peer.range(list, { ...majorityOf(peer).read, ...bounds, from })
    await forEachConcurrently(
      page.entries,
      requestsAtOnce,
      async each => void (await visit(each)),
      'continue'
    )
    from = page.next
  } while (from !== undefined)
}
