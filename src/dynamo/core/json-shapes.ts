/**
 * Validators for the JSON that another device or a relay has written. Unknown fields pass, so that a later
 * release can add fields.
 */
export type Check<Value> = (value: unknown) => value is Value

export const isCount = (value: unknown): value is number =>
  Number.isSafeInteger(value) && Number(value) >= 0

export const isBoolean = (value: unknown): value is boolean => typeof value === 'boolean'

export const isFormatOne = (value: unknown): value is 1 => value === 1

export function textUpTo(lengthMax: number): Check<string> {
  return (value): value is string => typeof value === 'string' && value.length <= lengthMax
}

export function listOf<Item>(
  isItem: Check<Item>,
  lengthMax: number = Infinity
): Check<readonly Item[]> {
  return (value): value is readonly Item[] =>
    Array.isArray(value) && value.length <= lengthMax && value.every(isItem)
}

export function optional<Value>(isValue: Check<Value>): Check<Value | undefined> {
  return (value): value is Value | undefined => value === undefined || isValue(value)
}

export function objectOf<Value>(fields: {
  readonly [Name in keyof Required<Value>]: Check<Value[Name]>
}): Check<Value> {
  return (value): value is Value => fits(value, fields)
}

/** A check for each field of an object. */
export type Shape = Readonly<Record<string, (value: unknown) => boolean>>

export function fits(value: unknown, shape: Shape): boolean {
  return (
    typeof value === 'object' &&
    value !== null &&
    Object.entries(shape).every(([name, holds]) => holds(Reflect.get(value, name)))
  )
}

/** Checks a discriminated union: the field `type` says which of the shapes a value must have. */
export function unionOf<Value extends { readonly type: string }>(
  shapes: Readonly<Record<Value['type'], Shape>>
): Check<Value> {
  const shapeByType = new Map<unknown, Shape>(Object.entries(shapes))
  return (value): value is Value => {
    const shape = shapeByType.get(Reflect.get(Object(value), 'type'))
    return shape !== undefined && fits(value, shape)
  }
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

/** Compares two values by their JSON, so the order of fields counts, and an undefined field does not. */
export function hasSameJsonText(one: unknown, other: unknown): boolean {
  return JSON.stringify(one) === JSON.stringify(other)
}
