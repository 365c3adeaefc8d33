/**
 * A copy that is too large for one row stores its large values in separate rows. So a write to a
 * key with many siblings writes only one value, and the cached copy holds only their sizes
 * ({@link StoredRecord}).
 *
 * A value row is written with the first copy that names it, never changed, and deleted with the
 * first copy that does not. If it is missing or damaged, the copy forgets that write and gets it
 * back from the other owners.
 */
import type { Dot } from '../../core/versions/dot.ts'
import { valueReadsMax } from '../../core/limits.ts'
import {
  valueBytes,
  type Sibling,
  type StoredRecord,
  type WholeRecord
} from '../../core/versions/record.ts'
import { isAtHand, isWhole, toldWhole, withValues } from '../../core/versions/record-values.ts'
import { sizeOnly, withoutEvent } from '../../core/versions/record-excerpts.ts'
import type { BatchOperation } from '../machine/effect.ts'
import { Machine } from '../machine/io.ts'
import { valueKey, type LocalRow } from '../machine/storage-layout.ts'
import { all, Semaphore, spawn, type Task } from '../machine/task.ts'
import type { RowChange } from './row-operation.ts'

/** A value below this fraction of the row limit always stays in the row. */
const valuesOfRow = 1024

/** Splits `after` into the row to store and the changes of its value rows. */
export function withValueRows(
  key: Uint8Array,
  before: LocalRow | undefined,
  after: LocalRow | undefined,
  bytesMax: number
): { readonly row: LocalRow | undefined; readonly operations: readonly BatchOperation[] } {
  const isSmall =
    after === undefined || (valueBytes(after.record) <= bytesMax && isWhole(after.record))
  if (isSmall && (before === undefined || isWhole(before.record)))
    return { row: after, operations: [] }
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
  const named = new Set(
    siblings.flatMap(sibling => (isAtHand(sibling) ? [] : [nameOf(sibling.dot)]))
  )
  for (const sibling of before?.record.siblings ?? [])
    if (!isAtHand(sibling) && !named.has(nameOf(sibling.dot)))
      operations.push({ type: 'delete', key: valueKey(key, sibling.dot) })
  return {
    row:
      after === undefined
        ? undefined
        : { ...after, record: { context: after.record.context, siblings } },
    operations
  }
}

export class ValueReader extends Machine<{
  readonly replica: {
    update(key: Uint8Array, apply: (row: LocalRow | undefined) => RowChange): Task<boolean>
  }
  copyLost(key: Uint8Array): void
}> {
  readonly #reads = new Semaphore(valueReadsMax);

  /**
   * Loads values, which must fit into a message. `undefined` when one is gone or unreadable: the
   * copy may have changed.
   */
  *read(key: Uint8Array, siblings: readonly Sibling[]): Task<readonly Sibling[] | undefined> {
    if (siblings.every(isAtHand)) return siblings
    const found = yield* this.#reads.run(all(siblings, sibling => this.#withValue(key, sibling)))
    return found.every(isAtHand) ? found : undefined
  }

  /** The row of a value is gone or damaged. A copy that names it forgets that write. */
  lose({ key, dot }: { readonly key: Uint8Array; readonly dot: Dot }): Task<boolean> {
    return this.parts.replica.update(key, row => {
      const isNamed =
        row?.record.siblings.some(
          sibling => nameOf(sibling.dot) === nameOf(dot) && !isAtHand(sibling)
        ) === true
      if (row === undefined || !isNamed)
        return { row, operations: [{ type: 'delete', key: valueKey(key, dot) }] }
      this.parts.copyLost(key)
      const record = withoutEvent(row.record, dot)
      return { row: record.siblings.length === 0 ? undefined : { ...row, record } }
    })
  }

  *#withValue(key: Uint8Array, sibling: Sibling): Task<Sibling> {
    const found = isAtHand(sibling) ? undefined : yield* this.io.read([valueKey(key, sibling.dot)])
    if (found !== undefined && found[0] === undefined) spawn(this.lose({ key, dot: sibling.dot }))
    // The size differs if another value of the same dot has won meanwhile.
    return found?.[0]?.length === sibling.value?.length
      ? { ...sibling, value: found?.[0] }
      : sibling
  }
}

function nameOf({ actor, counter }: Dot): string {
  return `${actor}:${counter}`
}

/** Keys of a copy's value rows, in order. For code that reads the storage directly. */
export function valueRowsOf(key: Uint8Array, record: StoredRecord): readonly Uint8Array[] {
  return record.siblings.flatMap(sibling => (isAtHand(sibling) ? [] : [valueKey(key, sibling.dot)]))
}

/**
 * Fills in the values that were read from {@link valueRowsOf}. A write whose value is missing is
 * left out.
 */
export function withStoredValues(
  record: StoredRecord,
  values: readonly (Uint8Array | undefined)[]
): WholeRecord {
  const elsewhere = record.siblings.filter(sibling => !isAtHand(sibling))
  const found = elsewhere.flatMap((sibling, index) => {
    const value = values[index]
    return value === undefined ? [] : [{ ...sibling, value }]
  })
  return toldWhole(withValues(record, found))
}
