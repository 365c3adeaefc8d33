/**
 * The JSON format of `dynamesh export`, and its parser for `dynamesh import`. A *record* is one key
 * with its value:
 *
 *     {"list":"tasks","id":"milk","value":{"title":"Milk","done":false}}
 *
 * The value is usually an *entry*, which is an item of a typed collection. Its record may then also
 * have `conflicts`, which are the values of the entry's fields that have lost to a concurrent edit
 * (*losers*). If the entry breaks its schema, the record has `issues`.
 *
 * An import also takes a *plain row*, whose fields stand beside its id, as in
 * `{"id":"milk","title":"Milk"}`. It must tell such a row from the *wrapped* form above. That is
 * hard if a row has a column that is called `value`, and then the app's model decides.
 *
 * The record of a value that is no entry has the field `kind` (`json`, `text` or `bytes`), as in
 * `dynamesh list --json`, and an import restores that value byte for byte. A key that is not two
 * texts is given as `key`, in the form that `dynamesh keys` prints.
 */
import { decodeUtf8 } from '../../dynamo/core/bytes/codec.ts'
import { partsOf } from '../../dynamo/core/ring/two-part-key.ts'
import { keptExpiryMs } from '../../dynamo/core/versions/overdue.ts'
import type { SchemaIssue } from '../../store/api/remarks.ts'
import type { Conflicts } from '../../store/api/conflicts.ts'
import type { Loser } from '../../store/crdt/added-conflicts.ts'
import { json } from '../../store/peer/collections/json-codec.ts'
import { readableValues } from '../../store/peer/operations/readable-values.ts'
import { keyText } from '../../store/support/escape.ts'
import { keyBytes, valueBytes } from '../../store/support/key-input.ts'
import { kindOf } from '../../store/support/text.ts'
import {
  entryNameOf,
  valuesOf,
  type EntryFormat,
  type Siblings
} from '../data/entries/entry-format.ts'
import { typedKey } from '../data/requests/request-options.ts'
import { bad } from './faults.ts'
import { losersIn } from './imported-conflicts.ts'
import type { Field } from './values/field.ts'

export interface ExportedRecord {
  readonly list?: string
  readonly id?: string | undefined
  readonly expiresAt?: string
  readonly kind?: 'json' | 'text' | 'bytes'
  readonly value: unknown
  readonly conflicts?: Conflicts | undefined
  readonly issues?: readonly SchemaIssue[] | undefined
}

export type ImportedRecord = {
  readonly key: Uint8Array
  readonly expiresAt: number | undefined
} & (
  | {
      readonly entry: unknown
      readonly losers?: readonly Loser[] | undefined
      /** True if the entry broke its schema when it was exported. It comes back all the same. */
      readonly hasIssues?: boolean
    }
  | { readonly values: readonly Uint8Array[] }
)

export interface RecordRules {
  /** The list for a record that names none. */
  readonly list: string | undefined
  /** The error's text if `list` cannot have entries, because each team or user has its own list. */
  readonly listAdvice: string | undefined
  /** True if the model is a result of `defineModel`. */
  readonly isDefined: boolean
  readonly idField: string
  readonly fieldOf: (list: string) => Field
  readonly formatOf: (key: Uint8Array) => EntryFormat | undefined
}

/**
 * The latest expiry that is exported. An app may say "never" with a number that no `Date` holds.
 */
const latestMs = Date.UTC(9999, 11, 31, 23, 59, 59, 999)

const kinds: readonly unknown[] = ['json', 'text', 'bytes']
const wrapperFields = new Set(['list', 'key', 'kind', 'value', 'conflicts', 'issues', 'expiresAt'])

export function exportedRecord(
  key: Uint8Array,
  siblings: Siblings,
  format: EntryFormat | undefined
): ExportedRecord {
  const [list, id] = entryNameOf(key) ?? []
  const expiresAtMs = keptExpiryMs(siblings)
  return {
    ...(list === undefined ? { key: keyText(key) } : { list, id }),
    ...(format === undefined ? untypedValue(key, siblings) : typedValue(siblings, format)),
    ...(expiresAtMs > 0 && { expiresAt: new Date(Math.min(expiresAtMs, latestMs)).toISOString() })
  }
}

/** What the model cannot read, or JSON cannot hold, goes out as it is stored. */
function typedValue(siblings: Siblings, format: EntryFormat): ExportedRecord {
  const { value, error, newerVersion, conflicts, issues } = format.read(siblings)
  const isWhole = error === undefined && newerVersion === undefined
  const canBeImported =
    isWhole && (isJson(value) || (format.type !== undefined && format.takes(value)))
  return canBeImported ? { value, conflicts, issues } : asBytes(valuesOf(siblings))
}

function isJson(value: unknown): boolean {
  try {
    json<unknown>().encode(value)
    return true
  } catch {
    return false
  }
}

/**
 * Exports a value whose collection is unknown: as an entry, JSON or text where an import can make
 * it again from that, and otherwise as bytes.
 */
function untypedValue(key: Uint8Array, siblings: Siblings): ExportedRecord {
  const values = valuesOf(siblings)
  const [only, other] = readableValues(siblings)
  const isSingle = other === undefined
  // No collection has an id that is no text, so an import could not make that entry again.
  const hasOddId = partsOf(key) !== undefined && entryNameOf(key) === undefined
  if (isSingle && only?.kind === 'entry')
    return hasOddId ? asBytes(values) : { value: only.value, conflicts: only.conflicts }
  const text = isSingle && values[0] ? decodeUtf8(values[0]) : undefined
  if (text === undefined || text.includes('\0')) return asBytes(values)
  // JSON with other spacing goes out as text, so that it comes back byte for byte.
  return only?.kind === 'json' && JSON.stringify(only.value) === text
    ? { kind: 'json', value: only.value }
    : { kind: 'text', value: text }
}

const asBytes = (values: readonly Uint8Array[]): ExportedRecord => ({
  kind: 'bytes',
  value: values.map(value => Buffer.from(value).toString('base64'))
})

/**
 * Parses a *wrapped* record, which has its entry under `value`, as in an export. Returns
 * `undefined` for a plain row, like `{"id":"milk","title":"Milk"}`. For a malformed record, it
 * throws an error that names the fault.
 */
export function wrappedRecord(input: unknown, rules: RecordRules): ImportedRecord | undefined {
  if (kindOf(input) !== 'an object')
    throw bad(`a record is an object, and this is ${kindOf(input)}`)
  const fields = new Map<string, unknown>(Object.entries(input as object))
  if (!isWrapped(fields, rules)) {
    mustBeRow(fields, rules)
    return undefined
  }
  const key = fields.get('key')
  const namedList = fields.get('list')
  const list = namedList === undefined ? rules.list : namedList
  const kind = fields.get('kind')
  const value = fields.get('value')
  return {
    key:
      typeof key === 'string' && rules.idField !== 'key'
        ? keyBytes(typedKey(key, 'The field key'))
        : keyOf(list, fields.get(rules.idField), rules.idField),
    expiresAt: timeOf(fields.get('expiresAt') ?? undefined),
    ...(kind === undefined
      ? {
          entry: value,
          losers: losersIn(fields.get('conflicts')),
          hasIssues: areIssues(fields.get('issues'))
        }
      : { values: bytesOf(kind, value) })
  }
}

/**
 * Tells a wrapped record from a plain row. `{"id":"a","value":3}` is a plain row if the entries
 * have a field that is called `value`.
 */
function isWrapped(fields: ReadonlyMap<string, unknown>, rules: RecordRules): boolean {
  const { list, idField, fieldOf } = rules
  if (!fields.has('value')) return false
  if (otherFieldOf(fields, idField) !== undefined) return false
  if (list === undefined || fields.has('list')) return true
  // A row may have a column of these names.
  if (fields.has('issues') && !areIssues(fields.get('issues'))) return false
  if (fields.has('conflicts') && kindOf(fields.get('conflicts')) !== 'an object') return false
  return !hasField(fieldOf(list), 'value') && isWrappedWithoutList(fields, rules)
}

/**
 * True if an object without `list` is a wrapped record. `{"id":"may","value":310}` may be a wrapped
 * record that leaves its list to `--list`, or a plain row with a column `value`. An object under
 * `value` is taken for the entry itself. Otherwise the model decides.
 */
function isWrappedWithoutList(fields: ReadonlyMap<string, unknown>, rules: RecordRules): boolean {
  const value = fields.get('value')
  const kind = fields.get('kind')
  // An export has `key` in place of the id if the key is not two texts.
  if (!fields.has(rules.idField)) return true
  if (kindOf(value) === 'an object' && kind === undefined && !fields.has('key')) return true
  const { list = '', idField, fieldOf, formatOf } = rules
  const format = formatOf(keyOf(list, fields.get(idField), idField))
  // `row` is the entry that the object would be as a plain row. It keeps the id only if the entry
  // may have a field of that name.
  const keepsId = fieldOf(list).type === undefined || hasField(fieldOf(list), idField)
  const row = Object.fromEntries([...fields].filter(([name]) => keepsId || name !== idField))
  // If only one of the two readings is possible, that reading wins. If both are, this throws.
  const canBeRow = format?.takes(row) === true
  if (!canBeRow) return true
  const canBeWrapped = kind === undefined ? format.takes(value) : kinds.includes(kind)
  const hasKeyBesideId = fields.has('key') && rules.idField !== 'key'
  if (!canBeWrapped || hasKeyBesideId) return false
  throw bad(
    'the field value may be a column of a row, or the whole entry. Say which by a record with a ' +
      `list, like {"list":${JSON.stringify(rules.list)},"id":…,"value":ENTRY}`
  )
}

/**
 * Throws for an object that has the field `list` although no flag names a list. That object was
 * meant as a wrapped record, so the error says what keeps it from being one.
 */
function mustBeRow(fields: ReadonlyMap<string, unknown>, { list, idField }: RecordRules): void {
  if (list !== undefined || !fields.has('list')) return
  const other = otherFieldOf(fields, idField)
  throw bad(
    fields.has('value')
      ? `a record with a list and a value has no field ${JSON.stringify(other)}`
      : 'the field value is missing'
  )
}

/** The first field that a wrapped record cannot have. */
const otherFieldOf = (fields: ReadonlyMap<string, unknown>, idField: string): string | undefined =>
  [...fields.keys()].find(name => name !== idField && !wrapperFields.has(name))

const areIssues = (given: unknown): boolean =>
  Array.isArray(given) && given.length > 0 && given.every(each => 'message' in Object(each))

const hasField = (entry: Field, name: string): boolean =>
  entry.isRecord && entry.names.includes(name)

/** `name` is the field that the id was taken from. */
export function keyOf(list: unknown, input: unknown, name = 'id'): Uint8Array {
  // `mongoexport` writes an id as `{"$oid":"6553…"}`.
  const id = (Object(input) as { readonly $oid?: unknown }).$oid ?? input
  if (list === undefined) throw bad('it names no list; say where it belongs with --list LIST')
  if (typeof list !== 'string' || list === '')
    throw bad('the field list must be the name of a list')
  if (id === undefined)
    throw bad(
      `the field ${name} is missing; --id COLUMN names another one, and --new-ids makes them`
    )
  const isValidId = (typeof id === 'string' && id !== '') || Number.isSafeInteger(id)
  if (!isValidId) throw bad(`the field ${name} must be a text that is not empty, or an integer`)
  return keyBytes([list, typeof id === 'string' ? id : JSON.stringify(id)])
}

export function timeOf(input: unknown): number | undefined {
  if (input === undefined) return undefined
  // Without its zone, a time would mean another moment on each machine.
  const hasZone =
    typeof input === 'string' && /^\d{4}-\d\d-\d\d[T ].*(Z|[+-]\d\d:?\d\d)$/.test(input)
  const timeMs = hasZone ? Date.parse(input) : Number.NaN
  if (Number.isFinite(timeMs)) return timeMs
  throw bad('the field expiresAt must be a time like "2030-01-31T12:00:00Z"')
}

function bytesOf(kind: unknown, value: unknown): readonly Uint8Array[] {
  if (kind === 'json') return [valueBytes(JSON.stringify(value))]
  if (kind === 'text' && typeof value === 'string') return [valueBytes(value)]
  if (kind === 'bytes' && Array.isArray(value) && value.length > 0 && value.every(isBase64))
    return value.map(text => valueBytes(Buffer.from(text, 'base64')))
  throw bad(
    'the field kind must be "json", "text" for a text, or "bytes" for an array of texts in base64'
  )
}

const isBase64 = (text: unknown): text is string =>
  typeof text === 'string' && Buffer.from(text, 'base64').toString('base64') === text

export function unknownList(key: Uint8Array): Error {
  const list = JSON.stringify(entryNameOf(key)?.[0] ?? '')
  return bad(
    `the type of the list ${list} is not known; check its name, and give a --model FILE that opens it`
  )
}
