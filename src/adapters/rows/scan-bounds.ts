/**
 * Turns the options of a scan (`prefix`, `from`, `after` and `before`) into one lower and one upper
 * bound. Every storage uses it, so that they all read a range alike.
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import type { ScanRange } from '../../dynamo/ports/storage.ts'

/**
 * Returns the bounds of a scan, or `undefined` if its range is empty. The result's `from` is the
 * greatest of the options `prefix`, `from` and `after`. The scan begins at that key, or just after
 * it if `isBehind` is true. It stops before `end`, or at the end of the storage if `end` is
 * `undefined`.
 */
export function scanBounds({
  prefix,
  from: first = prefix,
  after,
  before
}: ScanRange):
  | { readonly from: Uint8Array; readonly isBehind: boolean; readonly end: Uint8Array | undefined }
  | undefined {
  const start = toMapKey(first) > toMapKey(prefix) ? first : prefix
  const isBehind = after !== undefined && toMapKey(after) >= toMapKey(start)
  const from = isBehind ? after : start
  let end = prefixEnd(prefix)
  if (before !== undefined && (end === undefined || toMapKey(before) < toMapKey(end))) end = before
  const isEmpty = end !== undefined && toMapKey(from) >= toMapKey(end)
  return isEmpty ? undefined : { from, isBehind, end }
}

/**
 * The first byte string after all that start with `prefix`, or `undefined` when there is none (all
 * bytes 0xff).
 */
export function prefixEnd(prefix: Uint8Array): Uint8Array | undefined {
  let length = prefix.length
  while (length > 0 && prefix[length - 1] === 0xff) length--
  if (length === 0) return undefined
  const end = new Uint8Array(prefix.subarray(0, length))
  end[length - 1] = (end[length - 1] as number) + 1
  return end
}
