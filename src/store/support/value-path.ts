/** Reads and replaces a part of a JSON value, by the names that lead to it. */

export function valueAt(value: unknown, path: readonly string[]): unknown {
  return path.reduce(
    (parent: unknown, name): unknown =>
      typeof parent === 'object' && parent !== null && Object.hasOwn(parent, name)
        ? Reflect.get(parent, name)
        : undefined,
    value
  )
}

/** A copy of `value` that has `part` at `path`. */
export function withValueAt<Value>(value: Value, path: readonly string[], part: unknown): Value {
  const [name, ...below] = path
  if (name === undefined) return part as Value
  return { ...value, [name]: withValueAt(valueAt(value, [name]), below, part) }
}
