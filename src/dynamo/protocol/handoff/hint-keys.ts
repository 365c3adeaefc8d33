/** The storage keys of hints. `machine/storage-layout.ts` has those of all other rows. */
import { concatBytes } from '../../core/bytes/bytes.ts'
import { decodeUtf8, encodeUtf8 } from '../../core/bytes/codec.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { prefixes } from '../machine/storage-layout.ts'

export function hintKey(target: PeerId, key: Uint8Array): Uint8Array {
  return concatBytes(prefixes.hint, encodeUtf8(target), ZERO, key)
}

/** Target and key of a hint's storage key. Peer ids contain no zero byte. */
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
