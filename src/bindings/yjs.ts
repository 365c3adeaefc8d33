/**
 * A Yjs document is stored under one key, and Yjs merges its siblings.
 *
 * Each write has the whole document, so it needs no earlier one, and a document can have 1 MiB.
 */
import { applyUpdate, decodeUpdate, encodeStateAsUpdate, type Doc } from 'yjs'
import { isStoreError, StoreError } from '../core/errors.ts'
import type { KeyInput } from '../store/api/keys.ts'
import type { Peer } from '../store/api/peer.ts'

export interface DocOptions {
  /** Called when a save fails or a stored value is no Yjs update. A save that can succeed later is retried. */
  readonly onError?: ((error: StoreError) => void) | undefined
}

export interface SyncedDoc {
  /** Resolves when the stored document has been applied, or the sync has ended. */
  readonly loaded: Promise<void>
  /**
   * Resolves when all edits so far are stored. Fails like `Peer.put`.
   *
   * @example await note.saved()
   */
  saved(): Promise<void>
  /**
   * Saves, and ends the sync.
   *
   * @example await note.stop()
   */
  stop(): Promise<void>
}

const retryMs = 2000

/**
 * Keeps `doc` and a key in sync, in both directions. Edits made during a save go into the next one together.
 *
 * @example const note = syncDoc(peer, ['notes', 'today'], doc)
 */
export function syncDoc(peer: Peer, key: KeyInput, doc: Doc, { onError }: DocOptions = {}): SyncedDoc {
  const ended = new AbortController()
  const changes = peer.watch(key, { signal: ended.signal })
  const loaded = Promise.withResolvers<void>()
  let isDirty = false
  let saving: Promise<void> | undefined
  let retry: ReturnType<typeof setTimeout> | undefined

  /** Applies the values that can be read. Returns an error for the others. */
  const apply = (values: readonly Uint8Array[]): StoreError | undefined => {
    let error: StoreError | undefined
    for (const value of values) {
      try {
        decodeUpdate(value)
        applyUpdate(doc, value, ended)
      } catch (cause) {
        error = new StoreError('ERR_VALUE_MALFORMED', 'A value of this key is no Yjs update. Delete it, or use another key.', { cause })
      }
    }
    return error
  }
  const merged = (values: readonly Uint8Array[]): Uint8Array => {
    const error = apply(values)
    if (error !== undefined) throw error
    return encodeStateAsUpdate(doc)
  }
  const write = async (): Promise<unknown> =>
    peer.update(key, merged).catch((error: unknown) => {
      if (isStoreError(error) && error.code === 'ERR_NOT_KNOWN_YET') return peer.put(key, null, merged([]))
      throw error
    })
  const save = async (): Promise<void> => {
    clearTimeout(retry)
    try {
      while (isDirty) {
        isDirty = false
        await write()
      }
    } catch (error) {
      isDirty = true
      if (isStoreError(error) && error.retryable && !ended.signal.aborted) retry = setTimeout(edited, retryMs)
      throw error
    } finally {
      saving = undefined
    }
  }
  const saved = async (): Promise<void> => (isDirty ? (saving ??= save()) : saving)
  const edited = (_update?: Uint8Array, origin?: unknown): void => {
    if (origin === ended) return
    isDirty = true
    if (saving === undefined) saved().catch((error: unknown) => onError?.(error as StoreError))
  }
  const follow = async (): Promise<void> => {
    for await (const { values } of changes) {
      const error = apply(values)
      loaded.resolve()
      if (error !== undefined) onError?.(error)
    }
    loaded.resolve()
  }

  doc.on('update', edited)
  if (doc.store.clients.size > 0) edited()
  void follow()
  return {
    loaded: loaded.promise,
    saved,
    stop: () => {
      doc.off('update', edited)
      ended.abort()
      return saved()
    }
  }
}
