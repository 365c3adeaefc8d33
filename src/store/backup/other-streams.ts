/**
 * Verifies the *streams* of the other servers, which are their logs in the continuous backup
 * (`README.md`). A restore merges all streams, so a server's backup is not "ok" while another
 * stream is broken.
 *
 * A stream has numbered *segments* of commits, and *snapshots* of all rows. A snapshot's rows are
 * cut into *blocks*. All of this is stored as *objects*, the files of a bucket, and one object can
 * hold several blocks. A stream is complete if it has its last snapshot, and all segments since.
 * `maintenance.ts` calls `damageIn` at each verification.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { names } from './format.ts'
import type { LeaseCandidate } from './lease.ts'
import { hasSegments, lastSegmentOf, type ListedStream } from './listing.ts'

/**
 * Returns true if the names of the stream's objects show no gap. Of the objects with the snapshot's
 * blocks, only the first is looked for, because only the stream's writer knows how many there are.
 * So a stream that lacks a later one still looks whole.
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
    // `head` is the header of the stream's last segment. Three kinds of stream are not reported:
    // - It is *retired*: another stream has all its data, so a restore of the latest state skips
    //   it.
    // - It has never had a snapshot (`hasBase`). A restore then leaves it out with a warning, and
    //   does not fail.
    // - This server is its `holder`. A server that starts from a restore takes over all streams. It
    //   writes one, and retires the others once it has sent a snapshot.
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
