/** A JSON codec that rejects values that JSON would silently change. */
import { StoreError } from '../../../dynamo/core/errors.ts'
import { jsonDepthMax } from '../../../dynamo/core/limits.ts'
import type { Codec } from '../../api/collections.ts'
import type { Json, OnlyJson } from '../../api/json.ts'
import { kindOf, reasonOf, textOf, utf8 } from '../../support/text.ts'

/**
 * Values as UTF-8 JSON. Anything that would not come back the same is refused: cycles, BigInt, NaN,
 * Infinity, -0, undefined and holes inside arrays, functions, symbols, Date, Map and other class
 * instances. A property whose value is undefined is left out. An own `__proto__` key stays an own
 * key.
 *
 * `encode` throws `ERR_VALUE_NOT_SERIALIZABLE` with the path, or `ERR_VALUE_TOO_DEEP` beyond 64
 * levels; `decode` throws `ERR_VALUE_MALFORMED`. A type with a Date, a Map or a function in it does
 * not compile.
 *
 * @example peer.collection('theme', { codec: json<string>(), merge: 'last-write-wins' })
 */
export function json<Value = Json>(..._json: OnlyJson<Value>): Codec<Value> {
  return {
    encode: value => utf8(checked(value, false, JSON.stringify)),
    decode: bytes => decodeJson(bytes) as Value
  }
}

/**
 * A copy that the caller cannot change afterwards. Throws for what JSON would change, except that -0
 * becomes 0: an amount such as `Math.round(-0.25)` must not fail a write.
 *
 * @example const copy = jsonCopy({ title: 'Milk' })
 */
export function jsonCopy<Value>(value: Value): Value {
  return checked(value, true, copyOf) as Value
}

/** Each edit makes a copy. For a small value, this is quicker than a trip through JSON text. */
function copyOf(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value === 0 ? 0 : value
  if (Array.isArray(value)) return Array.from(value, copyOf)
  const copy: Record<string, unknown> = { ...value }
  for (const name of Object.keys(copy)) {
    if (copy[name] === undefined) Reflect.deleteProperty(copy, name)
    else copy[name] = copyOf(copy[name])
  }
  return copy
}

function checked<Result>(
  value: unknown,
  takesMinusZero: boolean,
  convert: (value: unknown) => Result
): Result {
  try {
    check(value, '$', [], takesMinusZero)
    return convert(value)
  } catch (error) {
    if (error instanceof StoreError) throw error
    throw new StoreError(
      'ERR_VALUE_NOT_SERIALIZABLE',
      `The value could not be read: ${reasonOf(error)}.`,
      { cause: error }
    )
  }
}

function decodeJson(bytes: Uint8Array): unknown {
  const text = textOf(bytes)
  try {
    if (text !== undefined) return JSON.parse(text)
  } catch {
    // Falls through to the same error as bytes that are not even text.
  }
  throw new StoreError(
    'ERR_VALUE_MALFORMED',
    'The stored value is not JSON: something else wrote this key. Read it as bytes instead.'
  )
}

function check(
  value: unknown,
  path: string,
  ancestors: readonly object[],
  takesMinusZero: boolean
): void {
  if (value === null || typeof value === 'boolean' || typeof value === 'string') return
  if (typeof value === 'number') {
    if (!Number.isFinite(value)) throw notSerializable(path, String(value))
    if (Object.is(value, -0) && !takesMinusZero) throw notSerializable(path, '-0')
    return
  }
  if (typeof value !== 'object') throw notSerializable(path, kindOf(value))
  if (ancestors.includes(value)) throw notSerializable(path, 'a cycle')
  if (ancestors.length >= jsonDepthMax) {
    throw new StoreError(
      'ERR_VALUE_TOO_DEEP',
      `The value is nested deeper than ${jsonDepthMax} levels.`,
      {
        details: { depthMax: jsonDepthMax }
      }
    )
  }
  checkProperties(value, path, [...ancestors, value], takesMinusZero)
}

function checkProperties(
  value: object,
  path: string,
  ancestors: readonly object[],
  takesMinusZero: boolean
): void {
  if (typeof Reflect.get(value, 'toJSON') === 'function')
    throw notSerializable(path, 'an object with toJSON')
  if (Object.getOwnPropertySymbols(value).length > 0)
    throw notSerializable(path, 'an object with symbols for names')
  if (Array.isArray(value)) {
    if (Object.keys(value).length !== value.length)
      throw notSerializable(path, 'an array with holes or names')
    for (let index = 0; index < value.length; index++)
      check(value[index], `${path}[${index}]`, ancestors, takesMinusZero)
    return
  }
  const prototype: unknown = Object.getPrototypeOf(value)
  if (prototype !== Object.prototype && prototype !== null)
    throw notSerializable(path, 'an instance of a class')
  for (const [name, property] of Object.entries(value)) {
    if (property !== undefined) check(property, `${path}.${name}`, ancestors, takesMinusZero)
  }
}

function notSerializable(path: string, what: string): StoreError {
  return new StoreError(
    'ERR_VALUE_NOT_SERIALIZABLE',
    `The value at ${path} is ${what}, which JSON cannot hold.`,
    { details: { path } }
  )
}
