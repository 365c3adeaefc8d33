/**
 * Turns the changed record of a key into storage writes, for `replica.ts`. A small record is stored
 * as one row. In a large one, some of the concurrent values (*siblings*) move to rows of their own,
 * called *value rows*, and the record keeps only their sizes. `value-rows.ts` explains the layout,
 * and `value-reader.ts` loads such values again.
 */
import { formatDot } from '../../core/versions/dot.ts'
import { valueBytes } from '../../core/versions/record.ts'
import { isAtHand, isWhole } from '../../core/versions/record-values.ts'
import { sizeOnly } from '../../core/versions/record-excerpts.ts'
import type { BatchOperation } from '../machine/effect.ts'
import { valueKey, type LocalRow } from '../machine/storage-layout.ts'
import { recordBytesGuess, writeRecord } from '../../core/versions/record-writing.ts'
import { borrowWriter, finishBorrowed } from '../../core/bytes/scratch.ts'

/**
 * A value of less than `bytesMax / inlineDivisor` bytes counts as tiny. It always stays in the
 * record's row, and does not count towards `bytesMax`.
 */
const inlineDivisor = 1024

/**
 * Returns the row to store for a key that changes from `before` to `after`, and the writes and
 * deletes of value rows that belong in the same batch. Values stay in the row until they add up to
 * `bytesMax`, and further ones get value rows, unless they are tiny. A value row that `before`
 * refers to, and the new row does not, is deleted.
 */
export function withValueRows(
  key: Uint8Array,
  before: LocalRow | undefined,
  after: LocalRow | undefined,
  bytesMax: number
): { readonly row: LocalRow | undefined; readonly operations: readonly BatchOperation[] } {
  // A sibling is *at hand* if the record has its value, and not just its size. A record is *whole*
  // if all its siblings are at hand, so it refers to no value row. The common case is a small
  // record that is whole before and after, which needs no further writes.
  const isSmall =
    after === undefined || (valueBytes(after.record) <= bytesMax && isWhole(after.record))
  if (isSmall && (before === undefined || isWhole(before.record)))
    return { row: after, operations: [] }
  const operations: BatchOperation[] = []
  let bytes = 0
  const siblings = (after?.record.siblings ?? []).map(sibling => {
    const { dot, value } = sibling
    if (!(value instanceof Uint8Array) || value.length < bytesMax / inlineDivisor) return sibling
    bytes += value.length
    if (bytes <= bytesMax) return sibling
    operations.push({ type: 'put', key: valueKey(key, dot), value })
    return sizeOnly(sibling)
  })
  const keptValueRows = new Set(
    siblings.flatMap(sibling => (isAtHand(sibling) ? [] : [formatDot(sibling.dot)]))
  )
  for (const sibling of before?.record.siblings ?? [])
    if (!isAtHand(sibling) && !keptValueRows.has(formatDot(sibling.dot)))
      operations.push({ type: 'delete', key: valueKey(key, sibling.dot) })
  return {
    row:
      after === undefined
        ? undefined
        : { ...after, record: { context: after.record.context, siblings } },
    operations
  }
}

export function encodeRow(row: LocalRow): Uint8Array {
  const out = borrowWriter()
  out.uint(1, row.epoch)
  out.uint(2, row.minted)
  const start = out.begin(3, recordBytesGuess(row.record))
  writeRecord(out, row.record)
  out.end(start)
  return finishBorrowed(out)
}
