/**
 * Deep equality of two decoded values. When Ada edits an entry, her value is decoded again once it
 * is stored, and once more when it is acknowledged. Each decoding makes new objects. Comparing
 * their contents shows that nothing has changed, so her page need not draw the entry again.
 */
import { jsonDepthMax } from '../../dynamo/core/limits.ts'

/**
 * True for equal trees of arrays and plain objects. Anything else that a codec may give is equal
 * only to itself.
 */
export function isSameData(a: unknown, b: unknown): boolean {
  // An object that is met twice, as in a cycle, counts as different, which bounds the work. Objects
  // with the same fields in another order count as different too.
  const seen = new Set<object>()
  const isSame = (left: unknown, right: unknown, depth: number): boolean => {
    if (Object.is(left, right)) return true
    if (!isPlain(left) || !isPlain(right) || depth > jsonDepthMax || seen.has(left)) return false
    seen.add(left)
    const names = Reflect.ownKeys(left)
    const others = Reflect.ownKeys(right)
    return (
      Array.isArray(left) === Array.isArray(right) &&
      names.length === others.length &&
      names.every(
        (name, index) =>
          name === others[index] &&
          isSame(Reflect.get(left, name), Reflect.get(right, name), depth + 1)
      )
    )
  }
  return isSame(a, b, 0)
}

function isPlain(value: unknown): value is object {
  return (
    Array.isArray(value) ||
    (typeof value === 'object' &&
      value !== null &&
      Object.getPrototypeOf(value) === Object.prototype)
  )
}
