/**
 * Writes the records of an export as a CSV table. Its columns are known only after the last entry,
 * so the rows wait in a temporary file.
 *
 * An entry that is an object gets a column for each of its fields. The export adds columns of its
 * own (`ownColumns`) for an entry's list, id, expiry, conflicts and schema issues. An entry that
 * cannot be split into fields goes whole into one more such column, `value`.
 *
 * `rules.fieldOf(list)` returns what the app's model says about the entries of a list, as a
 * `Field`. A field's `fallback` is its default value.
 */
import { open } from 'node:fs/promises'
import { csvLines } from '../../../app/csv/write.ts'
import { printableJson } from '../../../store/support/escape.ts'
import { isSameData } from '../../../store/support/same-data.ts'
import { columnsMax } from '../limits.ts'
import type { FileChoices } from '../choices.ts'
import { ownColumns } from '../columns.ts'
import { listed } from '../faults.ts'
import type { ExportedRecord, RecordRules } from '../records.ts'
import type { Field } from '../values/field.ts'
import { isPlainObject } from '../values/foreign.ts'
import { ValueReader } from '../values/value-reader.ts'

type Cells = readonly (readonly [column: string, value: unknown])[]
type Rules = Pick<RecordRules, 'list' | 'fieldOf'>

const ownColumnNames: readonly string[] = Object.values(ownColumns)
/** One line of 1 to 202 characters, without white space at either end. */
const plainColumnName = /^\S(.{0,200}\S)?$/
const charactersPerChunk = 65_536

export class Table {
  readonly #rules: Rules
  readonly #choices: FileChoices
  readonly #columns: Set<string>
  readonly #reader = new ValueReader({})
  /** The columns with a value that an import would read back differently. */
  readonly #inexact = new Set<string>()

  constructor(rules: Rules, choices: FileChoices) {
    this.#rules = rules
    this.#choices = choices
    this.#columns = new Set(rules.fieldOf(rules.list ?? '').names)
  }

  get warning(): string | undefined {
    if (this.#inexact.size === 0) return undefined
    return `CSV cannot tell some values in ${listed([...this.#inexact])} from others, such as an empty text from the default. For an exact copy, export JSON`
  }

  /** The line for the temporary file, or `undefined` for a record that no row can hold. */
  lineOf({
    list,
    id,
    kind,
    value,
    conflicts,
    issues,
    expiresAt
  }: ExportedRecord): string | undefined {
    if (kind === 'bytes' || list === undefined) return undefined
    const entry = this.#rules.fieldOf(list)
    const hasColumnPerField =
      isPlainObject(value) &&
      (entry.isRecord || entry.type === undefined) &&
      this.#canAddColumns(Object.keys(value))
    const fields: Cells = hasColumnPerField ? Object.entries(value) : [[ownColumns.value, value]]
    for (const [column, part] of fields) {
      this.#columns.add(column)
      if (!this.#roundTrips(part, column, hasColumnPerField ? entry.part(column) : entry))
        this.#inexact.add(column)
    }
    if (list !== this.#rules.list) this.#columns.add(ownColumns.list)
    if (expiresAt !== undefined) this.#columns.add(ownColumns.expiresAt)
    if (conflicts !== undefined) this.#columns.add(ownColumns.conflicts)
    if (issues !== undefined) this.#columns.add(ownColumns.issues)
    return printableJson([
      [ownColumns.list, list],
      [ownColumns.id, id],
      [ownColumns.expiresAt, expiresAt],
      [ownColumns.conflicts, conflicts],
      [ownColumns.issues, issues],
      ...fields
    ])
  }

  /** The text of the table, from the file that has those lines. */
  async *chunks(file: string): AsyncIterable<string> {
    const first = this.#columns.has(ownColumns.list)
      ? [ownColumns.list, ownColumns.id]
      : [ownColumns.id]
    const columns = [...new Set([...first, ...this.#columns])]
    // The column of the ids is headed `id`, unless a field has that name.
    const id = columns.some(name => name.toLowerCase() === 'id') ? ownColumns.id : 'id'
    let rows: unknown[][] = [columns.map(name => (name === ownColumns.id ? id : name))]
    let characters = 0
    await using handle = await open(file)
    for await (const line of handle.readLines({ autoClose: false })) {
      const cells = new Map(JSON.parse(line) as Cells)
      rows.push(columns.map(name => cells.get(name)))
      characters += line.length + columns.length
      if (characters < charactersPerChunk) continue
      yield csvLines(rows, this.#choices)
      rows = []
      characters = 0
    }
    yield csvLines(rows, this.#choices)
  }

  /**
   * True if these fields of an entry can each have a column. An entry without a schema may have any
   * number of fields, with any names. If there are too many, or a name is unfit for a column or is
   * taken by `ownColumns`, the whole entry goes into one cell.
   */
  #canAddColumns(names: readonly string[]): boolean {
    const added = names.filter(name => !this.#columns.has(name))
    return (
      this.#columns.size + added.length + ownColumnNames.length <= columnsMax &&
      names.every(name => plainColumnName.test(name) && !ownColumnNames.includes(name))
    )
  }

  /** False if an import would silently read this value's cell as another value. */
  #roundTrips(value: unknown, column: string, field: Field): boolean {
    // UTF-8 cannot hold half of an emoji, which `slice` may leave.
    if (typeof value === 'string' && !value.isWellFormed()) return false
    // A non-empty text, a number or a boolean is safe if the field's default has the same type.
    if (value !== '' && typeof value !== 'object' && typeof value === typeof field.fallback)
      return true
    const cell = value === null ? '' : value
    const text = typeof cell === 'string' ? cell : JSON.stringify(cell)
    try {
      return isSameData(this.#reader.fromCell(text, { column, field }), value)
    } catch {
      // An import would refuse this cell and ask, so it cannot change the value unnoticed.
      return true
    }
  }
}
