/** The public calls for Yjs documents. `docs/guides/shared-text.md` says how a document is stored. */
import type { Doc } from 'yjs'
import { logOf } from '../../core/document-log.ts'
import { StoreError } from '../../core/errors.ts'
import type { ClearOptions, ClearResult } from '../../store/api/clearing.ts'
import type { KeyInput } from '../../store/api/keys.ts'
import type { Peer } from '../../store/api/peer.ts'
import { keyBytes } from '../../store/input/key-input.ts'
import { DocSync } from './doc-sync.ts'
import { hasCode } from './failures.ts'
import { realSurroundings } from './surroundings.ts'
import type { DocOptions, SyncedDoc } from './synced-doc.ts'

/**
 * Keeps `doc` and the document at a key in sync, in both directions. A save costs about the size of its edits, however large the document is.
 *
 * @example const note = syncDoc(peer, ['notes', 'today'], doc)
 */
export function syncDoc(peer: Peer, key: KeyInput, doc: Doc, options: DocOptions = {}): SyncedDoc {
  const has = (object: unknown, method: string): boolean => typeof Reflect.get(Object(object), method) === 'function'
  if (!has(doc, 'transact')) throw new StoreError('ERR_OPTIONS', 'syncDoc needs a Doc of Yjs as its third argument.')
  if (options.awareness !== undefined && !has(options.awareness, 'getLocalState'))
    throw new StoreError('ERR_OPTIONS', 'awareness must be an Awareness of y-protocols: new Awareness(doc).')
  return new DocSync(peer, key, doc, options, realSurroundings)
}

/**
 * Deletes a document: its key, and the list of its edits. Whoever still has it open and edits it saves all of it again. After an
 * error you can call it again for the rest. Fails like `Peer.deleteList`.
 *
 * @example await deleteDoc(peer, ['notes', 'today'])
 */
export async function deleteDoc(peer: Peer, key: KeyInput, options?: ClearOptions): Promise<ClearResult> {
  const bytes = keyBytes(key)
  // A device that is offline may know only one of the two.
  const unknown = (error: unknown): ClearResult => {
    if (!hasCode(error, 'ERR_NOT_KNOWN_YET')) throw error
    return { deleted: 0, from: 'kept' }
  }
  const deleteKey = async (): Promise<ClearResult> => {
    const { values, context, from } = await peer.get(bytes, { timeoutMs: options?.timeoutMs, signal: options?.signal })
    if (values.length > 0) await peer.delete(bytes, context, options)
    return { deleted: Math.min(values.length, 1), from }
  }
  // The key goes last, so that a document of which something is left is still listed.
  const log = await peer.deleteList(logOf(bytes), options).catch(unknown)
  const own = await deleteKey().catch(unknown)
  return { deleted: log.deleted + own.deleted, from: log.from === 'kept' ? 'kept' : own.from }
}
