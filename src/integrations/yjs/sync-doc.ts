/**
 * The public calls for Yjs documents. `README.md` in this folder says how a document is stored.
 */
import type { Doc } from 'yjs'
import { logOf } from '../../dynamo/core/log-name.ts'
import { StoreError, type WriteOutcome } from '../../dynamo/core/errors.ts'
import type { ClearOptions } from '../../store/api/clearing.ts'
import type { KeyInput } from '../../store/api/keys.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { Source } from '../../store/api/requests.ts'
import { keyBytes } from '../../store/support/key-input.ts'
import { DocSync } from './doc-sync.ts'
import { hasCode } from './failures.ts'
import { realEnvironment } from './environment.ts'
import type { DocOptions, SyncedDoc } from './synced-doc.ts'

/**
 * Keeps `doc` and the document at a key in sync, in both directions. A save costs about the size of
 * its edits, however large the document is.
 *
 * The key may be `[list, id]`. A document exists from its first edit on, and `peer.range(list)`
 * then lists it. `keepOffline(list)` downloads the text of all its documents, and gives up a list
 * of more than 1,024. To have a single document offline, keep it open until `isCaughtUp`.
 *
 * Whatever `doc` already contains is saved as an edit, so start with an empty `Doc` unless you
 * import a document. Give a user who may only read an empty `Doc` each time, with no other Yjs
 * provider, because content from such a provider would be refused as her edit. A subdocument needs
 * its own call and key.
 *
 * @example const note = syncDoc(peer, ['notes', 'today'], doc)
 */
export function syncDoc(peer: Peer, key: KeyInput, doc: Doc, options: DocOptions = {}): SyncedDoc {
  const has = (object: unknown, method: string): boolean =>
    typeof Reflect.get(Object(object), method) === 'function'
  if (!has(doc, 'transact'))
    throw new StoreError('ERR_OPTIONS', 'syncDoc needs a Doc of Yjs as its third argument.')
  if (options.awareness !== undefined && !has(options.awareness, 'getLocalState'))
    throw new StoreError(
      'ERR_OPTIONS',
      'awareness must be an Awareness of y-protocols: new Awareness(doc).'
    )
  return new DocSync(peer, key, doc, options, realEnvironment)
}

/**
 * Deletes a document: first its stored edits, and then its key. Whoever still has it open gets
 * `isDeleted`, and her further edits are not saved. Offline the call fails with `ERR_NOT_KNOWN_YET`, and otherwise like
 * `Peer.deleteList`. After an error the key still exists, so call it again.
 *
 * `peer.deleteList(list)` deletes all documents of a list, with their text. For a document of
 * release 0.2.0 or earlier, it deletes only the key.
 *
 * An edit that the delete has not seen brings the document back. Say that Ada edits it offline
 * while Ben deletes it. Her edit builds on text that he has deleted, so her device must supply that
 * text again:
 *
 * - If the document has at most 128 KiB, her device has saved all of it with the offline edit, and
 *   the text comes back.
 * - If it is larger, only the key comes back. Her `Doc` restores the text if it is still open.
 *   Otherwise she gets `ERR_DELETED` when she next opens the document.
 *
 * She can also get that error for a document of any size, if she edits it online and closes it
 * within a moment of the delete.
 *
 * @example await deleteDoc(peer, ['notes', 'today'])
 */
export async function deleteDoc(peer: Peer, key: KeyInput, options?: ClearOptions): Promise<void> {
  const bytes = keyBytes(key)
  const log = logOf(bytes)
  const reading = { timeoutMs: options?.timeoutMs, signal: options?.signal }
  const { values, context } = await fromOwners(peer.get(bytes, reading), 'none')
  // This read only checks that the log's owners answer, before anything is deleted.
  await fromOwners(peer.range(log, { ...reading, limit: 1 }), 'none')
  await fromOwners(peer.deleteList(log, options), 'indeterminate')
  if (values.length > 0) await peer.delete(bytes, context, options)
}

/**
 * Rejects a result that is not from the owners, but from this device's own copy. That copy may lack
 * some of the log's items, which the delete would then miss. They would stay on the servers for
 * ever, since nothing leads to a log whose key is deleted.
 *
 * `outcome` goes into the error. It is `'none'` if nothing has been deleted yet, and
 * `'indeterminate'` if something may have been.
 */
async function fromOwners<Result extends { readonly from: Source }>(
  call: Promise<Result>,
  outcome: WriteOutcome
): Promise<Result> {
  const result = await call.catch((error: unknown) => {
    if (!hasCode(error, 'ERR_NOT_KNOWN_YET')) throw error
  })
  if (result?.from === 'owners') return result
  const message =
    'Only the servers know all edits of a document, and they do not answer. ' +
    'Call deleteDoc again when this device is online.'
  throw new StoreError('ERR_NOT_KNOWN_YET', message, { outcome })
}
