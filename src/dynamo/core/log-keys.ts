/**
 * Maps the keys of a Yjs document's edits back to the document. The edits are the items of a list
 * of their own, the document's *log*. Permissions and the outbox must treat a write to that log as
 * a write to the document.
 *
 * `logOf` in `log-name.ts` makes a log's name from two pieces. The first is the document's
 * *path*, which is its key with a slash between the parts. The second is an ending. The key `'a/b'`
 * has the log `a/b:@yjs`. The key `['a', 'b']` has `a/b:@yjs.1`, where 1 is the length of its first
 * part. A very long path is *truncated*, and the document's key then cannot be recovered from the
 * name.
 *
 * Only the engine needs this file, so it is apart from `document-log.ts`, which a page loads at
 * once.
 */
import { toMapKey } from './bytes/bytes.ts'
import { documentOf, logMarker } from './document-log.ts'
import { partsOf } from './ring/two-part-key.ts'

/** True for the bytes that `logOf` puts after a path that it has not truncated. */
export function isLogEnding(bytes: Uint8Array): boolean {
  return /^:@yjs(\.\d+)?$/.test(toMapKey(bytes))
}

/**
 * The id of the entry that a write of this key changes. For an item of a log, that is the id of its
 * document. It is `undefined` for a key of one part, and in a log whose path was truncated.
 */
export function entryOfWrite(key: Uint8Array): Uint8Array | undefined {
  const [list, item] = partsOf(key) ?? []
  if (list === undefined || !toMapKey(list).includes(logMarker)) return item
  const document = documentOf(key)
  return document && partsOf(document)?.[1]
}
