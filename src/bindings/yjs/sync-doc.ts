/** The public calls for Yjs documents. `docs/guides/shared-text.md` says how a document is stored. */
import type { Doc } from 'yjs'
import { logOf } from '../../core/document-log.ts'
import { StoreError } from '../../core/errors.ts'
import type { ClearOptions, ClearResult } from '../../store/api/clearing.ts'
import type { KeyInput } from '../../store/api/keys.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { SyncState } from '../../store/api/sync.ts'
import { keyBytes } from '../../store/input/key-input.ts'
import type { Live } from '../../store/runtime/live.ts'
import type { DocAwareness } from './awareness.ts'
import { DocSync } from './doc-sync.ts'
import { hasCode } from './failures.ts'
import { realSurroundings } from './surroundings.ts'

export interface DocOptions {
  /**
   * Called when a save or a read fails, a stored value is no Yjs update, cursors cannot be shared, or an observer throws. A failure that
   * lasts is told once. Saves and reads are tried again by themselves.
   */
  readonly onError?: ((error: StoreError) => void) | undefined
  /** An `Awareness` of `y-protocols`, whose states are shared with all who have the document open. Editors show cursors with it. */
  readonly awareness?: DocAwareness | undefined
}

export interface DocStatus {
  /** True once the stored document has been applied. */
  readonly isLoaded: boolean
  /** Where the edits are. It is `'refused'` for as long as there is an `error`. */
  readonly sync: SyncState
  /** Why the document cannot be saved, or not all of it be read. It passes by itself when its cause does. */
  readonly error: StoreError | undefined
}

export interface SyncedDoc {
  /**
   * Resolves when the stored document has been applied, or the sync has ended. Offline that is what this device has of it, and it waits if
   * the device has nothing. Rejects with `ERR_FORBIDDEN` if the ticket has no grant to read the key.
   */
  readonly loaded: Promise<void>
  /** A live value that says whether the document is loaded, and whether its edits are safe. */
  readonly status: Live<DocStatus>
  /**
   * Resolves when all edits so far are stored. Fails like `Peer.put`, and while `Peer.refused` lists an edit of the document.
   *
   * @example await note.saved()
   */
  saved(): Promise<void>
  /**
   * Saves, and ends the sync. Destroying the `Doc` does the same.
   *
   * @example await note.stop()
   */
  stop(): Promise<void>
}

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
