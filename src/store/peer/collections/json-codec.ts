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
  return checked(value, false) as string
}

/**
 * A copy that the caller cannot change afterwards. Throws for what JSON would change, except that -0
 * becomes 0: an amount such as `Math.round(-0.25)` must not fail a write.
 *
 * @example const copy = jsonCopy({ title: 'Milk' })
 */
export function jsonCopy<Value>(value: Value): Value {
  return checked(value, true) as Value
}

/** `isCopy` asks for a copy of the value. Without it, the result is the value's text. */
function checked(value: unknown, isCopy: boolean): unknown {
  try {
    const result = check(value, { ancestors: [], names: [], isCopy })
    return isCopy ? result : JSON.stringify(result)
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
  readonly isCopy: boolean
}

/** Returns the value, or its copy. */
function check(value: unknown, walk: Walk): unknown {
  if (value === null || typeof value === 'boolean' || typeof value === 'string') return value
  if (typeof value === 'number') {
    if (!Number.isFinite(value)) throw notSerializable(walk, String(value))
    if (Object.is(value, -0) && !walk.isCopy) throw notSerializable(walk, '-0')
    return value || 0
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
  return checkProperties(value, walk)
}

function checkProperties(value: object, walk: Walk): unknown {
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
  let result = value as Record<string | number, unknown>
  if (walk.isCopy) result = (isArray ? [...(value as unknown[])] : { ...value }) as typeof result
  walk.ancestors.push(value)
  for (let index = 0; index < names.length; index++) {
    const name = isArray ? index : (names[index] as string)
    const property = result[name]
    walk.names.push(name)
    const part = isArray || property !== undefined ? check(property, walk) : undefined
    if (walk.isCopy) {
      if (part === undefined) Reflect.deleteProperty(result, name)
      // The shallow copy has all other parts already. A 0 may have been -0.
      else if (typeof part === 'object' || part === 0) result[name] = part
    }
    walk.names.pop()
  }
  walk.ancestors.pop()
  return result
}

function notSerializable({ names }: Walk, what: string): StoreError {
  const path = `$${names.map(name => (typeof name === 'number' ? `[${name}]` : `.${name}`)).join('')}`
  return new StoreError(
    'ERR_VALUE_NOT_SERIALIZABLE',
    `The value at ${path} is ${what}, which JSON cannot hold.`,
    { details: { path } }
  )
}
