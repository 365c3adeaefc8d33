/**
 * Works out the writes for one *record* of `dynamesh import`. Here a record is one item of the
 * imported file, such as a row of CSV, and not what a replica stores. It is compared with what its
 * key holds now. An unchanged record needs no write, so an import is idempotent.
 *
 * A `format` reads and edits the entries of one collection, as the app's model declares it. It is
 * `undefined` for a key whose collection is not known.
 */
import { equalBytes } from '../../dynamo/core/bytes/bytes.ts'
import { keptExpiryMs } from '../../dynamo/core/versions/overdue.ts'
import type { KeyWrite } from '../../platforms/nodejs/control/many-keys.ts'
import type { Current } from '../data/entries/current-items.ts'
import { siblingOf } from '../../store/api/unstored-sibling.ts'
import { valuesOf, type EntryFormat } from '../data/entries/entry-format.ts'
import { kindCorruptedBy } from '../data/entries/overwrite-guard.ts'
import { bad, listed } from './faults.ts'
import { unknownList, type ImportedRecord } from './records.ts'
import { missingNumbers } from './values/missing-numbers.ts'

/** Returns no write if the key has that value already. Throws what is wrong with the record. */
export function writesOf(
  record: ImportedRecord,
  { key, siblings, context }: Current,
  format: EntryFormat | undefined,
  fillsDefaults: boolean
): readonly KeyWrite[] {
  const stored = valuesOf(siblings)
  // A record that names no expiry keeps that of the stored value. `keptExpiryMs` gives 0 if the
  // stored value has no expiry either.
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
  // `hasIssues` marks an entry that already broke its schema when it was exported. The import does
  // not check it against the schema. `losers` are the values of the entry's exported conflicts,
  // which are added after the edit.
  const editor = record.hasIssues === true ? format.unchecked() : format
  const completed = format.completed(record.entry, value)
  const edited = editor.edit(siblings, completed)
  const missing = fillsDefaults ? [] : missingNumbers(format.type, record.entry, completed, value)
  if (missing.length > 0)
    throw bad(
      `it has no number for ${listed(missing)}; add that, or store the default with --fill-defaults`
    )
  // `edit` and `withConflicts` each return `undefined` if they have nothing to change.
  const bytes =
    format.withConflicts(edited ? [siblingOf(edited)] : siblings, record.losers ?? []) ?? edited
  return asWrites(bytes === undefined ? [] : [bytes])
}

/** Throws if writing these raw bytes would replace a readable value by an unreadable one. */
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
