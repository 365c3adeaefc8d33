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
    encode: value => utf8(jsonText(value)),
    decode: bytes => decodeJson(bytes) as Value
  }
}

/**
 * The text that {@link json} stores. It throws for the same values.
 *
 * @example const text = jsonText({ title: 'Milk' })
 */
export function jsonText(value: unknown): string {
  return checked(value, false, JSON.stringify)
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
  if (Array.isArray(value)) return [...value].map(copyOf)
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
    check(value, { ancestors: [], names: [], takesMinusZero })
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

/** Where a check is within a value. Most checks pass, so the path is spelled only for an error. */
interface Walk {
  readonly ancestors: object[]
  /** For each ancestor, the name or index of the property that is being checked. */
  readonly names: (string | number)[]
  readonly takesMinusZero: boolean
}

function check(value: unknown, walk: Walk): void {
  if (value === null || typeof value === 'boolean' || typeof value === 'string') return
  if (typeof value === 'number') {
    if (!Number.isFinite(value)) throw notSerializable(walk, String(value))
    if (Object.is(value, -0) && !walk.takesMinusZero) throw notSerializable(walk, '-0')
    return
  }
  if (typeof value !== 'object') throw notSerializable(walk, kindOf(value))
  if (walk.ancestors.includes(value)) throw notSerializable(walk, 'a cycle')
  if (walk.ancestors.length >= jsonDepthMax) {
    throw new StoreError(
      'ERR_VALUE_TOO_DEEP',
      `The value is nested deeper than ${jsonDepthMax} levels.`,
      {
        details: { depthMax: jsonDepthMax }
      }
    )
  }
  checkProperties(value, walk)
}

function checkProperties(value: object, walk: Walk): void {
  if (typeof Reflect.get(value, 'toJSON') === 'function')
    throw notSerializable(walk, 'an object with toJSON')
  if (Object.getOwnPropertySymbols(value).length > 0)
    throw notSerializable(walk, 'an object with symbols for names')
  const names = Object.keys(value)
  const isArray = Array.isArray(value)
  if (isArray && names.length !== value.length)
    throw notSerializable(walk, 'an array with holes or names')
  const prototype: unknown = Object.getPrototypeOf(value)
  if (!isArray && prototype !== Object.prototype && prototype !== null)
    throw notSerializable(walk, 'an instance of a class')
  walk.ancestors.push(value)
  for (let index = 0; index < names.length; index++) {
    const name = isArray ? index : (names[index] as string)
    const property = (value as Record<string | number, unknown>)[name]
    walk.names.push(name)
    if (isArray || property !== undefined) check(property, walk)
    walk.names.pop()
  }
  walk.ancestors.pop()
}

function notSerializable({ names }: Walk, what: string): StoreError {
  const path = `$${names.map(name => (typeof name === 'number' ? `[${name}]` : `.${name}`)).join('')}`
  return new StoreError(
    'ERR_VALUE_NOT_SERIALIZABLE',
    `The value at ${path} is ${what}, which JSON cannot hold.`,
    { details: { path } }
  )
}
