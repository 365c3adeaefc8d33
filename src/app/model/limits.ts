/**
 * Parses and evaluates a role's *limits*, its fine-grained write permissions in one collection. For
 * example, `{ edit: ['done'] }` lets a role change only that field, and `if` adds a condition.
 */
import { didYouMean } from '../../dynamo/core/text/did-you-mean.ts'
import type { DataType } from '../../store/api/data-types.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import type { CheckedCollection, FieldSet, Limits, Question } from './checked-model.ts'
import type { Change } from './types.ts'

export interface Who {
  readonly user: string
  readonly role: string | undefined
}

/**
 * Validates and normalises the declared limits. Throws `ERR_OPTIONS`. In the result, `add` and
 * `edit` are each `true` for all fields, a set of field names, or `undefined` if the role may not
 * do that.
 */
export function limitsOf(
  given: object,
  where: string,
  { options, encrypted }: Pick<CheckedCollection, 'options' | 'encrypted'>
): Limits {
  const reader = new OptionReader(`model.${where}`, given, ['add', 'edit', 'delete', 'if'])
  const problem = (text: string): void => reader.problem('ERR_OPTIONS', text)
  const type = options?.of as DataType<unknown> | undefined
  // Only the data type `record()` has named fields, and it is the only one with `fallbackOf`.
  const typeFields =
    type?.fallbackOf === undefined ? undefined : Object.keys(defaultsOf(type) as object)
  const fieldsOf = (verb: string): FieldSet | undefined => {
    if (!Array.isArray(reader.get(verb))) return reader.boolean(verb, false) || undefined
    const fields = reader.texts(verb, [], Number.MAX_SAFE_INTEGER)
    if (encrypted !== undefined)
      problem(
        `the server cannot read the fields of an encrypted entry, so ${verb} can only be true`
      )
    else if (typeFields === undefined)
      problem(`only a record has fields, so ${verb} can only be true`)
    else if (fields.length === 0) problem(`${verb} names no field, so leave it out`)
    for (const field of fields.filter(each => typeFields?.includes(each) === false)) {
      const meant = didYouMean(field, typeFields ?? [])
      problem(`${verb} names ${field}, which is no field${meant ? `; did you mean ${meant}?` : ''}`)
    }
    return new Set(fields)
  }
  const add = fieldsOf('add')
  const edit = fieldsOf('edit')
  const mayDelete = reader.boolean('delete', false)
  const condition = reader.get('if') as Limits['if']
  // A collection without `options` holds shared text, which is Yjs documents.
  if (options === undefined)
    problem("the server cannot read shared text, so give the role 'read', 'own' or 'write'")
  if (condition !== undefined && typeof condition !== 'function') problem('if must be a function')
  if (condition !== undefined && encrypted !== undefined)
    problem('the server cannot read an encrypted entry, so it can ask no if')
  if (add === undefined && edit === undefined && !mayDelete)
    problem("it allows no write. Name add, edit or delete, or give the role 'read'")
  reader.finish()
  // A role that may add an entry may also fill in the fields that it could edit afterwards.
  const addAndEditFields =
    add === true || edit === true || new Set([...(add ?? []), ...(edit ?? [])])
  return { add: add && addAndEditFields, edit, delete: mayDelete, if: condition }
}

/** The value of an entry in which nothing is set. */
export const defaultsOf = (type: DataType<unknown>): unknown =>
  type.read({ values: [], children: new Map() })

export const hasField = (fields: FieldSet, field: string): boolean =>
  fields === true || fields.has(field)

/**
 * Computes the answer of `can`, by which a page asks whether a write would be allowed. The new
 * value is unknown then, so for an edit the condition `if` is asked about an edit that changes
 * nothing.
 */
export function limitsAllow(limits: Limits, who: Who, { verb, entry, field }: Question): boolean {
  if (verb === 'read') return true
  const fields = verb === 'delete' ? limits.delete || undefined : limits[verb]
  if (fields === undefined || (field !== undefined && !hasField(fields, field))) return false
  if (limits.if === undefined) return true
  // Without the entry's value, `if` cannot be asked. The answer is then yes only for an add.
  if (entry?.value === undefined) return verb === 'add'
  const { id, value } = entry
  const before = verb === 'add' ? undefined : value
  const after = verb === 'delete' ? undefined : value
  try {
    return conditionErrorOf(limits, { ...who, id, before, after }) === undefined
  } catch {
    // If `if` throws, the write itself would be refused, with an error that tells the cause. Here
    // the answer is just no, because pages call `can` while they render.
    return false
  }
}

/** The reason that `if` gives, or `undefined` if it allows the change. Throws what `if` throws. */
export function conditionErrorOf(limits: Limits, change: Change<unknown>): string | undefined {
  const answer = limits.if === undefined || limits.if(change)
  if (answer === true) return undefined
  if (answer instanceof Promise) {
    answer.catch(() => undefined)
    throw new TypeError('The function if of a role must not be async.')
  }
  if (typeof answer === 'string' && answer !== '') return answer
  if (change.after === undefined) return 'You may not delete this entry.'
  return `You may not ${change.before === undefined ? 'add' : 'change'} this entry.`
}
