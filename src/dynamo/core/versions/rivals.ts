/**
 * Detects equivocation: values that have the same dot and differ. Only a lying member causes that.
 */
import { compareDots } from './dot.ts'
import { compareValues, type Sibling, type StoredRecord } from './record.ts'

/** The siblings of `a` and `b` that have the same dot and different values. */
export function rivalsOf(
  a: StoredRecord,
  b: StoredRecord
): readonly (readonly [Sibling, Sibling])[] {
  const rivals: [Sibling, Sibling][] = []
  for (let left = 0, right = 0; left < a.siblings.length && right < b.siblings.length;) {
    const mine = a.siblings[left] as Sibling
    const theirs = b.siblings[right] as Sibling
    const order = compareDots(mine.dot, theirs.dot)
    if (order === 0 && compareValues(mine, theirs) !== 0) rivals.push([mine, theirs])
    if (order <= 0) left += 1
    if (order >= 0) right += 1
  }
  return rivals
}
