/** How a replica takes the parts of a large record (`record-parts.ts`). */
import { mergeRecords, type Sibling, type StoredRecord } from './record.ts'
import { isAtHand, isWhole, withValues } from './record-values.ts'

/**
 * Merges `record` into `copy`; `undefined` if the result has a sibling whose value neither holds.
 */
export function mergeHeld(copy: StoredRecord, record: StoredRecord): StoredRecord | undefined {
  const merged = mergeRecords(copy, record)
  if (merged === copy || isWhole(merged)) return merged
  const filled = withValues(merged, copy.siblings)
  const held = new Set(copy.siblings.filter(other => !isAtHand(other)).map(nameOf))
  return filled.siblings.every(other => isAtHand(other) || held.has(nameOf(other)))
    ? filled
    : undefined
}

function nameOf({ dot, request, value }: Sibling): string {
  return `${dot.actor}:${dot.counter}:${request}:${value?.length}`
}
