/**
 * Skip scans over *names*, for browsing a cluster. A name is a key of one part, or a whole list.
 */
import { keyBytesMax } from '../../core/limits.ts'
import { listPrefix, partsOf } from '../../core/ring/two-part-key.ts'

/**
 * The highest key that can have the name of `key`. A scan that goes on after it skips the rest of a
 * list.
 */
export function endOfName(key: Uint8Array): Uint8Array {
  const [list] = partsOf(key) ?? []
  if (list === undefined) return key
  const end = new Uint8Array(keyBytesMax).fill(0xff)
  end.set(listPrefix(list))
  return end
}
