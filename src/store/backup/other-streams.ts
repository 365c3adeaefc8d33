/**
 * Verifies the *streams* of the other servers, which are their logs in the continuous backup
 * (`README.md`). A restore merges all streams, so a server's backup is not "ok" while another
 * stream is broken.
 *
 * A stream has numbered *segments* of commits, and *snapshots*, whose rows lie in *blocks*. It is
 * complete if it has its last snapshot, and all segments since. `maintenance.ts` calls `damageIn`
 * at each verification. The header of a stream's last segment says who writes it (`holder`), and
 * whether it has ever had a snapshot (`hasBase`).
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { names } from './format.ts'
import type { LeaseCandidate } from './lease.ts'
import { hasSegments, lastSegmentOf, type ListedStream } from './listing.ts'

/**
 * Returns true if the objects' names show no gap. The stream may still lack the last objects of a
 * snapshot's blocks, because only its writer knows how many objects those blocks have filled.
 */
function looksWhole(stream: ListedStream): boolean {
  const snapshot = stream.snapshots.at(-1)
  if (snapshot === undefined) return false
  const blocks = stream.blocks.filter(({ from }) => from === snapshot.from)
  return (
    blocks.some(({ name }) => name === names.blocks(stream.id, snapshot.from, 0)) &&
    [snapshot, ...blocks].every(({ isUnreadable }) => isUnreadable !== true) &&
    hasSegments(stream, { first: snapshot.from + 1, last: lastSegmentOf(stream) })
  )
}

/** What would stop a restore of these streams, which this server does not write. */
export async function damageIn(
  { sealed, self }: LeaseCandidate,
  others: readonly ListedStream[]
): Promise<StoreError | undefined> {
  for (const listed of others.filter(stream => !looksWhole(stream))) {
    const head = await sealed.lastHead(listed)
    // Three kinds of stream are not reported: a *retired* one, which no restore of the present
    // needs, one that has never had a snapshot, and one that this server has taken over, and is
    // about to retire.
    if (head?.mark === 'retired' || head?.hasBase === false || head?.holder === self.holder)
      continue
    // The stream's writer merges small objects into larger ones. A listing that runs meanwhile can
    // miss both forms, so the bucket is listed once more before damage is reported.
    const again = (await sealed.streams()).find(({ id }) => id === listed.id)
    if (again !== undefined && !looksWhole(again))
      return new StoreError(
        'ERR_BACKUP_CORRUPT',
        `Objects have gone from ${sealed.bucket.location}/${names.streams}${listed.id}. If its server ` +
          'runs, it sends them again. If it is gone for good, move that folder out of the backup, and keep it.'
      )
  }
  return undefined
}
