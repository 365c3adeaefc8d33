/**
 * Stores the *tallies* of long lists, which are their hashes and item counts (`list-tally.ts`). A
 * restarted peer can then serve a change feed without scanning the whole list first.
 *
 * They are stored as a *trailer*: they follow their partition's Merkle hash, in the same row
 * (`partition/partition-sums.ts`). The first write to a partition overwrites that row with a dirty
 * mark, in the same batch, which erases the trailer. Older releases, which know no trailers, do
 * that too. The repair of a damaged storage may lose records without such a write, so it clears the
 * flag `isComplete`, without which all these rows are ignored. So a tally that is read from the
 * disk is never stale.
 */
import { keyBytesMax, scanPageRows } from '../../core/limits.ts'
import { trailerOfRow, type StoredHashes } from '../partition/partition-sums.ts'
import { bytes, codecOf, list, needed, part, rowCodec, uint } from '../wire/fields.ts'
import { hashModulus } from './list-sums.ts'
import type { Totals } from './list-tally.ts'
import type { RowCodec } from './log-rows.ts'

export interface SavedTally extends Totals {
  readonly prefix: Uint8Array
  /**
   * How many rows the list's change log may gain until it is truncated. Without this number, the
   * first change after a start would read the whole log.
   */
  readonly room: number
}

/**
 * The tally of a list with fewer items than this is not saved, because one page of a scan computes
 * it again.
 */
export const savedItemsMin: number = scanPageRows
/** Bounds the size of a partition's hash row. The longest lists of the partition are saved. */
const savedListsMax = 64

const tallyCodec = codecOf('the tally of a list', {
  prefix: needed(bytes(1, keyBytesMax)),
  sum: uint(2, hashModulus - 1),
  check: uint(3, hashModulus - 1),
  items: uint(4),
  itemsWithValue: uint(5),
  room: uint(6)
})
export const trailerCodec: RowCodec<{ readonly tallies: readonly SavedTally[] }> = rowCodec(
  'the tallies of a partition',
  {
    tallies: list(part(1, 'Tally', tallyCodec), savedListsMax)
  }
)

export function encodeTallies(tallies: readonly SavedTally[]): Uint8Array {
  const longestFirst = tallies.toSorted((one, other) => other.items - one.items)
  return trailerCodec.encode({ tallies: longestFirst.slice(0, savedListsMax) })
}

/**
 * Returns the saved tallies. A trailer that cannot be decoded gives none, so its lists are scanned.
 */
export function savedTalliesIn({
  isComplete,
  rows
}: Omit<StoredHashes, 'damaged'>): readonly SavedTally[] {
  if (!isComplete) return []
  return rows.flatMap(({ value }) => trailerCodec.decode(trailerOfRow(value))?.tallies ?? [])
}
