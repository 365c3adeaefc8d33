/**
 * Values with rows of their own. A copy whose values are more than fit into one row keeps the large ones beside it: so a write to a key with many siblings writes
 * one value, not all, and a copy in memory has no more than their sizes ({@link StoredRecord}).
 *
 * Such a row is written with the copy that names it, never changed, and deleted with the first copy that does not. One that is gone or damaged counts as a
 * value that this peer has never heard of: it comes back from the other owners.
 */
import type { Dot } from '../../core/versions/dot.ts'
import { partBytesMaxDefault, valueReadsMax } from '../../core/limits.ts'
import { valueBytes, type Sibling, type StoredRecord, type WholeRecord } from '../../core/versions/record.ts'
import type { RecordPart } from '../../core/versions/record-parts.ts'
import { isAtHand, isWhole, sizeOnly, toldWhole, withoutEvent, withValues } from '../../core/versions/record-values.ts'
import type { BatchOperation, Effect, Then } from '../machine/effect.ts'
import type { Instant } from '../machine/instant.ts'
import { valueKey, type LocalRow } from '../machine/storage-layout.ts'
import type { RowChange, RowOperations } from './row-operation.ts'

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

/** Called once with the siblings and their values; `undefined` when one is not there any more, or could not be read: the copy may have changed. */
export type ValuesRead = (now: Instant, siblings: readonly Sibling<Uint8Array>[] | undefined, effects: Effect[]) => void

/** The same for a part of a record. */
export type PartRead = (now: Instant, record: StoredRecord | undefined, effects: Effect[]) => void

interface Reading {
  readonly key: Uint8Array
  readonly siblings: (Sibling | undefined)[]
  readonly done: ValuesRead
  open: number
}

export class ValueReader {
  /** Bytes of values in one part of a copy. */
  readonly partBytesMax: number
  readonly #replica: RowOperations
  readonly #waiting: Reading[] = []
  #readings = 0

  constructor(replica: RowOperations, partBytesMax: number = partBytesMaxDefault) {
    this.partBytesMax = partBytesMax
    this.#replica = replica
  }

  /** Reads the values of a copy's siblings that are not in memory. Callers ask for no more than a message takes. */
  read(now: Instant, key: Uint8Array, siblings: readonly Sibling[], done: ValuesRead, effects: Effect[]): void {
    if (siblings.every(isAtHand)) return done(now, siblings, effects)
    this.#waiting.push({ key, siblings: [...siblings], done, open: 0 })
    this.#pump(effects)
  }

  /** Reads a part of a copy as it is to be sent: with its values, or without. */
  readPart(now: Instant, key: Uint8Array, { record, hasValues }: RecordPart, done: PartRead, effects: Effect[]): void {
    if (!hasValues) return done(now, record, effects)
    const read: ValuesRead = (at, siblings, out) =>
      done(at, siblings === undefined ? undefined : { context: record.context, siblings }, out)
    this.read(now, key, record.siblings, read, effects)
  }

  #pump(effects: Effect[]): void {
    while (this.#readings < valueReadsMax) {
      const reading = this.#waiting.shift()
      if (reading === undefined) return
      this.#readings += 1
      for (const [index, sibling] of reading.siblings.entries()) {
        if (sibling === undefined || isAtHand(sibling)) continue
        reading.open += 1
        const done: Then<readonly (Uint8Array | undefined)[]> = (now, [value], out) => {
          if (value === undefined) loseValue(now, this.#replica, reading.key, sibling.dot, out)
          this.#took(now, reading, index, value, out)
        }
        const keys = [valueKey(reading.key, sibling.dot)]
        effects.push({ kind: 'read', keys, done, fail: (now, _failure, out) => this.#took(now, reading, index, undefined, out) })
      }
    }
  }

  #took(now: Instant, reading: Reading, index: number, value: Uint8Array | undefined, effects: Effect[]): void {
    const sibling = reading.siblings[index]
    reading.siblings[index] = value === undefined || sibling === undefined ? undefined : { ...sibling, value }
    reading.open -= 1
    if (reading.open > 0) return
    this.#readings -= 1
    const whole = reading.siblings.filter(found => found !== undefined).filter(isAtHand)
    reading.done(now, whole.length === reading.siblings.length ? whole : undefined, effects)
    this.#pump(effects)
  }
}

/** The row of a value is gone or damaged. A copy that names it forgets the event. */
export function loseValue(now: Instant, replica: RowOperations, key: Uint8Array, dot: Dot, effects: Effect[]): void {
  const apply = (_now: Instant, row: LocalRow | undefined): RowChange => {
    const isNamed = row?.record.siblings.some(sibling => nameOf(sibling.dot) === nameOf(dot) && !isAtHand(sibling)) === true
    if (row === undefined || !isNamed) return { row, operations: [{ type: 'delete', key: valueKey(key, dot) }], then: [] }
    const record = withoutEvent(row.record, dot)
    return { row: record.siblings.length === 0 ? undefined : { ...row, record }, operations: [], then: [] }
  }
  replica.change(now, key, { from: undefined, apply, fail: () => undefined }, effects)
}

function nameOf({ actor, counter }: Dot): string {
  return `${actor}:${counter}`
}
