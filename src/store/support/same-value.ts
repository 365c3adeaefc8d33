/**
 * Deep equality that ignores the order of fields, since a CRDT may return a value's fields in
 * another order than the app has written them.
 */
import { equalBytes } from '../../dynamo/core/bytes/bytes.ts'

/** A field whose value is `undefined` counts as absent, as in JSON. */
export function isSameValue(a: unknown, b: unknown): boolean {
  if (a === b || Object.is(a, b)) return true
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false
  if (a instanceof Date && b instanceof Date) return a.getTime() === b.getTime()
  if (a instanceof ArrayBuffer && b instanceof ArrayBuffer)
    return equalBytes(new Uint8Array(a), new Uint8Array(b))
  if (Symbol.iterator in a || Symbol.iterator in b) {
    if (!(Symbol.iterator in a && Symbol.iterator in b)) return false
    const left = [...(a as Iterable<unknown>)]
    const right = [...(b as Iterable<unknown>)]
    return left.length === right.length && left.every((each, at) => isSameValue(each, right[at]))
  }
  const left = new Map(Object.entries(a))
  const right = new Map(Object.entries(b))
  return [...left.keys(), ...right.keys()].every(name =>
    isSameValue(left.get(name), right.get(name))
  )
}
