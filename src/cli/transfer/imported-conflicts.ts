/**
 * Reads the field `conflicts` of a record in an export, so that an import can restore an entry
 * together with its conflicts. The field is an object whose values are arrays of *losers*. A loser
 * is a value of one of the entry's fields that has lost to a concurrent edit.
 */
import type { Loser } from '../../store/crdt/added-conflicts.ts'
import { kindOf } from '../../store/support/text.ts'
import { bad } from './faults.ts'

/**
 * Returns all losers in one array. `input` is the field `conflicts`, or its JSON text from a cell
 * of CSV. Throws if it is malformed.
 */
export function losersIn(input: unknown): readonly Loser[] | undefined {
  if (input === undefined || input === null) return undefined
  const conflicts = typeof input === 'string' ? parsed(input) : input
  // Input that is no object is checked as if it were one loser, and so fails below.
  const all =
    kindOf(conflicts) === 'an object' ? Object.values(conflicts as object).flat() : [input]
  if (all.every(isLoser)) return all
  throw bad('its conflicts must be as an export has written them')
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

function isLoser(given: unknown): given is Loser {
  const { path, value, writer, wallTimeMs } = Object(given) as Record<keyof Loser, unknown>
  return (
    Array.isArray(path) &&
    path.every(name => typeof name === 'string') &&
    value !== undefined &&
    (writer === undefined || (typeof writer === 'string' && /^\S{1,128}$/.test(writer))) &&
    Number.isSafeInteger(wallTimeMs)
  )
}
