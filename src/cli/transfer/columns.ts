/**
 * Maps the columns of an imported file: which one has the id, and which field each other one goes
 * into.
 *
 * Names are matched loosely, so the column `Due date` goes into the field `dueDate`. The flags
 * `--id`, `--rename`, `--skip` and `--type` override that. The parameter `entry` of the methods
 * describes the type of the imported entries, and `entry.names` are the fields of that type.
 */
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import { columnsMax } from './limits.ts'
import type { ImportChoices, Kind } from './choices.ts'
import type { Field } from './values/field.ts'

/**
 * The columns of a CSV file that do not stand for a field of the entry. The column `_value` holds
 * the whole entry if that is not an object, such as a plain number.
 */
export const ownColumns = {
  list: '_list',
  id: '_id',
  value: '_value',
  conflicts: '_conflicts',
  issues: '_issues',
  expiresAt: '_expiresAt'
} as const

export class Columns {
  /** The columns that the flags have named, and that no row has had so far. */
  readonly unmet: Set<string>
  readonly #choices: ImportChoices
  readonly #folded = new RecentMap<string, string>(columnsMax)

  constructor(choices: ImportChoices) {
    this.#choices = choices
    this.unmet = new Set([...choices.skipped, ...choices.renamed.keys(), ...choices.kinds.keys()])
  }

  /**
   * Finds the column of the ids: the one that `--id` names, or else the first of the `usual` names,
   * such as `id` and `_id`, that is a column and is not skipped. A column also counts under its new
   * name from `--rename`. Returns `undefined` if there is none, or if the import makes new ids.
   */
  idAmong(columns: readonly string[], usual: readonly string[]): string | undefined {
    const { id, makesIds, skipped } = this.#choices
    if (makesIds) return undefined
    const candidates =
      id === undefined
        ? columns.filter(candidate => this.#match(candidate, skipped) === undefined)
        : columns
    for (const name of id === undefined ? usual : [id]) {
      const found =
        candidates.find(column => this.#renamed(column) === name) ?? this.#match(name, candidates)
      if (found !== undefined) return found
    }
    return undefined
  }

  /** Returns the field that a column goes into, or `undefined` if the column is skipped. */
  fieldOf(column: string, entry: Field): string | undefined {
    if (this.#matchFlag(column, this.#choices.skipped) !== undefined) return undefined
    const name = this.#renamed(column) ?? column
    return this.#match(name, entry.names) ?? name
  }

  /** Returns the type that `--type` gives to this column, under its own name or its field's. */
  kindOf(column: string, field: string): Kind | undefined {
    if (this.#choices.kinds.size === 0) return undefined
    const names = [...this.#choices.kinds.keys()]
    return this.#choices.kinds.get(
      this.#matchFlag(column, names) ?? this.#matchFlag(field, names) ?? ''
    )
  }

  /** True for a cell that suggests that its row is the header. */
  isExpected(cell: string, entry: Field): boolean {
    const { id = 'id', skipped, renamed } = this.#choices
    return (
      this.#match(cell, [
        id,
        ...Object.values(ownColumns),
        ...skipped,
        ...renamed.keys(),
        ...entry.names
      ]) !== undefined
    )
  }

  #renamed(column: string): string | undefined {
    const { renamed } = this.#choices
    if (renamed.size === 0) return undefined
    return renamed.get(this.#matchFlag(column, [...renamed.keys()]) ?? '')
  }

  /** Like `#match`, for the names that a flag gives. A match is taken out of `unmet`. */
  #matchFlag(column: string, names: readonly string[]): string | undefined {
    const name = this.#match(column, names)
    if (name !== undefined) this.unmet.delete(name)
    return name
  }

  /**
   * Finds `name` among `names`. Without an exact match, it takes a name that differs only in case
   * and separators (`#fold`), if there is just one such name.
   */
  #match(name: string, names: readonly string[]): string | undefined {
    if (names.length === 0) return undefined
    if (names.includes(name)) return name
    const [only, other] = names.filter(candidate => this.#fold(candidate) === this.#fold(name))
    return other === undefined ? only : undefined
  }

  /**
   * Normalises a name for comparison: `Due date`, `due_date` and `dueDate` are the same, but `_id`
   * is not `id`.
   */
  #fold(name: string): string {
    let folded = this.#folded.get(name)
    if (folded === undefined) {
      folded = name
        .normalize()
        .trim()
        .toLowerCase()
        .replaceAll(/(?!^)[\s_-]/g, '')
      this.#folded.set(name, folded)
    }
    return folded
  }
}
