/**
 * JSON Merge Patch (RFC 7386). A patch that is an object changes the properties (*members*) that it
 * names, and removes those that it sets to `null`. Any other patch, such as an array, replaces the
 * whole value.
 */
import type { DataType } from '../../store/api/data-types.ts'

/**
 * Applies a patch. A value of the data type `record`, which is a struct, always has all its fields.
 * So a field that is removed goes back to its default value (`fallbackOf`).
 */
export function patched(value: unknown, patch: unknown, type?: DataType<unknown>): unknown {
  if (!isObject(patch)) return patch
  // The members are kept in a `Map`, so that the name `__proto__` cannot change a prototype.
  const members = new Map<string, unknown>(isObject(value) ? Object.entries(value) : [])
  for (const [name, change] of Object.entries(patch)) {
    const next =
      change === null
        ? type?.fallbackOf?.(name)
        : patched(members.get(name), change, type?.typeOf?.(name))
    if (next === undefined) members.delete(name)
    else members.set(name, next)
  }
  return Object.fromEntries(members)
}

/**
 * True for a JSON Patch (RFC 6902), like `[{ "op": "remove", "path": "/plan" }]`. That is another
 * format, and must be refused: as a merge patch, the array would replace the whole entry. `[]`
 * counts too, because a client that compares two equal values sends it.
 */
export function isJsonPatch(patch: unknown): boolean {
  return (
    Array.isArray(patch) && patch.every(step => isObject(step) && 'op' in step && 'path' in step)
  )
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
