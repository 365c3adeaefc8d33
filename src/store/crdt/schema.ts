/**
 * Validates a collection's values by the app's Standard Schema, such as one of Zod. The schema must
 * be synchronous, because values are merged and read without waiting. Only its issues are used, and
 * not its output: a schema that strips unknown fields would drop a newer client's data.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Item } from '../api/collections.ts'
import type { DataType, HiddenValue } from '../api/data-types.ts'
import { newIssueOf, type Issue } from './added-issues.ts'
import { issueOfHidden } from './hidden-values.ts'

/**
 * A schema with `isAdvisory` reports issues on reads, but `validated` refuses no write for it. The
 * app framework sets that flag, because it validates writes itself, in the collection's `check`.
 */
export type Schema = StandardSchemaV1 & { readonly isAdvisory?: true }

/** What Zod, Valibot and ArkType add to the standard's fields. */
type VendorFields = Partial<Record<'code' | 'kind' | 'values' | 'options', unknown>>

/**
 * Matches the codes of issues in which a value breaks a bound or a pattern. The value itself has
 * the right type then, which the issue's flag `isOfType` says. The flag is also set for the issue
 * of a *refinement*, a rule that is a function of the app.
 */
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
 * Bounds how many issues an entry or an error lists, and how long each name in an error's paths is.
 * A value of 1 MiB may have 500,000 issues, and the path of each may repeat one very long key.
 */
const issuesMax = 100
const stepLengthMax = 256

/**
 * The `issues` that a read reports with this value. If the schema throws, that is reported as an
 * issue too, so that the entry can still be read. `hidden` has the stored values that `value` lacks.
 */
export function shownIssues(
  schema: StandardSchemaV1 | undefined,
  value: unknown,
  hidden: readonly HiddenValue[] = []
): Pick<Item<unknown>, 'issues'> | undefined {
  const issues = hidden.map(issueOfHidden)
  try {
    for (const { path, message } of issuesOf(schema, value).slice(0, issuesMax))
      issues.push({ path, message })
  } catch {
    issues.push({ path: [], message: 'The schema has thrown, or is asynchronous.' })
  }
  return issues.length === 0 ? undefined : { issues: issues.slice(0, issuesMax) }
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

/**
 * Returns `value`, or throws if it has a schema issue that the entry's value `before` the write
 * lacks. So a user can still edit an entry that is older than its schema, and breaks it.
 */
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
  // If the entry was valid or is new, this write has caused all the issues, and the error lists
  // them all, so that a form can mark each field. Otherwise it names only the added issue.
  const wasInvalid = old !== undefined && rules.issuesOf(old).length > 0
  throw schemaError('ERR_VALUE_TYPE', wasInvalid ? [added] : issues)
}
