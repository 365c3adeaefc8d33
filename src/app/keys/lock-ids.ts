/** Names the lock of an erased entry (`../erasure/entry-locks.ts`), for servers and for commands. */
import { toHex, toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../../dynamo/core/bytes/hash.ts'
import { logMarker } from '../../dynamo/core/document-log.ts'
import { logOf } from '../../dynamo/core/log-name.ts'
import { partsOf } from '../../dynamo/core/ring/two-part-key.ts'

/** The log of the shared text that this key is an edit of, or `undefined` for any other key. */
export function logAround(key: Uint8Array): Uint8Array | undefined {
  const [list] = partsOf(key) ?? []
  return list !== undefined && toMapKey(list).includes(logMarker) ? list : undefined
}

/** An entry and the edits of its shared text have one lock, which is named after the text's log. */
export const lockIdOf = (key: Uint8Array): string =>
  toHex(sha256(logAround(key) ?? logOf(key)).subarray(0, 16))
