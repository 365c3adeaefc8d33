/**
 * Records whose values are only partly in memory. A sibling is *at hand* if its value is in memory,
 * and otherwise has only the value's size. A record is *whole* if all its siblings are at hand.
 *
 * Large values have their own rows on disk and are sent a few at a time; merging and comparing need
 * only dots. So memory use and messages stay small, however large the siblings are.
 */
import { emptyContext, withDots } from './causal-context.ts'
import { compareDots, unknownDot, type Dot } from './dot.ts'
import {
  type Sibling,
  type StoredRecord,
  type ValueSize,
  type WholeRecord,
  isSameWrite
} from './record.ts'

/** True for a sibling whose value is in memory, and for a delete, which has no value to load. */
export function isAtHand(sibling: Sibling): sibling is Sibling<Uint8Array> {
  return sibling.value === undefined || sibling.value instanceof Uint8Array
}

/** True when all values are in memory. */
export function isWhole(record: StoredRecord): record is WholeRecord {
  return record.siblings.every(isAtHand)
}

/**
 * A page of siblings: those from the dot `from` on, as long as their values have at most `bytesMax`
 * together. The first of them is included whatever its size.
 */
export function siblingsFrom(
  record: StoredRecord,
  from: Dot | undefined,
  bytesMax: number
): readonly Sibling[] {
  const { siblings } = record
  if (from === undefined && siblings.length < 2) return siblings
  const start =
    from === undefined ? 0 : siblings.findIndex(({ dot }) => compareDots(dot, from) >= 0)
  if (start < 0) return []
  let bytes = 0
  const end = siblings.findIndex(({ value }, index) => {
    if (index < start) return false
    bytes += value?.length ?? 0
    return index > start && bytes > bytesMax
  })
  return siblings.slice(start, end < 0 ? siblings.length : end)
}

/**
 * Fills in the values of `record` from `siblings`. Other missing values stay as sizes. Returns the
 * same record if nothing was added.
 */
export function withValues(record: StoredRecord, siblings: readonly Sibling[]): StoredRecord {
  if (isWhole(record)) return record
  // Both lists are sorted by dot, so `index` moves through `siblings` only once.
  let index = 0
  let isChanged = false
  const filled = record.siblings.map(sibling => {
    while (
      index < siblings.length &&
      compareDots((siblings[index] as Sibling).dot, sibling.dot) < 0
    )
      index += 1
    const other = siblings[index]
    if (isAtHand(sibling) || other === undefined) return sibling
    if (!isAtHand(other) || !isSameWrite(other, sibling)) return sibling
    isChanged = true
    // Only the value is taken. The other sibling may come from a change feed, which leaves out the
    // list of superseded writes.
    return { ...sibling, value: other.value }
  })
  return isChanged ? { context: record.context, siblings: filled } : record
}

/**
 * Builds a record of these siblings, which must be sorted by dot. Its context covers only their own
 * dots and the writes that they list as superseded. So merging it does not drop a concurrent
 * sibling that was left out.
 */
export function siblingsAlone<Value extends ValueSize>(
  siblings: readonly Sibling<Value>[]
): StoredRecord<Value> {
  const seen = siblings.flatMap(({ dot, superseded }) => [
    dot,
    ...superseded.map(write => write.dot)
  ])
  // A superseded write that is known only by its request id has a placeholder dot. That dot is no
  // real event, and would stay in an owner's context for good.
  const events = seen.filter(({ actor }) => actor !== unknownDot.actor)
  return { context: withDots(emptyContext, events), siblings }
}

/**
 * Returns a whole record, by leaving out the siblings whose values are not in memory. Its context
 * then covers only what remains (`siblingsAlone`).
 */
export function toldWhole(record: StoredRecord): WholeRecord {
  return isWhole(record) ? record : siblingsAlone(record.siblings.filter(isAtHand))
}
