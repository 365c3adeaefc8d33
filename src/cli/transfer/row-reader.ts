/**
 * Converts one row of CSV, or one JSON object, into a *record* for `dynamesh import`: a key, and
 * the entry to store there. It finds the row's id, maps each column to a field of the app's model
 * (`columns.ts`), and converts each value to that field's type (`values/value-reader.ts`).
 *
 * A JSON object is either *wrapped* as in an export, with its entry under `value`, or a *plain row*
 * of fields (`records.ts`).
 *
 * A `Field` describes the type of an entry, or of one of its fields (`values/field.ts`). Its `type`
 * is a CRDT data type, such as a counter. A collection may instead store plain values through a
 * codec, and then `type` is `undefined`. `rules.isDefined` is true if the model comes from
 * `defineModel`.
 */
import { hash } from 'node:crypto'
import { entryNameOf } from '../data/entries/entry-format.ts'
import type { ImportChoices } from './choices.ts'
import { Columns, ownColumns } from './columns.ts'
import { bad, listed } from './faults.ts'
import { losersIn } from './imported-conflicts.ts'
import {
  keyOf,
  timeOf,
  unknownList,
  wrappedRecord,
  type ImportedRecord,
  type RecordRules
} from './records.ts'
import type { Field } from './values/field.ts'
import { digitsOf, isPlainObject, parseRecord, withoutLongNumbers } from './values/foreign.ts'
import { ValueReader, type Target } from './values/value-reader.ts'

const unknownColumnsMax = 30

export class RowReader {
  readonly columns: Columns
  readonly values: ValueReader
  /** The columns that `--skip-unknown` has left out, up to `unknownColumnsMax` of them. */
  readonly unknown: Set<string> = new Set()
  readonly #rules: RecordRules
  readonly #choices: ImportChoices
  /**
   * True if a flag such as `--rename` or `--skip` is given, which may change even a row that the
   * model would accept. It is computed before the first row, when `columns.unmet` still has every
   * column that these flags name.
   */
  readonly #isReshaping: boolean

  constructor(rules: RecordRules, choices: ImportChoices) {
    this.columns = new Columns(choices)
    this.values = new ValueReader(choices)
    this.#rules = rules
    this.#choices = choices
    this.#isReshaping = this.columns.unmet.size > 0 || choices.skipsUnknown
  }

  /**
   * Makes the record of a JSON text. `number` is its place among the file's records. Throws what is
   * wrong with it.
   */
  fromJson(text: string, number: number): ImportedRecord {
    const { value, hasLongNumbers } = parseRecord(text)
    const { makesIds, renamed, skipped, rounds } = this.#choices
    // With these flags an object is a plain row, even if it has the field `value` as an export has.
    const isRow =
      isPlainObject(value) && (makesIds || renamed.has('value') || skipped.includes('value'))
    const wrapped = isRow ? undefined : wrappedRecord(value, this.#rules)
    const record = wrapped ?? this.#plainRow(value as object, text, number)
    // A record without an entry has nothing to convert.
    if (!('entry' in record)) return record
    const { key, entry: input } = record
    // A plain row is *foreign*: it comes from another program, which may write the text "42" where
    // the model means a number. If the model comes from `defineModel`, such a row is always
    // converted. So is a record with *long numbers*, which JavaScript would round. A long number in
    // a text field keeps all its digits. Any other long number is refused, or is rounded if
    // `--round` is given.
    const isForeign = wrapped === undefined && this.#rules.isDefined
    if (hasLongNumbers || isForeign) {
      const entry = this.#converted(key, input, isForeign)
      return { ...record, entry: hasLongNumbers ? withoutLongNumbers(entry, rounds) : entry }
    }
    return this.#convertedIfNeeded(record)
  }

  /**
   * Tries to convert a record, but returns the original if the model accepts that and no flag
   * reshapes it. So importing an export gives exactly the exported entries. The original is also
   * preferred if it `hasIssues`, which means that it broke its schema already when it was exported.
   */
  #convertedIfNeeded(record: Extract<ImportedRecord, { readonly entry: unknown }>): ImportedRecord {
    const { key, entry: input } = record
    const staysAsItIs = (): boolean =>
      !this.#isReshaping &&
      (record.hasIssues === true || this.#rules.formatOf(key)?.takes(input) === true)
    try {
      const entry = this.#converted(key, input, false)
      return isUnchanged(input, entry) || staysAsItIs() ? record : { ...record, entry }
    } catch (error) {
      if (staysAsItIs()) return record
      throw error
    }
  }

  /**
   * Makes the record of a CSV row. `id` is the column of the ids, unless `--new-ids` makes them.
   * The special columns are taken out of `cells`.
   */
  fromCells(cells: Map<string, string>, id: string | undefined, number: number): ImportedRecord {
    const takeCell = (column: string): string | undefined => {
      const cell = cells.get(column)
      cells.delete(column)
      return cell || undefined
    }
    const list = takeCell(ownColumns.list) ?? this.#defaultList()
    const idText =
      id === undefined ? newId(JSON.stringify([...cells.values()]), number) : cells.get(id)
    const key = keyOf(list, idText, id)
    const field = this.#rules.fieldOf(list ?? '')
    const expiresAt = timeOf(takeCell(ownColumns.expiresAt))
    // An export may also list the values that have lost a conflict, which are the *losers*.
    const losers = losersIn(takeCell(ownColumns.conflicts))
    const hasIssues = takeCell(ownColumns.issues) !== undefined
    if (field.type === undefined && this.#rules.formatOf(key) === undefined) throw unknownList(key)
    // The id's column may also be a field of the entry. Where the model does not tell, a column
    // called `id` or `_id` is only the key, and any other, such as `email`, is stored as a field
    // too.
    const isNamedId = /^_?id$/i.test(id ?? '')
    if (id !== undefined && !this.#isField(id, field, !isNamedId)) cells.delete(id)
    const read = (cell: string, target: Target): unknown => this.values.fromCell(cell, target)
    // The entries may be single values, such as counters. Then one column must hold the whole
    // entry. But if such a value is an object by default (`fallback`), the columns are read as the
    // fields of that object.
    const hasNoFields = isSingleValueType(field) && !isPlainObject(field.fallback)
    const wholeEntryCell = takeCell(ownColumns.value)
    if (wholeEntryCell === undefined && !hasNoFields)
      return { key, expiresAt, losers, hasIssues, entry: this.#entryOf(cells, field, read) }
    return {
      key,
      expiresAt,
      losers,
      hasIssues,
      entry: this.#singleValueOf(cells, wholeEntryCell, field)
    }
  }

  /** Reads an entry that is one value, from the column `_value` or the row's only other column. */
  #singleValueOf(
    cells: ReadonlyMap<string, string>,
    wholeEntryCell: string | undefined,
    field: Field
  ): unknown {
    const filled = [...cells].filter(
      ([column, cell]) =>
        this.columns.fieldOf(column, field) !== undefined &&
        (wholeEntryCell === undefined || cell !== '')
    )
    if (wholeEntryCell !== undefined) filled.push([ownColumns.value, wholeEntryCell])
    if (filled.length > 1)
      throw bad(
        `an entry of this list is one value, and the row has ${listed(filled.map(([name]) => name))}; leave all but one out with --skip COLUMN`
      )
    const [column, cell] = filled[0] ?? [ownColumns.value, '']
    return this.values.fromCell(cell, { column, field, kind: this.columns.kindOf(column, column) })
  }

  /** The list that the flags name, for a row that names none. Throws if it cannot have entries. */
  #defaultList(): string | undefined {
    const { list, listAdvice } = this.#rules
    if (listAdvice !== undefined) throw bad(listAdvice)
    return list
  }

  #plainRow(row: object, text: string, number: number): ImportedRecord {
    const list = this.#defaultList()
    const { idField, fieldOf } = this.#rules
    const fields = new Map<string, unknown>(Object.entries(row))
    const column = this.columns.idAmong([...fields.keys()], ['id', '_id'])
    const input = this.#choices.makesIds ? newId(text, number) : fields.get(column ?? idField)
    // An integer keeps all its digits as an id, also one that JavaScript would round.
    const integerText = /^-?\d+$/.exec(digitsOf(input) ?? '')?.[0]
    const key = keyOf(list, integerText ?? input, column ?? idField)
    // With `true`, the id stays a field of the entry if the model does not say whether it is one.
    if (column !== undefined && !this.#isField(column, fieldOf(list ?? ''), true))
      fields.delete(column)
    return { key, expiresAt: undefined, entry: Object.fromEntries(fields) }
  }

  /**
   * True if the id's column is also a field of the entry. A CRDT type lists its fields, and so
   * tells. A collection with a codec may not, and then `isKeptInDoubt` decides.
   */
  #isField(id: string, entry: Field, isKeptInDoubt: boolean): boolean {
    const name = this.columns.fieldOf(id, entry)
    return (
      name !== undefined &&
      (entry.names.includes(name) || (entry.type === undefined && isKeptInDoubt))
    )
  }

  /** Converts the values of a JSON entry to the types of their fields. */
  #converted(key: Uint8Array, input: unknown, isForeign: boolean): unknown {
    const field = this.#rules.fieldOf(entryNameOf(key)?.[0] ?? '')
    const read = (part: unknown, { column, field, kind }: Target): unknown =>
      this.values.fromJson(part, { column, field, kind, isForeign })
    if (isPlainObject(input)) return this.#entryOf(Object.entries(input), field, read)
    // The input is no object. It is converted only if the entry is a single value. `read` may turn
    // a null into the default value, which for an entry with fields would empty them all.
    return isSingleValueType(field) ? read(input, { column: 'value', field }) : input
  }

  /**
   * Builds an entry from the columns of a row: maps each column to its field, and converts its
   * value with `read`.
   */
  #entryOf<Input>(
    row: Iterable<readonly [string, Input]>,
    entry: Field,
    read: (input: Input, target: Target) => unknown
  ): object {
    const fields = [...this.#columnsByField(row, entry)].map(
      ([name, [column, input]]) =>
        [
          name,
          read(input, { column, field: entry.part(name), kind: this.columns.kindOf(column, name) })
        ] as const
    )
    return Object.fromEntries(fields.filter(([, value]) => value !== undefined))
  }

  /**
   * Finds each field's column and its input. If the entry's fields are known, any other column is
   * refused, or left out with `--skip-unknown`.
   */
  #columnsByField<Input>(
    row: Iterable<readonly [string, Input]>,
    entry: Field
  ): ReadonlyMap<string, readonly [string, Input]> {
    const { skipsUnknown } = this.#choices
    const areFieldsKnown = entry.isRecord || (skipsUnknown && entry.names.length > 0)
    const byField = new Map<string, readonly [string, Input]>()
    const unknown: string[] = []
    for (const [column, input] of row) {
      const name = this.columns.fieldOf(column, entry)
      if (name === undefined) continue
      const [other] = byField.get(name) ?? []
      if (other !== undefined)
        throw bad(
          `the columns ${listed([other, column])} are both the field ${name}; leave one out with --skip COLUMN`
        )
      if (!areFieldsKnown || entry.names.includes(name)) byField.set(name, [column, input])
      else if (input !== '') unknown.push(name)
    }
    if (unknown.length > 0 && !skipsUnknown)
      throw bad(
        `the model has no field for ${listed(unknown)}; it has ${listed(entry.names)}, so use --rename COLUMN=FIELD, --skip COLUMN or --skip-unknown`
      )
    for (const column of unknown)
      if (this.unknown.size < unknownColumnsMax) this.unknown.add(column)
    return byField
  }
}

/**
 * Makes an id for `--new-ids`. The same file gives the same ids again, in the order of its rows,
 * and another file gives others.
 */
const newId = (content: string, number: number): string =>
  `${String(number).padStart(9, '0')}-${hash('sha256', content).slice(0, 12)}`

/**
 * True for a CRDT without parts, such as a counter. Only the types with fields or keys have
 * `typeOf`.
 */
const isSingleValueType = ({ type }: Field): boolean =>
  type !== undefined && type.typeOf === undefined

function isUnchanged(input: unknown, entry: unknown): boolean {
  if (!isPlainObject(input) || !isPlainObject(entry)) return input === entry
  return Object.keys(input).every(name => input[name] === entry[name])
}
