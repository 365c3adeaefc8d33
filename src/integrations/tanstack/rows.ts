/**
 * Turns the entries of a dynamesh collection into the rows of TanStack DB, and back. A row has the
 * entry's `id`, its scope (as `group`) if the table spans several lists, and the fields of its value.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Entry } from '../../store/api/collections.ts'
import type { DataType } from '../../store/api/data-types.ts'
import { kindOf } from '../../store/support/text.ts'

export interface AnyRow {
  readonly id: string
  readonly [field: string]: unknown
}

/**
 * Fields that are no part of an entry's value. The rows that TanStack DB hands out have them, so
 * they come back if an app inserts a copy of such a row. `$conflicts` and `$issues` are added by
 * this file, and the others by TanStack DB.
 */
const virtualFields = [
  '$synced',
  '$hasPendingWrites',
  '$origin',
  '$key',
  '$collectionId',
  '$conflicts',
  '$issues'
]

export class RowShape {
  readonly #hasScopes: boolean
  /** If set, a row has the whole value under this one field, in place of the value's fields. */
  readonly #field: string | undefined
  /** The fields that say which entry a row is. */
  readonly #keyFields: readonly string[]

  constructor(hasScopes: boolean, field: string | undefined) {
    this.#hasScopes = hasScopes
    this.#field = field
    this.#keyFields = hasScopes ? ['id', 'group'] : ['id']
  }

  /**
   * The key of a row: `scope/id`, or just the id in a table of one list. A slash in the scope is
   * escaped, so that no two entries share a key.
   */
  key(scope: string | undefined, id: string): string {
    return scope === undefined ? id : `${scope.replaceAll(/[\\/]/g, '\\$&')}/${id}`
  }

  scopeOf(row: AnyRow): string | undefined {
    return this.#hasScopes ? (row['group'] as string) : undefined
  }

  keyOf(row: AnyRow): string {
    for (const name of this.#keyFields)
      if (typeof row[name] !== 'string')
        throw new StoreError(
          'ERR_KEY_TYPE',
          `The ${name} of a row must be a string, got ${kindOf(row[name])}.`
        )
    return this.key(this.scopeOf(row), row.id)
  }

  /**
   * Returns why a value cannot be a row, or `undefined` if it can. Without `#field`, its fields are
   * spread into the row, so it must be an object that has none of the key fields.
   */
  shapeError(value: unknown): StoreError | undefined {
    if (this.#field !== undefined) return undefined
    const taken = this.#keyFields.find(name => Object.hasOwn(Object(value) as object, name))
    if (kindOf(value) === 'an object' && taken === undefined) return undefined
    const flaw = taken === undefined ? `is ${kindOf(value)}` : `has a field ${taken} of its own`
    return new StoreError(
      'ERR_VALUE_TYPE',
      `The value ${flaw}, so it cannot be a row. ` +
        `Give dynameshOptions the option { field: 'value' }.`
    )
  }

  /**
   * Throws if the values of a data type cannot be rows, judging by the value of an empty entry. A
   * data type whose empty value is `null`, such as a register, passes, because that tells nothing
   * of its later values.
   */
  checkFits(type: DataType<unknown> | undefined): void {
    const shapeError = this.shapeError(type?.read({ values: [], children: new Map() }) ?? {})
    if (shapeError !== undefined) throw shapeError
  }

  rowOf(scope: string | undefined, { id, value, conflicts, issues }: Entry<unknown>): AnyRow {
    const fields = {
      ...(this.#field === undefined ? (value as object) : { [this.#field]: value }),
      ...(conflicts && { $conflicts: conflicts }),
      ...(issues && { $issues: issues })
    }
    return scope === undefined ? { id, ...fields } : { id, group: scope, ...fields }
  }

  valueOf(row: object): unknown {
    if (this.#field !== undefined) return Reflect.get(row, this.#field)
    // If an update removes a field from its draft, TanStack DB gives that field as `undefined`,
    // which JSON cannot hold. So it is left out.
    const isOwn = ([name, value]: [string, unknown]): boolean =>
      value !== undefined && !this.#keyFields.includes(name) && !virtualFields.includes(name)
    return Object.fromEntries(Object.entries(row).filter(isOwn))
  }
}
