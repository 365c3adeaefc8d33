/**
 * Finds *rivals*: two different values that carry the same *dot*, the version id that should name
 * exactly one write (`dot.ts`). Only a lying member causes that, by telling Ada "red" and Ben
 * "blue" under one dot. This is known as equivocation. So that the replicas still converge, every
 * peer keeps the rival that `compareValues` ranks higher.
 *
 * `dynamo/protocol/replica/equivocations.ts` reports rivals to the operator. `record-parts.ts`
 * looks for them so that a peer which has the lower rival is sent the higher one.
 */
import { compareDots } from './dot.ts'
import { compareValues, type Sibling, type StoredRecord } from './record.ts'

/**
 * Returns the pairs of a sibling of `a` and a sibling of `b` that have the same dot and different
 * values. Siblings are sorted by dot, so one pass over both lists finds them all.
 */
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
