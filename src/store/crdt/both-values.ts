/** Combines a put that may be an undo with the edit by which a friend has revived its target. */
import type { DataType } from '../api/data-types.ts'

/**
 * The value for a put of `own` that may be an undo, and so must drop nothing of `theirs`. A register
 * takes her value, since his can stay as a conflict. Counts, elements and keys have no conflicts. So
 * his count stays, and a set or a map has what either has.
 */
export function withBoth(type: DataType<unknown>, theirs: unknown, own: unknown): unknown {
  if (type.accepts !== undefined) return own
  if (Array.isArray(own)) return [...new Set([theirs, own].flat())]
  if (type.typeOf === undefined) return theirs
  const parts = new Map<string, unknown>(Object.entries(theirs as object))
  for (const [name, part] of Object.entries(own as object)) {
    const inner = parts.has(name) ? type.typeOf(name) : undefined
    parts.set(name, inner === undefined ? part : withBoth(inner, parts.get(name), part))
  }
  return Object.fromEntries(parts)
}
