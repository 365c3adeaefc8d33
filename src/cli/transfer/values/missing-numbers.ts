/**
 * Finds the numbers that an import would invent. A row that leaves out a text, a flag or a counter
 * says "no text", "no tick" or "none counted". But a temperature that was not measured is not 0.
 */
import type { DataType } from '../../../store/api/data-types.ts'
import { isPlainObject } from './foreign.ts'

/**
 * Returns the paths of the fields that would get a number only as their default. `input` is what the
 * row has, and `completed` is the same with the fields that it leaves out. `before` is the stored
 * value. Ada's row may leave out the numbers of an entry that exists, since it keeps them. It may not
 * leave out those of a new entry, or of a new record in a map.
 */
export function missingNumbers(
  type: DataType<unknown> | undefined,
  input: unknown,
  completed: unknown,
  before: unknown
): readonly string[] {
  if (type?.typeOf === undefined || !isPlainObject(completed)) return []
  const missing: string[] = []
  for (const [name, part] of Object.entries(completed)) {
    const [given, stored] = [partOf(input, name), partOf(before, name)]
    if (typeof part === 'object')
      for (const path of missingNumbers(type.typeOf(name), given, part, stored))
        missing.push(`${name}.${path}`)
    const isDefault = typeof part === 'number' && given === undefined && stored === undefined
    // Of the types whose value is a number, only a counter `needsDots`.
    if (isDefault && type.typeOf(name)?.needsDots === false) missing.push(name)
  }
  return missing
}

const partOf = (value: unknown, name: string): unknown =>
  isPlainObject(value) && Object.hasOwn(value, name) ? value[name] : undefined
