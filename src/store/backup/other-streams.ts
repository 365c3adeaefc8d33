/** A restore merges all streams, so a server's backup is not "ok" while another stream is broken. */
import { StoreError } from '../../dynamo/core/errors.ts'
import { names } from './format.ts'
import type { Claimant } from './holding.ts'
import { hasPieces, lastPieceOf, type Listed } from './listing.ts'

/** As far as names can tell. Only its writer knows how many objects the blocks of a base have filled. */
function looksWhole(stream: Listed): boolean {
  const base = stream.bases.at(-1)
  if (base === undefined) return false
  const blocks = stream.blocks.filter(({ from }) => from === base.from)
  return (
    blocks.some(({ name }) => name === names.blocks(stream.id, base.from, 0)) &&
    [base, ...blocks].every(({ isUnreadable }) => isUnreadable !== true) &&
    hasPieces(stream, { first: base.from + 1, last: lastPieceOf(stream) })
  )
}

/** What would stop a restore of these streams, which this server does not write. */
export async function damageIn(
  { sealed, self }: Claimant,
  others: readonly Listed[]
): Promise<StoreError | undefined> {
  for (const listed of others.filter(stream => !looksWhole(stream))) {
    const head = await sealed.lastHead(listed)
    // A stream that this server has taken over is about to be retired.
    if (head?.mark === 'retired' || head?.hasBase === false || head?.holder === self.holder)
      continue
    // A listing can miss the pieces that are merged while it runs.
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
