/** How an entry changes, in one line: `euros: 800 -> 80`. */
import { printable } from '../../../store/support/escape.ts'
import { kindOf } from '../../../store/support/text.ts'

const charactersMax = 100

/**
 * Lists the changed fields of an object, or else both whole values. For a new entry `before` is
 * `undefined`, and for a deleted entry `after` is. The text is then just the other value.
 */
export function differenceText(before: unknown, after: unknown): string {
  if (before === undefined || after === undefined) return shortJson(before ?? after ?? null)
  if (kindOf(before) !== 'an object' || kindOf(after) !== 'an object')
    return `${shortJson(before)} -> ${shortJson(after)}`
  const one = fieldsOf(before)
  const other = fieldsOf(after)
  const changes = [...new Set([...one.keys(), ...other.keys()])]
    .filter(name => jsonOf(one.get(name)) !== jsonOf(other.get(name)))
    .map(name => `${printable(name)}: ${shortJson(one.get(name))} -> ${shortJson(other.get(name))}`)
  return changes.join(', ') || '(the same value, with other conflicts or in another form)'
}

/** `JSON.stringify`, which also takes the `BigInt` that a codec may give for a large number. */
export const jsonOf = (value: unknown): string | undefined =>
  JSON.stringify(value, (_name, part: unknown) => (typeof part === 'bigint' ? String(part) : part))

const fieldsOf = (value: unknown): ReadonlyMap<string, unknown> =>
  new Map(Object.entries(value as object))

function shortJson(value: unknown): string {
  const text = jsonOf(value) ?? '(none)'
  return printable(text.length > charactersMax ? `${text.slice(0, charactersMax)}…` : text)
}
