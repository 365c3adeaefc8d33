/**
 * Splits a record that is too large for one message into parts, for hinted handoff, read repair and
 * exports. A record is large when its key has many or large concurrent values (*siblings*).
 *
 * The first parts each carry some of the siblings. Each is a valid record ({@link siblingsAlone})
 * that adds its siblings when it is merged, so parts may be reordered, lost or duplicated. The last
 * part is the whole record without its values. Its causal context tells the receiver which of its
 * own siblings were overwritten.
 *
 * Say that Ada sends Ben three parts, and the second is lost. If Ben merged the last, he could drop
 * an old value whose successor was in the lost part. So a replica accepts the last part only if it
 * has the values of all siblings that would remain after the merge ({@link mergeHeld}). Thus
 * nothing has to be reassembled, and the size of a message does not limit the size of a record.
 */
import { covers } from './causal-context.ts'
import { mergeRecords, type Sibling, type StoredRecord, compareValues } from './record.ts'
import { rivalsOf } from './rivals.ts'
import { siblingsAlone } from './record-values.ts'
import { sizesOnly } from './record-excerpts.ts'

/**
 * Upper bound on the encoded size of a sibling without its value. A sibling also lists the writes
 * that it has superseded, and the same size is counted for each of those.
 */
const siblingBytes = 64

export interface RecordPart {
  readonly record: StoredRecord
  /** False for a part that is sent without values, even if they are in memory. */
  readonly hasValues: boolean
}

/**
 * Returns the parts to send to a peer whose own record is `known`. That is none if the peer lacks
 * nothing, the whole record if it fits in `bytesMax`, and otherwise parts of about `bytesMax` each.
 *
 * One call returns about `allBytesMax` of values at most, but at least one part. If that leaves
 * values out, it also leaves out the last part, the record without values, which the peer could not
 * accept yet.
 */
export function missingParts(
  record: StoredRecord,
  known: StoredRecord,
  bytesMax: number,
  allBytesMax: number = bytesMax
): readonly RecordPart[] {
  if (mergeRecords(known, record) === known) return []
  if (sizeOf(record.siblings) <= bytesMax) return [{ record, hasValues: true }]
  // A dot should name one value, but a faulty peer can give two values the same dot. All replicas
  // then keep the value that `compareValues` ranks higher. If that is the value here, it must be
  // sent, although the peer's context covers its dot already.
  const winners = new Set(
    rivalsOf(record, known).flatMap(([mine, theirs]) =>
      compareValues(mine, theirs) > 0 ? [mine.dot] : []
    )
  )
  const missing = record.siblings.filter(
    ({ dot }) => !covers(known.context, dot) || winners.has(dot)
  )
  const parts: RecordPart[] = []
  let allBytes = 0
  for (const siblings of groupsOf(missing, bytesMax)) {
    allBytes += sizeOf(siblings)
    if (parts.length > 0 && allBytes > allBytesMax) return parts
    parts.push({ record: siblingsAlone(siblings), hasValues: true })
  }
  return [...parts, { record: sizesOnly(record), hasValues: false }]
}

/**
 * Divides siblings, in order, into groups of up to `bytesMax`. A larger one is a group by itself.
 */
function groupsOf(siblings: readonly Sibling[], bytesMax: number): readonly (readonly Sibling[])[] {
  const groups: Sibling[][] = []
  let bytes = 0
  for (const next of siblings) {
    bytes += sizeOf([next])
    const group = groups.at(-1)
    if (group !== undefined && bytes <= bytesMax) group.push(next)
    else {
      groups.push([next])
      bytes = sizeOf([next])
    }
  }
  return groups
}

/** Upper bound on the encoded size of siblings. */
function sizeOf(siblings: readonly Sibling[]): number {
  return siblings.reduce(
    (bytes, { value, superseded }) =>
      bytes + siblingBytes * (1 + superseded.length) + (value?.length ?? 0),
    0
  )
}
