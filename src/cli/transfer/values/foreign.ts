/**
 * Parses the special values in JSON exports of other databases: numbers that JavaScript would
 * round, MongoDB's Extended JSON (`$oid`, `$date`, `$numberLong`), and Firestore's timestamps.
 */
import { faultsIn } from '../../../app/runtime/json-faults.ts'
import { kindOf } from '../../../store/support/text.ts'
import { parseJson, whyOf } from '../../data/entries/json-value.ts'
import { bad } from '../faults.ts'

/**
 * A number that `JSON.parse` would round. It holds the digits as they are in the file, so that none
 * is lost if the import converts the number to an id or a text.
 */
export class LongNumber {
  readonly digits: string
  readonly #field: string
  readonly #offset: number

  constructor(digits: string, field: string, offset: number) {
    this.digits = digits
    this.#field = field
    this.#offset = offset
  }

  /** Throws, so that the number is never stored as an object. */
  toJSON(): never {
    throw bad(
      `the field ${this.#field} has a number that JavaScript would round; allow that with --round, or put it in quotes`,
      { offset: this.#offset }
    )
  }
}

export const isPlainObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  kindOf(value) === 'an object' && !(value instanceof LongNumber)

/**
 * Parses one record, with a `LongNumber` for each number that would be rounded. Throws what is
 * wrong with the text.
 */
export function parseRecord(text: string): {
  readonly value: unknown
  readonly hasLongNumbers: boolean
} {
  const parsed = parseJson(text)
  if ('value' in parsed) return { value: parsed.value, hasLongNumbers: false }
  // The strict parser has refused the text. If the text begins with `{`, or with the `/` or `#` of
  // a comment, `faultsIn` tells what is wrong and where. If its only faults are long numbers, it is
  // parsed again.
  if (!/^[{/#]/.test(text)) throw bad('this is no JSON record, which begins with {')
  const offsetsByDigits = new Map<string | undefined, number>()
  for (const fault of faultsIn(text))
    if (fault.kind === 'number') offsetsByDigits.set(fault.digits, fault.offset)
    else throw bad(whyOf(fault, text), { offset: fault.offset })
  // `JSON.parse` tells the reviver each number's `source`, which is its text before any rounding.
  const revive = (field: string, part: unknown, { source = '' } = {}): unknown => {
    const offset = offsetsByDigits.get(source)
    if (offset !== undefined) return new LongNumber(source, field, offset)
    // This turns -0 into 0.
    return part === 0 ? 0 : part
  }
  return { value: JSON.parse(text, revive), hasLongNumbers: true }
}

/** Rounds or refuses each `LongNumber` that was not converted to an id or a text. */
export function withoutLongNumbers(value: unknown, rounds: boolean): unknown {
  if (value instanceof LongNumber)
    return rounds && Number.isFinite(Number(value.digits)) ? Number(value.digits) : value.toJSON()
  if (Array.isArray(value)) return value.map(part => withoutLongNumbers(part, rounds))
  if (!isPlainObject(value)) return value
  return Object.fromEntries(
    Object.entries(value).map(([name, part]) => [name, withoutLongNumbers(part, rounds)])
  )
}

/**
 * Returns the digits of a plain number, of a `LongNumber`, or of a number that MongoDB has wrapped,
 * as in `{"$numberLong":"7"}`. Any other value gives `undefined`.
 */
export function digitsOf(value: unknown): string | undefined {
  if (typeof value === 'number') return String(value)
  if (value instanceof LongNumber) return value.digits
  // Extended JSON wraps a number in an object with exactly one field.
  const [only, other] = isPlainObject(value) ? Object.entries(value) : []
  const isNumber =
    other === undefined && /^\$number(Int|Long|Double|Decimal)$/.test(only?.[0] ?? '')
  return isNumber && typeof only?.[1] === 'string' ? only[1] : undefined
}

/**
 * The text for a string, for MongoDB's id or date, or for Firestore's timestamp. Any other value
 * gives `undefined`.
 */
export function textOf(value: unknown): string | undefined {
  if (!isPlainObject(value)) return typeof value === 'string' ? value : undefined
  const {
    $oid,
    $date,
    _seconds,
    _nanoseconds,
    seconds = _seconds,
    nanoseconds = _nanoseconds
  } = value
  const text = $oid ?? $date
  if (typeof text === 'string') return text
  const isFirestoreTimestamp = typeof seconds === 'number' && typeof nanoseconds === 'number'
  // MongoDB may also give a date as a wrapped number of milliseconds.
  const timeMs = isFirestoreTimestamp
    ? seconds * 1000 + Math.floor(nanoseconds / 1e6)
    : Number(digitsOf($date))
  const date = new Date(timeMs)
  return Number.isNaN(date.getTime()) ? undefined : date.toISOString()
}
