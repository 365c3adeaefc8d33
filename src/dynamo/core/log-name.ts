/**
 * Makes the name of a Yjs document's log, as `document-log.ts` describes it. A page loads that file
 * at once, and this one only with the engine or with Yjs.
 */
import { concatBytes, toHex } from './bytes/bytes.ts'
import { encodeUtf8 } from './bytes/codec.ts'
import { sha256 } from './bytes/hash.ts'
import { logMarker } from './document-log.ts'
import { partsOf } from './ring/two-part-key.ts'

/**
 * A longer path would leave too few bytes of a key for the item's id. Such a path is truncated, and
 * a hash of the key replaces the rest.
 */
const pathBytesMax = 920

/** The name of the list that has the edits of the document at `key`. */
export function logOf(key: Uint8Array): Uint8Array {
  const parts = partsOf(key)
  const path = parts === undefined ? key : concatBytes(parts[0], encodeUtf8('/'), parts[1])
  let suffix = parts === undefined ? '' : `.${parts[0].length}`
  if (path.length > pathBytesMax) suffix = `#${toHex(sha256(key)).slice(0, 32)}`
  return concatBytes(path.subarray(0, pathBytesMax), encodeUtf8(logMarker + suffix))
}
