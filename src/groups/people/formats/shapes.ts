/**
 * Validators for the JSON that other devices have written. Unknown fields pass, so that a later
 * release can add fields.
 */
export type Check<Value> = (value: unknown) => value is Value

export const isCount = (value: unknown): value is number =>
  Number.isSafeInteger(value) && Number(value) >= 0

export const isFormatOne = (value: unknown): value is 1 => value === 1

export function textUpTo(lengthMax: number): Check<string> {
  return (value): value is string => typeof value === 'string' && value.length <= lengthMax
}

export function listOf<Item>(isItem: Check<Item>, lengthMax: number): Check<readonly Item[]> {
  return (value): value is readonly Item[] =>
    Array.isArray(value) && value.length <= lengthMax && value.every(isItem)
}

export function optional<Value>(isValue: Check<Value>): Check<Value | undefined> {
  return (value): value is Value | undefined => value === undefined || isValue(value)
}

export function objectOf<Value>(fields: {
  readonly [Name in keyof Required<Value>]: Check<Value[Name]>
}): Check<Value> {
  return (value): value is Value =>
    typeof value === 'object' &&
    value !== null &&
    Object.entries<Check<unknown>>(fields).every(([name, holds]) => holds(Reflect.get(value, name)))
}

/** Parses and validates a text. Returns `undefined` if it is no JSON, or has another shape. */
export function parsed<Value>(text: string | undefined, isValue: Check<Value>): Value | undefined {
  try {
    const value: unknown = JSON.parse(text ?? '')
    return isValue(value) ? value : undefined
  } catch {
    return undefined
  }
}

/** Compares two values as JSON. Unlike `isSameData`, it takes an undefined field as missing. */
export function isSameJson(one: unknown, other: unknown): boolean {
  return JSON.stringify(one) === JSON.stringify(other)
}
