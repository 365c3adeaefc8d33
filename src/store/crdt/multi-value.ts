/**
 * A multi-value register (Shapiro et al. 2011): Dynamo's siblings, for one field.
 *
 * It is stored as a last-write-wins register beside an observed-remove set (`dot-store.ts`). Setting
 * the field removes the elements that the writer has seen, and adds one for the new value. So the
 * elements that remain after a merge are exactly the concurrent values. The register says which of
 * them to show first, and lets a page that declares a plain register use the same field.
 *
 * Each element of that set is called a *candidate*. It is the value wrapped in an array, so that no
 * plain set reads it. Its node's name is `+` and the JSON of `[value]`, as in `+[42]`. Its dot is
 * the tuple `[actor, counter, wallTimeMs, writer as JSON]`, with the writer 0 if unknown.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import type {
  ConcurrentValue,
  DataType,
  DotNode,
  Dotted,
  Edit,
  HiddenValue,
  MultiValue
} from '../api/data-types.ts'
import { kindOf } from '../support/text.ts'
import { lastWriteWins } from './data-types.ts'
import { mustFit } from './must-fit.ts'
import {
  childOf,
  emptyNode,
  isSameJson,
  JSON_TEXT,
  latest,
  leafOf,
  parsed,
  REGISTER_NODE,
  sortedJson,
  withChildren
} from './dot-store.ts'

/**
 * A register that keeps its conflicts, made of `text`, `number`, `flag` or `register`. It reads as
 * `{ value }`. After concurrent edits it also has `conflicts`, with each value and its writer, until
 * somebody sets the field to `{ value }`. Edits of other fields keep the conflicts.
 *
 * Writers and times are not signed. You can add this type, or `authored`, to a collection that has
 * entries, and need no migration. A page with the earlier types still edits those entries. It
 * leaves `lastChange` as it was, and its value can show as a conflict without a writer.
 *
 * @example record({ title: text(), amount: multiValue(number()) })
 */
export function multiValue<Value>(type: DataType<Value>): DataType<MultiValue<Value>> {
  if (kindOf(type) !== 'an object' || !('read' in type) || type.needsDots || 'typeOf' in type)
    throw new StoreError(
      'ERR_OPTIONS',
      'multiValue needs text(), number(), flag() or register(), as in multiValue(number()).'
    )
  const register = lastWriteWins(type)
  return {
    ...register,
    needsDots: true,
    read: (node, hidden) => read(type, node, hidden),
    write: (node, field, edit) => write(register, node, field, edit),
    leafFits: (node, name) => {
      if (name === REGISTER_NODE)
        return fits(type, parsed(latest(childOf(node, name).values)?.[JSON_TEXT] ?? ''))
      return isCandidate(name) ? fits(type, valueOf(name)) : undefined
    }
  }
}

/** True for the name of an element that holds a value of a multi-value register. */
export const isCandidate = (name: string): boolean => name.startsWith('+[')
const nameOf = (value: unknown): string => `+${sortedJson([value])}`
const valueOf = (name: string): unknown => (parsed(name.slice(1)) as readonly unknown[])[0]
const candidatesIn = (node: DotNode): readonly string[] =>
  [...node.children.keys()].filter(isCandidate)
const storedIn = (node: DotNode): unknown =>
  parsed(latest(childOf(node, REGISTER_NODE).values)?.[JSON_TEXT] ?? 'null')

function read<Value>(
  type: DataType<Value>,
  node: DotNode,
  hidden?: HiddenValue[]
): MultiValue<Value> {
  const value = type.read(node, hidden)
  const shown = nameOf(value)
  const others: string[] = []
  for (const name of candidatesIn(node)) {
    if (name === shown) continue
    const stored = valueOf(name)
    if (fits(type, stored)) others.push(name)
    // The register has reported its own value already.
    else if (!isSameJson(stored, storedIn(node))) hidden?.push({ path: [], stored })
  }
  if (others.length === 0) return { value }
  const conflicts = [shown, ...others].map((name): ConcurrentValue<Value> => {
    const [, , wallTimeMs = 0, json = '0'] = latest(childOf(node, name).values) ?? []
    const writer = parsed(json)
    return {
      value: valueOf(name) as Value,
      ...(typeof writer === 'string' && { writer, wallTimeMs })
    }
  })
  return { value, conflicts }
}

function write<Value>(
  type: DataType<Value>,
  node: DotNode,
  field: MultiValue<Value>,
  edit: Edit
): DotNode {
  mustFit(isField(type, field), 'an object such as { value: … }', field, edit)
  const { value, conflicts = [] } = field
  const written = type.write(node, value, edit)
  if (edit.kind !== 'put' && isSameJson(field, read(type, node))) return written
  // A read lists the shown value first among the `conflicts`. If that still holds, the caller has
  // written the field back as it was read, as in a put or the undo of a delete, and the conflicts
  // stay. Otherwise the new value becomes the only candidate.
  const candidates = isSameJson(conflicts[0]?.value, value)
    ? conflicts
    : [{ value, writer: edit.peerId, wallTimeMs: edit.wallMs }]
  const added = candidates.map(({ value, writer, wallTimeMs = 0 }) => {
    const dot: Dotted = [edit.actor, edit.counter, wallTimeMs, JSON.stringify(writer ?? 0)]
    return [nameOf(value), leafOf(dot)] as const
  })
  const keepsAll = edit.keepsReplaced?.(childOf(node, REGISTER_NODE).values) === true
  const replaced = keepsAll ? [] : candidatesIn(node)
  return withChildren(written, [...replaced.map(name => [name, emptyNode] as const), ...added])
}

function isField(type: DataType<unknown>, field: MultiValue<unknown>): boolean {
  if (kindOf(field) !== 'an object') return false
  const { value: _value, conflicts = [], ...others } = field
  const isConflict = (given: unknown): boolean => {
    const { value, writer = '', wallTimeMs = 0 } = Object(given) as ConcurrentValue<unknown>
    return (
      fits(type, value) &&
      typeof writer === 'string' &&
      Number.isSafeInteger(wallTimeMs) &&
      wallTimeMs >= 0
    )
  }
  return Object.keys(others).length === 0 && Array.isArray(conflicts) && conflicts.every(isConflict)
}

/**
 * Returns true if the value fits the register's type. It reads the value back, because a register
 * shows its fallback in place of one that does not fit.
 */
function fits(type: DataType<unknown>, value: unknown): boolean {
  if (value === undefined) return false
  const node = withChildren(emptyNode, [[REGISTER_NODE, leafOf(['', 0, 0, JSON.stringify(value)])]])
  return isSameJson(type.read(node), value)
}
