/**
 * A three-way merge for the *console*, the web page of `dynamesh browse`, in which an operator
 * edits an entry in a form. It applies her changes to an entry that users have changed since the
 * form was opened. The operator raises 3 likes to 5 while Ada adds one, and the entry ends up with
 * 6. A `Shape` is the entry's data type, in which a `record` is an object with fixed fields.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { isSameJson } from '../../store/crdt/dot-store.ts'
import type { Shape } from './questions.ts'

interface Versions {
  /** What the form was opened with. */
  readonly before: unknown
  /** What the form has now. */
  readonly after: unknown
  /** What the store has now. */
  readonly current: unknown
}

/**
 * Merges three versions, all of which must fit the shape. Throws `ERR_CONFLICT` if the operator and
 * a user have changed the same value in different ways, and it is no counter or set, whose changes
 * can be combined. Removing a value that the other has changed is a conflict too.
 */
export function rebased(shape: Shape, versions: Versions, path: readonly string[] = []): unknown {
  const { before, after, current } = versions
  if (isSame(before, after)) return current
  if (isSame(before, current)) return after
  const existsInAll = before !== undefined && after !== undefined && current !== undefined
  if (existsInAll && shape.kind === 'counter')
    return Number(current) + Number(after) - Number(before)
  if (existsInAll && shape.kind === 'set') return rebasedSet(versions)
  if (existsInAll && (shape.kind === 'record' || shape.kind === 'map'))
    return rebasedFields(shape, versions, path)
  if (isSame(after, current)) return current
  const what = path.length === 0 ? 'the entry' : `the field ${path.join('.')}`
  throw new StoreError(
    'ERR_CONFLICT',
    `Somebody has changed ${what} since you opened it. Nothing was written.`
  )
}

/** Takes out of the current set what the form has removed, and puts in what it has added. */
function rebasedSet(versions: Versions): unknown[] {
  const before = new Set(versions.before as unknown[])
  const after = new Set(versions.after as unknown[])
  const isRemoved = (element: unknown): boolean => before.has(element) && !after.has(element)
  const remaining = (versions.current as unknown[]).filter(element => !isRemoved(element))
  const added = [...after].filter(element => !before.has(element))
  return [...new Set([...remaining, ...added])]
}

/** Merges each field of a record, or each key of a map, by itself. */
function rebasedFields(
  shape: Extract<Shape, { kind: 'record' | 'map' }>,
  versions: Versions,
  path: readonly string[]
): object {
  const before = fieldsOf(versions.before)
  const after = fieldsOf(versions.after)
  const current = fieldsOf(versions.current)
  const shapes =
    shape.kind === 'record'
      ? shape.fields
      : [...new Set([...current.keys(), ...after.keys()])].map(name => [name, shape.of] as const)
  const fields = shapes.map(([name, fieldShape]) => {
    const ofField = { before: before.get(name), after: after.get(name), current: current.get(name) }
    return [name, rebased(fieldShape, ofField, [...path, name])] as const
  })
  return Object.fromEntries(fields.filter(([, value]) => value !== undefined))
}

const isSame = (one: unknown, other: unknown): boolean =>
  one === undefined || other === undefined ? one === other : isSameJson(one, other)

const fieldsOf = (value: unknown): ReadonlyMap<string, unknown> =>
  new Map(Object.entries(value as object))
