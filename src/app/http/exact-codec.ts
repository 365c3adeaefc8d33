/**
 * Keeps the HTTP API from changing stored numbers that JavaScript cannot hold exactly. A Python job
 * may have stored the id 1234567890123456789. `JSON.parse` rounds it, and a PATCH of another field
 * would write the rounded id back. So such a value is refused when it is decoded.
 */
import { jsonDepthMax } from '../../dynamo/core/limits.ts'
import type { Codec, CollectionOptions } from '../../store/api/collections.ts'
import { textOf } from '../../store/support/text.ts'
import { faultsIn } from '../runtime/json-faults.ts'
import { notShown } from './rows.ts'

/**
 * Returns the same options, with a codec that refuses a value with a rounded number. A collection
 * of a CRDT type has no codec and needs no such check, because only JavaScript writes it.
 *
 * A codec with the fields `wrap` and `inner` encrypts. The check needs the plaintext, so it is put
 * around the `inner` codec.
 */
export function exactly(options: CollectionOptions<unknown>): CollectionOptions<unknown> {
  const { codec } = options
  if (codec === undefined) return options
  return {
    ...options,
    codec:
      'wrap' in codec && 'inner' in codec ? { ...codec, inner: exact(codec.inner) } : exact(codec)
  }
}

function exact(codec: Codec<unknown>): Codec<unknown> {
  return {
    encode: value => codec.encode(value),
    decode: bytes => {
      const value = codec.decode(bytes)
      mustBeAsStored(bytes, value)
      return value
    }
  }
}

/**
 * Throws `ERR_VALUE_MALFORMED` if decoding the JSON in `bytes` to `value` has rounded a number, or
 * if `value` is nested too deeply to check that. A long number in the JSON is no fault by itself,
 * since a codec may decode it exactly, as a text or a BigInt. So this first finds what such numbers
 * would be rounded to, and then searches `value` for those results.
 */
export function mustBeAsStored(bytes: Uint8Array, value: unknown): void {
  const rounded = new Set<unknown>()
  let isDeep = false
  for (const fault of faultsIn((textOf(bytes) ?? '').replace(/^\uFEFF/, ''))) {
    if (fault.kind === 'number') rounded.add(Number(fault.digits))
    isDeep ||= fault.kind === 'depth'
  }
  const check = (part: unknown, depth: number): void => {
    if (rounded.has(part)) throw notShown('has a number that JavaScript would round')
    if (typeof part !== 'object' || part === null || ArrayBuffer.isView(part)) return
    if (depth >= jsonDepthMax) throw notShown(`is nested deeper than ${jsonDepthMax} levels`)
    for (const each of Object.values(part)) check(each, depth + 1)
  }
  if (isDeep || rounded.size > 0) check(value, 0)
}
