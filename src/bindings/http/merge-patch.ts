/** JSON Merge Patch (RFC 7386): an object changes the members that it names, `null` removes one, and anything else replaces the whole. */
import { StoreError } from '../../core/errors.ts'
import { jsonDepthMax } from '../../core/limits.ts'

export function patched(value: unknown, patch: unknown, depth = 0): unknown {
  if (!isObject(patch)) return patch
  if (depth > jsonDepthMax) throw new StoreError('ERR_VALUE_TOO_DEEP', `The patch is nested deeper than ${jsonDepthMax} levels.`)
  // In a map, `__proto__` is a name like any other.
  const members = new Map<string, unknown>(isObject(value) ? Object.entries(value) : [])
  for (const [name, change] of Object.entries(patch)) {
    if (change === null) members.delete(name)
    else members.set(name, patched(members.get(name), change, depth + 1))
  }
  return Object.fromEntries(members)
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
