/** Validates a value synchronously against a Standard Schema. */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Issue } from '../../store/crdt/added-issues.ts'
import { issuesOf } from '../../store/crdt/schema.ts'

export const asynchronousSchema =
  'schema is asynchronous, and writes are checked without waiting. Make such a check in an action'

/**
 * Returns what is wrong with `value`. Throws `ERR_OPTIONS` if checking this value runs an
 * asynchronous refinement, which is a custom check in the schema that returns a promise.
 */
export function issuesIn(schema: StandardSchemaV1, value: unknown): readonly Issue[] {
  return [
    ...issuesOf(schema, value, () => errorBehindPromise(schema, value)),
    ...protoPathsIn(value, new Set()).map(path => ({ path, message: 'Choose another name.' }))
  ]
}

/** True if the schema cannot answer at once for `sample`. */
export function isAsynchronous(schema: StandardSchemaV1, sample: unknown): boolean {
  try {
    issuesIn(schema, sample)
    return false
  } catch (error) {
    return isAsynchronyError(error)
  }
}

export const isAsynchronyError = (error: unknown): error is StoreError =>
  error instanceof StoreError && error.details['schema'] === 'asynchronous'

/**
 * Returns the error for a schema that has answered with a promise. Usually such a schema is
 * asynchronous. But Zod also returns a promise if a synchronous refinement throws. So Zod's
 * `safeParse` is run, which throws a different error in each case.
 */
function errorBehindPromise(schema: StandardSchemaV1, value: unknown): Error {
  try {
    if (schema['~standard'].vendor === 'zod')
      Reflect.apply(Reflect.get(schema, 'safeParse') as () => unknown, schema, [value])
  } catch (cause) {
    if (!(cause instanceof Error && cause.message.includes('during synchronous parse')))
      return new TypeError("One of the schema's refinements has thrown.", { cause })
  }
  return new StoreError('ERR_OPTIONS', `The collection's ${asynchronousSchema}.`, {
    details: { schema: 'asynchronous' }
  })
}

/**
 * Finds each key `__proto__`. Zod and Valibot do not validate that key, so a writer could otherwise
 * store any value under it.
 */
function protoPathsIn(value: unknown, seen: Set<unknown>): readonly (readonly string[])[] {
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value) || seen.has(value))
    return []
  seen.add(value)
  return Object.entries(value).flatMap(([name, part]) =>
    name === '__proto__' ? [[name]] : protoPathsIn(part, seen).map(path => [name, ...path])
  )
}
