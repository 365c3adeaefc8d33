/**
 * Validation by a synchronous Standard Schema: values are merged and read without waiting. Its
 * output is not used: a schema that strips unknown fields would drop a newer client's data.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Item } from '../api/collections.ts'
import type { DataType } from '../api/data-types.ts'
import { newIssueOf, type Issue } from './added-issues.ts'

/** A model's schema is `isAdvisory` for its collection, whose `check` judges the writes by it. */
export type Schema = StandardSchemaV1 & { readonly isAdvisory?: true }

/** What Zod, Valibot and ArkType add to the standard's fields. */
type VendorFields = Partial<Record<'code' | 'kind' | 'values' | 'options', unknown>>

const codeOfBound = /^(too_|invalid_format|not_multiple|min|max|exactLength|pattern|divisor)/

function issueOf(issue: StandardSchemaV1.Issue & VendorFields): Issue {
  const { path = [], message, code, kind, options, values = options } = issue
  const isRefinement = code === 'custom' || code === 'predicate' || kind === 'validation'
  return {
    path: Array.from(path, step => String(typeof step === 'object' ? step.key : step)),
    message,
    isRefinement,
    isOfType: isRefinement || codeOfBound.test(String(code)),
    allowed: Array.isArray(values) && values.length > 0 ? values : undefined
  }
}

const asynchronyError = (): Error =>
  new StoreError(
    'ERR_OPTIONS',
    'The schema is asynchronous, and values are checked without waiting. ' +
      'Use one without asynchronous refinements. With Yup, wrap its validateSync.'
  )

/** What the schema finds wrong with the value. Throws if it answers with a promise. */
export function issuesOf(
  schema: StandardSchemaV1 | undefined,
  value: unknown,
  errorForPromise = asynchronyError
): readonly Issue[] {
  const result = schema?.['~standard'].validate(value)
  // A promise of another realm, such as a test runner's, is no instance of ours, and would pass for
  // a result without issues.
  if (result !== undefined && 'then' in result) {
    result.then(undefined, () => undefined)
    throw errorForPromise()
  }
  if (result?.issues === undefined) return []
  return result.issues.length === 0
    ? [{ path: [], message: 'The value does not fit its schema.' }]
    : Array.from(result.issues, issueOf)
}

/**
 * Bounds the issues of an entry or an error. A value of 1 MiB may have 500,000 of them, each below
 * the same long name.
 */
const issuesMax = 100
const stepLengthMax = 256

/** The `issues` of an entry with this value. A refinement that throws for it hides no entry either. */
export function shownIssues(
  schema: StandardSchemaV1 | undefined,
  value: unknown
): Pick<Item<unknown>, 'issues'> | undefined {
  try {
    const issues = issuesOf(schema, value).slice(0, issuesMax)
    if (issues.length === 0) return undefined
    return { issues: issues.map(({ path, message }) => ({ path, message })) }
  } catch {
    return { issues: [{ path: [], message: 'The schema has thrown, or is asynchronous.' }] }
  }
}

/** The error names only paths: a schema's messages may quote the value. */
export function schemaError(
  code: 'ERR_VALUE_TYPE' | 'ERR_VALUE_MALFORMED',
  issues: readonly Issue[]
): StoreError {
  const paths = issues
    .slice(0, issuesMax)
    .map(({ path }) => ['$', ...path.map(step => step.slice(0, stepLengthMax))].join('.'))
  return new StoreError(
    code,
    `The value does not fit the schema at ${paths.join(', ')}. Write a value that does.`,
    { details: { paths } }
  )
}

/** Returns a value to be written, unless it has a fault that the value `before` it lacks. */
export function validated<Value>(
  schema: Schema | undefined,
  value: Value,
  before?: () => unknown,
  type?: DataType<unknown>
): Value {
  const issues = schema?.isAdvisory ? [] : issuesOf(schema, value)
  if (issues.length === 0) return value
  const old = before?.()
  const rules = { issuesOf: (each: unknown) => issuesOf(schema, each), type }
  const added = newIssueOf(rules, old, { value, issues })
  if (added === undefined) return value
  // A form wants all faults of a value that was valid, or is new.
  const wasInvalid = old !== undefined && rules.issuesOf(old).length > 0
  throw schemaError('ERR_VALUE_TYPE', wasInvalid ? [added] : issues)
}
