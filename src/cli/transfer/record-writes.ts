/**
 * Compares one imported record with its key's stored value, and returns the writes that make them
 * equal. An unchanged record needs none, so an import is idempotent.
 */
import { equalBytes } from '../../dynamo/core/bytes/bytes.ts'
import { keptExpiryMs } from '../../dynamo/core/versions/overdue.ts'
import type { KeyWrite } from '../../platforms/nodejs/control/many-keys.ts'
import type { Current } from '../data/entries/current-items.ts'
import { siblingOf } from '../../store/api/unstored-sibling.ts'
import { valuesOf, type EntryFormat } from '../data/entries/entry-format.ts'
import { kindCorruptedBy } from '../data/entries/overwrite-guard.ts'
import { bad } from './faults.ts'
import { unknownList, type ImportedRecord } from './records.ts'

/** Returns no write if the key has that value already. Throws what is wrong with the record. */
export function writesOf(
  record: ImportedRecord,
  { key, siblings, context }: Current,
  format: EntryFormat | undefined
): readonly KeyWrite[] {
  const stored = valuesOf(siblings)
  const expiresAt = record.expiresAt ?? (keptExpiryMs(siblings) || undefined)
  const asWrites = (values: readonly Uint8Array[]): readonly KeyWrite[] =>
    values.map(value => ({ key, context, value, expiresAt }))
  // A record has either `values`, which are raw bytes and are stored as they are, or an `entry`,
  // which is applied as an edit through the collection's format.
  if ('values' in record) {
    const missing = record.values.filter(one => !stored.some(other => equalBytes(one, other)))
    if (missing.length === 0 && stored.length === record.values.length) return []
    for (const value of record.values) mustBeReadable(value, stored, format)
    return asWrites(record.values)
  }
  if (format === undefined) throw unknownList(key)
  const { value, error } = format.read(siblings)
  if (error !== undefined)
    throw bad('the model cannot read what is stored there; fix that with `dynamesh put --resolve`')
  // An entry that already broke its schema when it was exported is written without the schema.
  // `losers` are its exported conflicts, which are added after the edit.
  const editor = record.hasIssues === true ? format.unchecked() : format
  const edited = editor.edit(siblings, format.completed(record.entry, value))
  const bytes =
    format.withConflicts(edited ? [siblingOf(edited)] : siblings, record.losers ?? []) ?? edited
  return asWrites(bytes === undefined ? [] : [bytes])
}

function mustBeReadable(
  value: Uint8Array,
  stored: readonly Uint8Array[],
  format: EntryFormat | undefined
): void {
  const corruptedKind = kindCorruptedBy(value, stored)
  if (corruptedKind !== undefined)
    throw bad(`its value would take the place of ${corruptedKind}, and is none`)
  const isReadable = (bytes: Uint8Array): boolean =>
    format?.read([siblingOf(bytes)]).error === undefined
  if (stored.some(isReadable) && !isReadable(value))
    throw bad('the model cannot read its value, which would take the place of an entry')
}
