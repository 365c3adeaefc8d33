/**
 * A replica's operations on *partial* records. A record holds the concurrent values of a key, its
 * *siblings*. In a partial record some siblings have only the size of their value, because the
 * value is in a storage row of its own, or is still at another peer.
 *
 * A replica uses `mergeHeld` for a record that it receives, which may be one part of a large one
 * (`record-parts.ts`). It uses `excerpt` to answer a read, and `withoutEvent` when a stored value
 * turns out to be damaged.
 */
import { mergeRecords, type Sibling, type StoredRecord, valueBytes } from './record.ts'
import { isAtHand, isWhole, withValues, siblingsAlone, siblingsFrom } from './record-values.ts'
import { compareDots, type Dot } from './dot.ts'
import { sizesOnly } from './record-excerpts.ts'

/**
 * Merges the received `record` into the replica's `copy`. Returns `undefined` if the result has a
 * sibling whose value was neither received nor is stored here.
 *
 * Say that Ben holds "old", and Ada sends a record in which a large "new" has overwritten it, but
 * with only the size of "new". If Ben merged that, he would have dropped "old" and could serve
 * neither value. So he must get the value first.
 */
export function mergeHeld(copy: StoredRecord, record: StoredRecord): StoredRecord | undefined {
  const merged = mergeRecords(copy, record)
  if (merged === copy || isWhole(merged)) return merged
  const filled = withValues(merged, copy.siblings)
  const storedApart = new Set(copy.siblings.filter(sibling => !isAtHand(sibling)).map(siblingKey))
  return filled.siblings.every(sibling => isAtHand(sibling) || storedApart.has(siblingKey(sibling)))
    ? filled
    : undefined
}

function siblingKey({ dot, request, value }: Sibling): string {
  return `${dot.actor}:${dot.counter}:${request}:${value?.length}`
}

/**
 * Returns `record` whole if its values have at most `bytesMax` together. Otherwise the result has
 * the values of one page of siblings, and only the sizes of the others. The page begins at the dot
 * `from`, and has as many values as fit into `bytesMax`, but at least one ({@link siblingsFrom}).
 */
export function excerpt(
  record: StoredRecord,
  from: Dot | undefined,
  bytesMax: number
): StoredRecord {
  return valueBytes(record) <= bytesMax
    ? record
    : withValues(sizesOnly(record), siblingsFrom(record, from, bytesMax))
}

/**
 * Removes the sibling with the dot `lost` from `record`, for a replica that has lost that sibling's
 * value. The causal context shrinks to what the other siblings account for. If it still covered the
 * lost write, or the values that this write had overwritten, the replica would drop them as
 * obsolete when another owner sends them again.
 */
export function withoutEvent(record: StoredRecord, lost: Dot): StoredRecord {
  return siblingsAlone(record.siblings.filter(({ dot }) => compareDots(dot, lost) !== 0))
}
