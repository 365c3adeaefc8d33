/**
 * Finds out which values the model accepts for an entry or one of its fields, so that an import
 * knows whether the cell `42` is a number or a text. Neither a data type nor a Standard Schema
 * describes itself, so they are probed with sample values.
 *
 * A `Field` checks a value in up to two ways, and *takes* the value if it passes both:
 *
 * - By the field's `type`, its CRDT data type, such as a counter, or a *record* with fixed fields.
 *   The fields of a collection with a codec have no data type.
 * - By the field's schema, which is the app's validator, such as one of Zod.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { RecentMap } from '../../../dynamo/core/containers/recent-map.ts'
import type { DataType } from '../../../store/api/data-types.ts'
import { emptyNode } from '../../../store/crdt/dot-store.ts'
import { dryRunEdit } from '../../../store/crdt/edit.ts'
import { plain } from '../../../store/peer/collections/formats.ts'
import type { Model } from '../../data/model/model.ts'
import { columnsMax } from '../limits.ts'

const listsMax = 1024

export class Field {
  /** The field's data type and its default. Both are `undefined` in a collection with a codec. */
  readonly type: DataType<unknown> | undefined
  readonly fallback: unknown
  readonly #schema: StandardSchemaV1 | undefined
  readonly #parts = new RecentMap<string, Field>(columnsMax)
  #names: readonly string[] | undefined
  #takesAll: boolean | undefined
  #takesNull: boolean | undefined

  constructor(type: DataType<unknown> | undefined, schema: StandardSchemaV1 | undefined) {
    this.type = type
    this.fallback = type?.read(emptyNode)
    this.#schema = schema
  }

  get isRecord(): boolean {
    return this.type?.fallbackOf !== undefined
  }

  /** The fields of a record, or those that a schema is known to have. */
  get names(): readonly string[] {
    this.#names ??= this.isRecord ? Object.keys(this.fallback as object) : this.#namesInSchema()
    return this.#names
  }

  /**
   * The value that an empty cell stands for, which is the field's default. A collection with a
   * codec has no defaults. There it is the first of `undefined`, `null` and `''` that the field
   * takes, and `undefined` leaves the field out of the entry.
   */
  get empty(): unknown {
    return this.type === undefined
      ? [undefined, null, ''].find(value => this.takes(value))
      : this.fallback
  }

  takes(value: unknown): boolean {
    return value === null ? (this.#takesNull ??= this.#fits(null)) : this.#fits(value)
  }

  /**
   * True if the field takes the value, and the app also means it to have a value of that type.
   * `register(0)` takes the text "42", because a register takes anything. But its default shows
   * that the app means a number, so it does not expect that text.
   */
  expects(value: unknown): boolean {
    if (!this.takes(value)) return false
    const { fallback = null } = this
    if (fallback === null || (value !== null && typeof value === typeof fallback)) return true
    // The value has another type than the default. That is fine only if the field checks its
    // values, which it does not if it takes three samples of different types.
    this.#takesAll ??= [{}, true, 0].every(other => this.#fits(other))
    return !this.#takesAll
  }

  /** The field of this name inside this one. */
  part(name: string): Field {
    const known = this.#parts.get(name)
    if (known !== undefined) return known
    const part = new Field(this.type?.typeOf?.(name), this.#schemaOf(name))
    this.#parts.set(name, part)
    return part
  }

  /** A schema may list its fields. It also names the required ones when it refuses `{}`. */
  #namesInSchema(): readonly string[] {
    const listed = Object.keys(shapeOf(this.#schema))
    const required = issuesOf(this.#schema, {}).flatMap(issue => nameIn(issue) ?? [])
    return [...new Set([...listed, ...required])]
  }

  #fits(value: unknown): boolean {
    try {
      if (!this.#isOfPlainType(value)) this.type?.write(emptyNode, value, dryRunEdit)
    } catch {
      return false
    }
    return issuesOf(this.#schema, value).length === 0
  }

  /**
   * True if the value surely fits the data type, because it is a primitive of the default's type.
   * That saves the trial write for most cells. A register with a schema of its own, recognised by
   * `hides`, always needs the trial. A counter, recognised by `needsDots`, takes only integers.
   */
  #isOfPlainType(value: unknown): boolean {
    if (this.type === undefined || 'hides' in this.type || typeof value === 'object') return false
    if (typeof value !== typeof this.fallback) return false
    return this.type.needsDots ? Number.isSafeInteger(value) : true
  }

  /**
   * Returns the schema of the field `name`. There are three cases:
   *
   * - This field's schema exposes one for `name`, as those of Zod and Valibot do (`shapeOf`).
   * - This field is a record, and its schema exposes only other fields. Then `name` has no schema.
   * - Otherwise one is derived. It validates the default value of this field with `name` set, and
   *   keeps only the issues about `name`.
   */
  #schemaOf(name: string): StandardSchemaV1 | undefined {
    if (this.#schema === undefined) return undefined
    const shape = shapeOf(this.#schema)
    if ('~standard' in Object(shape[name])) return shape[name] as StandardSchemaV1
    if (this.isRecord && Object.keys(shape).length > 0) return undefined
    const validate = (value: unknown): StandardSchemaV1.FailureResult => ({
      issues: issuesOf(this.#schema, {
        ...(Object(this.fallback) as object),
        ...(value !== undefined && { [name]: value })
      })
        .filter(issue => nameIn(issue) === name)
        .map(({ message, path }) => ({ message, path: path?.slice(1) }))
    })
    return { '~standard': { version: 1, vendor: 'dynamesh', validate } }
  }
}

/** Zod and Valibot show the schema of each field, which spares a check of the whole entry. */
function shapeOf(schema: StandardSchemaV1 | undefined): Readonly<Record<string, unknown>> {
  const { shape, entries } = Object(schema) as Record<string, Record<string, unknown> | undefined>
  return shape ?? entries ?? {}
}

/**
 * Validates a value. A schema that throws or is asynchronous gives no issue here, and is reported
 * when the whole entry is checked.
 */
function issuesOf(
  schema: StandardSchemaV1 | undefined,
  value: unknown
): readonly StandardSchemaV1.Issue[] {
  try {
    const result = schema?.['~standard'].validate(value)
    if (result === undefined || !('then' in result)) return result?.issues ?? []
    result.catch(() => undefined)
  } catch {
    // The schema has no answer for this value.
  }
  return []
}

function nameIn({ path: [step] = [] }: StandardSchemaV1.Issue): string | undefined {
  return step === undefined ? undefined : String(typeof step === 'object' ? step.key : step)
}

/**
 * Returns a function that gives the `Field` for a whole entry of a list. For a list that the model
 * lacks, that `Field` takes anything, and the import refuses the entry later.
 */
export function fieldsOf(model: Model | undefined): (list: string) => Field {
  const byOptions = new Map<object | undefined, Field>()
  const byList = new RecentMap<string, Field>(listsMax)
  return list => {
    const known = byList.get(list)
    if (known !== undefined) return known
    const options = model?.optionsOf(list)
    const field =
      byOptions.get(options) ?? new Field(plain(options?.of), options && model?.schemaOf(list))
    byOptions.set(options, field)
    byList.set(list, field)
    return field
  }
}
