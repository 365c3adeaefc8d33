/**
 * The empty states that a collection's live queries show before their first read, and during
 * server-side rendering.
 */
import type { LiveEntries, LiveEntry } from './collections.ts'

export const unknownEntry: Omit<LiveEntry<never>, 'conflicts'> = {
  value: undefined,
  from: 'kept',
  isKnown: false,
  error: undefined
}
export const unknownEntries: LiveEntries<never> = {
  entries: [],
  unreadable: [],
  next: undefined,
  from: 'kept',
  isWhole: false,
  isKnown: false,
  error: undefined
}
