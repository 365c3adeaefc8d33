/**
 * Validates and copies the keys, values and contexts that callers pass. A caller that later changes
 * its buffer must not change what is stored.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { contextTokenBytesMax, keyBytesMax, valueBytesMax } from '../../dynamo/core/limits.ts'
import { itemKey } from '../../dynamo/core/ring/two-part-key.ts'
import { kindOf, utf8, utf8Bytes } from './text.ts'

/** Keys mostly come in runs of one list, as in a batch. */
let lastList: { readonly given: unknown; readonly bytes: Uint8Array } | undefined

/**
 * Bytes of a plain key, or of a two-part key `[list, item]`.
 *
 * @throws `ERR_KEY_TYPE`, `ERR_KEY_EMPTY`, `ERR_KEY_NOT_UTF8` (a lone surrogate),
 * `ERR_KEY_TOO_LARGE`
 */
export function keyBytes(key: unknown): Uint8Array {
  const parts = partsGiven(key)
  if (parts === undefined) return partBytes(key)
  if (parts.length !== 2)
    throw new StoreError(
      'ERR_KEY_TYPE',
      `a key that is an array has two parts, [list, item], got ${parts.length}.`
    )
  const [list, item] = parts
  if (typeof list !== 'string' || list !== lastList?.given)
    lastList = { given: list, bytes: partBytes(list) }
  const bytes = itemKey(lastList.bytes, partBytes(item))
  mustFitKey(bytes.length)
  return bytes
}

/**
 * The first three elements of an array, which is enough to tell that it has more than two. Returns
 * `undefined` for any other value, or if reading it throws.
 */
function partsGiven(key: unknown): readonly unknown[] | undefined {
  try {
    return Array.isArray(key) ? key.slice(0, 3) : undefined
  } catch {
    return undefined
  }
}

/** Bytes of a plain key, or of one part of a two-part key. */
export function partBytes(key: unknown): Uint8Array {
  if (typeof key === 'string' && !key.isWellFormed()) {
    throw new StoreError(
      'ERR_KEY_NOT_UTF8',
      'key contains a lone surrogate, which no UTF-8 text can hold; ' +
        'give the key as a Uint8Array instead.'
    )
  }
  const size = byteLength(key)
  if (size === undefined)
    throw new StoreError('ERR_KEY_TYPE', `key must be a string or Uint8Array, got ${kindOf(key)}.`)
  if (size === 0) throw new StoreError('ERR_KEY_EMPTY', 'key is empty; give at least one byte.')
  mustFitKey(size)
  return copied(key as string | Uint8Array)
}

function mustFitKey(size: number): void {
  if (size <= keyBytesMax) return
  throw new StoreError(
    'ERR_KEY_TOO_LARGE',
    `key has ${size} bytes; at most ${keyBytesMax} are allowed.`,
    { details: { bytes: size, bytesMax: keyBytesMax } }
  )
}

/**
 * Bytes of a value.
 *
 * @throws `ERR_VALUE_TYPE`, `ERR_VALUE_TOO_LARGE`
 */
export function valueBytes(value: unknown): Uint8Array {
  if (typeof value === 'string' && !value.isWellFormed()) {
    throw new StoreError(
      'ERR_VALUE_TYPE',
      'value contains a lone surrogate, which no UTF-8 text can hold; ' +
        'give the value as a Uint8Array instead.'
    )
  }
  const size = byteLength(value)
  if (size === undefined)
    throw new StoreError(
      'ERR_VALUE_TYPE',
      `value must be a string or Uint8Array, got ${kindOf(value)}${valueHint(value)}.`
    )
  mustFit(size)
  return copied(value as string | Uint8Array)
}

/** @throws `ERR_VALUE_TOO_LARGE` unless a value of this many bytes can be stored */
export function mustFit(size: number): void {
  if (size <= valueBytesMax) return
  throw new StoreError(
    'ERR_VALUE_TOO_LARGE',
    `value has ${size} bytes; at most ${valueBytesMax} are allowed.`,
    {
      details: { bytes: size, bytesMax: valueBytesMax }
    }
  )
}

/**
 * A private copy of the caller's context.
 *
 * @throws `ERR_CONTEXT_MALFORMED` when it is neither text nor bytes
 */
export function contextInput(context: unknown): Uint8Array | string | undefined {
  if (context === undefined || context === null) return undefined
  if (typeof context === 'string') return context
  const size = byteLength(context)
  if (size === undefined) {
    throw new StoreError(
      'ERR_CONTEXT_MALFORMED',
      'context must be what a get or put returned (a Uint8Array or its base64url text), ' +
        `got ${kindOf(context)}.`
    )
  }
  if (size > contextTokenBytesMax)
    throw new StoreError(
      'ERR_CONTEXT_TOO_LARGE',
      `context has ${size} bytes; at most ${contextTokenBytesMax} are allowed. ` +
        'Read again to get a fresh one.'
    )
  return copied(context as Uint8Array)
}

function valueHint(value: unknown): string {
  if (value === undefined || value === null) return '; to remove a key, use delete(key, context)'
  return typeof value === 'object' || typeof value === 'function'
    ? '; await a promise first, and store objects through a collection with a codec, e.g. json()'
    : ''
}

/** Byte length of a string or Uint8Array, otherwise `undefined`. Never runs code of the input. */
function byteLength(input: unknown): number | undefined {
  if (typeof input === 'string') return utf8Bytes(input)
  if (typedArrayName.call(input) !== 'Uint8Array' || isDetached(input as Uint8Array))
    return undefined
  return lengthOf.call(input) as number
}

function copied(input: string | Uint8Array): Uint8Array {
  return typeof input === 'string' ? utf8(input) : new Uint8Array(input)
}

/**
 * The platform's own getters, which tell a real Uint8Array, a Buffer or one of another realm
 * included, from anything that only looks like one. They never run code of the input.
 */
const typedArray = Object.getPrototypeOf(Uint8Array.prototype) as object
const typedArrayName: (this: unknown) => unknown = getterOf(Symbol.toStringTag)
const lengthOf: (this: unknown) => unknown = getterOf('length')

function getterOf(name: PropertyKey): (this: unknown) => unknown {
  return Object.getOwnPropertyDescriptor(typedArray, name)?.get as (this: unknown) => unknown
}

/** True for a view whose buffer was transferred, or shrunk below the view. */
function isDetached(view: Uint8Array): boolean {
  // Such a view has the length 0, like an empty one. The difference is that copying it throws.
  if (lengthOf.call(view) !== 0) return false
  try {
    return new Uint8Array(view).length !== 0
  } catch {
    return true
  }
}
