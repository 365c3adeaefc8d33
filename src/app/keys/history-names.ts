/**
 * The names of history collections. A collection's history (its audit log) is another collection,
 * whose name has a reserved prefix, and which has the same scopes. So permissions, quotas and
 * erasure treat it like any other.
 */
import { reservedKeys } from './reserved-keys.ts'

const prefix = reservedKeys.history

export const historyOfName = (name: string): string => prefix + name
export const isHistory = (name: string): boolean => name.startsWith(prefix)
export const withoutHistory = (name: string): string =>
  isHistory(name) ? name.slice(prefix.length) : name
