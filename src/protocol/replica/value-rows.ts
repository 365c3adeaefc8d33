/**
 * Values with rows of their own. A copy whose values are more than fit into one row keeps the large ones beside it: so a write to a key with many siblings writes
 * one value, not all, and a copy in memory has no more than their sizes ({@link StoredRecord}).
 *
 * Such a row is written with the copy that names it, never changed, and deleted with the first copy that does not. One that is gone or damaged counts as a
 * value that this peer has never heard of: it comes back from the other owners.
 */
import type { Dot } from '../../core/versions/dot.ts'
import { valueReadsMax } from '../../core/limits.ts'
import { valueBytes, type Sibling, type StoredRecord, type WholeRecord } from '../../core/versions/record.ts'
import { isAtHand, isWhole, sizeOnly, toldWhole, withoutEvent, withValues } from '../../core/versions/record-values.ts'
import type { BatchOperation } from '../machine/effect.ts'
import { Machine } from '../machine/io.ts'
import { valueKey, type LocalRow } from '../machine/storage-layout.ts'
import { all, Semaphore, spawn, type Task } from '../machine/task.ts'
import type { RowChange } from './row-operation.ts'

/** Values that are smaller than this share of what a row takes stay in it, however many there are. */
const valuesOfRow = 1024

/** A copy as it is stored: the row that takes the place of `before`, and what changes beside it. */
export function withValueRows(
  key: Uint8Array,
  before: LocalRow | undefined,
  after: LocalRow | undefined,
  bytesMax: number
): { readonly row: LocalRow | undefined; readonly operations: readonly BatchOperation[] } {
  const isSmall = after === undefined || (valueBytes(after.record) <= bytesMax && isWhole(after.record))
  if (isSmall && (before === undefined || isWhole(before.record))) return { row: after, operations: [] }
  const operations: BatchOperation[] = []
  let bytes = 0
  const siblings = (after?.record.siblings ?? []).map(sibling => {
    const { dot, value } = sibling
    if (!(value instanceof Uint8Array) || value.length < bytesMax / valuesOfRow) return sibling
    bytes += value.length
    if (bytes <= bytesMax) return sibling
    operations.push({ type: 'put', key: valueKey(key, dot), value })
    return sizeOnly(sibling)
  })
  const named = new Set(siblings.flatMap(sibling => (isAtHand(sibling) ? [] : [nameOf(sibling.dot)])))
  for (const sibling of before?.record.siblings ?? [])
    if (!isAtHand(sibling) && !named.has(nameOf(sibling.dot))) operations.push({ type: 'delete', key: valueKey(key, sibling.dot) })
  return { row: after === undefined ? undefined : { ...after, record: { context: after.record.context, siblings } }, operations }
}

/** Storage keys of the values of a copy that have rows of their own, in order. For who looks at the storage from outside. */
export function valueRowsOf(key: Uint8Array, record: StoredRecord): readonly Uint8Array[] {
  return record.siblings.flatMap(sibling => (isAtHand(sibling) ? [] : [valueKey(key, sibling.dot)]))
}

/** The copy with what was found at {@link valueRowsOf}. A value that was not there counts as never heard of. */
export function withStoredValues(record: StoredRecord, values: readonly (Uint8Array | undefined)[]): WholeRecord {
  const elsewhere = record.siblings.filter(sibling => !isAtHand(sibling))
  const found = elsewhere.flatMap((sibling, index) => {
    const value = values[index]
    return value === undefined ? [] : [{ ...sibling, value }]
  })
  return toldWhole(withValues(record, found))
}

export class ValueReader extends Machine<{
  readonly replica: { update(key: Uint8Array, apply: (row: LocalRow | undefined) => RowChange): Task<boolean> }
}> {
  readonly #reads = new Semaphore(valueReadsMax);

  /** The siblings with their values, which must fit into a message. `undefined` when one is gone or unreadable: the copy may have changed. */
  *read(key: Uint8Array, siblings: readonly Sibling[]): Task<readonly Sibling[] | undefined> {
    if (siblings.every(isAtHand)) return siblings
    const found = yield* this.#reads.run(all(siblings, sibling => this.#withValue(key, sibling)))
    return found.every(isAtHand) ? found : undefined
  }

  /** The row of a value is gone or damaged. A copy that names it forgets that write. */
  lose({ key, dot }: { readonly key: Uint8Array; readonly dot: Dot }): Task<boolean> {
    return this.parts.replica.update(key, row => {
      const isNamed = row?.record.siblings.some(sibling => nameOf(sibling.dot) === nameOf(dot) && !isAtHand(sibling)) === true
      if (row === undefined || !isNamed) return { row, operations: [{ type: 'delete', key: valueKey(key, dot) }] }
      const record = withoutEvent(row.record, dot)
      return { row: record.siblings.length === 0 ? undefined : { ...row, record } }
    })
  }

  *#withValue(key: Uint8Array, sibling: Sibling): Task<Sibling> {
    const found = isAtHand(sibling) ? undefined : yield* this.io.read([valueKey(key, sibling.dot)])
    if (found !== undefined && found[0] === undefined) spawn(this.lose({ key, dot: sibling.dot }))
    return { ...sibling, value: found?.[0] ?? sibling.value }
  }
}

function nameOf({ actor, counter }: Dot): string {
  return `${actor}:${counter}`
}
