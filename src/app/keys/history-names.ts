/**
 * A history is a collection of the library's own, with the groups of the app's collection. So
 * grants, quotas and erasing treat it like any other.
 */
import { reservedKeys } from './reserved-keys.ts'

const prefix = reservedKeys.history

export const historyOfName = (name: string): string => prefix + name
export const isHistory = (name: string): boolean => name.startsWith(prefix)
export const withoutHistory = (name: string): string =>
  isHistory(name) ? name.slice(prefix.length) : name
