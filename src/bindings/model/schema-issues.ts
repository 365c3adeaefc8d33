/** What the schema of a collection finds wrong with a write, and did not find before it. */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import type { DataType } from '../../store/api/data-types.ts'
import type { WriteEffect } from '../../store/api/write-effect.ts'
import { isSameData } from '../../support/same-data.ts'
import { defaultsOf } from './limits.ts'

export interface Issue {
  readonly path: readonly string[]
  readonly message: string
}

/** Of two bad quantities in a map, a user may mend one and leave the other as it is. */
export function newIssueOf(schema: StandardSchemaV1, effect: WriteEffect): Issue | undefined {
  for (const value of effect.valuesToFit()) {
    const issues = issuesIn(schema, value)
    if (issues.length === 0) continue
    const was = effect.before()
    const earlier = new Set((was === undefined ? [] : issuesIn(schema, was)).map(placeOf))
    const issue = issues.find(
      each =>
        each.path.length === 0 ||
        !earlier.has(placeOf(each)) ||
        !isSameData(partAt(each.path, was), partAt(each.path, value))
    )
    if (issue !== undefined) return issue
  }
  return undefined
}

/** True if the schema cannot answer at once for the default of `type`. It would then reject such writes. */
export function isAsynchronous(
  schema: StandardSchemaV1 | undefined,
  type: DataType<unknown> | undefined
): boolean {
  if (schema === undefined) return false
  const sample = type && defaultsOf(type)
  const standard = schema['~standard']
  try {
    const result = standard.validate(sample)
    if (!('then' in result)) return false
    result.then(undefined, () => undefined)
    if (standard.vendor !== 'zod') return true
    // Zod also answers with a promise if a refinement throws. Its own call tells the two apart.
    Reflect.apply(Reflect.get(schema, 'safeParse') as () => unknown, schema, [sample])
    return false
  } catch (error) {
    return error instanceof Error && error.message.includes('during synchronous parse')
  }
}

const placeOf = ({ path }: Issue): string => JSON.stringify(path)

const partAt = (path: readonly string[], value: unknown): unknown =>
  path.reduce((part, step): unknown => Reflect.get(Object(part), step), value)

function issuesIn(schema: StandardSchemaV1, value: unknown): readonly Issue[] {
  const result = schema['~standard'].validate(value)
  if ('then' in result) {
    result.then(undefined, () => undefined)
    // Zod answers with a promise in both cases.
    throw new TypeError('The schema is asynchronous, or one of its refinements has thrown.')
  }
  const issues = Array.from(result.issues ?? [], ({ path = [], message }) => ({
    path: Array.from(path, step => String(typeof step === 'object' ? step.key : step)),
    message
  }))
  if (result.issues && issues.length === 0)
    return [{ path: [], message: 'The value does not fit its schema.' }]
  return [
    ...issues,
    ...protoPathsIn(value, new Set()).map(path => ({ path, message: 'Choose another name.' }))
  ]
}

/** Zod and Valibot skip the key `__proto__`, so a map could have any value under it. */
function protoPathsIn(value: unknown, seen: Set<unknown>): readonly (readonly string[])[] {
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value) || seen.has(value))
    return []
  seen.add(value)
  return Object.entries(value).flatMap(([name, part]) =>
    name === '__proto__' ? [[name]] : protoPathsIn(part, seen).map(path => [name, ...path])
  )
}
