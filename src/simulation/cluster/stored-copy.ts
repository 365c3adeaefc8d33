/** Reads the copy of a key from a simulated disk, for the checks. */
import type { WholeRecord } from '../../dynamo/core/versions/record.ts'
import { valueRowsOf, withStoredValues } from '../../dynamo/protocol/replica/value-rows.ts'
import { decodeRow, rowKey, type LocalRow } from '../../dynamo/protocol/machine/storage-layout.ts'
import type { SimulatedStorage } from './simulated-storage.ts'

const rows = new WeakMap<Uint8Array, LocalRow>()

/**
 * Decodes a replica row of a simulated disk. All checks look at the same rows, so the result is
 * cached.
 */
export function storedRow(value: Uint8Array): LocalRow {
  const row = rows.get(value) ?? decodeRow(value)
  rows.set(value, row)
  return row
}

/** The copy with its large values, which have rows of their own. */
export function storedCopy(
  storage: Pick<SimulatedStorage, 'get'>,
  key: Uint8Array
): WholeRecord | undefined {
  const row = storage.get(rowKey(key))
  if (row === undefined) return undefined
  const { record } = storedRow(row)
  const values = valueRowsOf(key, record).map(storageKey => storage.get(storageKey))
  return withStoredValues(record, values)
}
