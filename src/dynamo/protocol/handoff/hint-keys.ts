/**
 * The storage keys of *hints*. A hint is a row which says that this peer must still deliver its
 * copy of a key to another peer, the hint's *target* (`hinted-handoff.ts`).
 *
 * A hint's storage key is the letter `h`, the target's peer id, a zero byte, and the key. So all
 * hints for one target lie side by side. `machine/storage-layout.ts` has the keys of the other
 * rows.
 */
import { concatBytes } from '../../core/bytes/bytes.ts'
import { decodeUtf8, encodeUtf8 } from '../../core/bytes/codec.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { prefixes } from '../machine/storage-layout.ts'

export function hintKey(target: PeerId, key: Uint8Array): Uint8Array {
  return concatBytes(prefixes.hint, encodeUtf8(target), ZERO, key)
}

/**
 * The inverse of `hintKey`. Peer ids contain no zero byte, so the first zero byte marks the end of
 * the target's id. Returns `undefined` for a malformed storage key.
 */
export function parseHintKey(
  storageKey: Uint8Array
): { readonly target: PeerId; readonly key: Uint8Array } | undefined {
  const end = storageKey.indexOf(0)
  if (end < 0) return undefined
  const target = decodeUtf8(storageKey.subarray(1, end))
  return target === undefined
    ? undefined
    : { target: target as PeerId, key: storageKey.subarray(end + 1) }
}

const ZERO = Uint8Array.of(0)
