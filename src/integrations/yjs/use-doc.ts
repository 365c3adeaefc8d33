/** React's hook for a Yjs document. */
import { useEffect, useRef, useState, useSyncExternalStore } from 'react'
import { Awareness } from 'y-protocols/awareness'
import { Doc } from 'yjs'
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import type { StoreError } from '../../dynamo/core/errors.ts'
import type { KeyInput } from '../../store/api/keys.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { SyncState } from '../../store/api/sync.ts'
import { keyBytes } from '../../store/support/key-input.ts'
import { useStopped } from '../react/live-hooks.ts'
import { syncDoc } from './sync-doc.ts'
import type { DocOptions, SyncedDoc } from './synced-doc.ts'

export interface UseDocOptions extends Pick<DocOptions, 'onError' | 'waitForGroup'> {
  /**
   * Becomes the field `user` of the awareness. Editors show its `name` and `color` at the cursor.
   */
  readonly user?: Readonly<Record<string, unknown>> | undefined
}

export interface OpenDoc {
  /**
   * The Yjs document. It is `undefined` without a peer or a key, and in the first render that has
   * both. It stays the same object until the peer, the key or `waitForGroup` changes. A stopped
   * peer opens no document, and after `peer.forget()` this is `undefined` again.
   */
  readonly doc: Doc | undefined
  /** Who has the document open, with their cursors. It comes and goes with `doc`. */
  readonly awareness: Awareness | undefined
  /**
   * True once the stored document has been applied. Offline it stays false for a document that this
   * device has never seen, such as a new one. `doc` takes edits before that, and the two merge.
   */
  readonly isLoaded: boolean
  /** True while `doc` has what the servers have, and follows their changes. */
  readonly isCaughtUp: boolean
  /**
   * True if `doc` shows a document that has been deleted or has expired since. Further edits are not
   * saved, and set `error` to `ERR_DELETED`.
   */
  readonly isDeleted: boolean
  /** While `isDeleted` is true, this function brings the document back, with all that `doc` has. */
  readonly restore?: (() => Promise<void>) | undefined
  /**
   * Where the edits are. It is `'refused'` for as long as there is an `error`, and otherwise
   * `undefined` without a `doc`.
   */
  readonly sync: SyncState | undefined
  /**
   * Why the document cannot be saved, or cannot be read completely. The error clears when its cause
   * has gone. The error of a stopped peer stays.
   */
  readonly error: StoreError | undefined
}

/**
 * Lets the compiler narrow the result. Once a caller has checked `doc`, `awareness` or `isLoaded`,
 * it knows that both `doc` and `awareness` are defined.
 */
type DocOrNone =
  | { readonly doc: Doc; readonly awareness: Awareness }
  | { readonly doc: undefined; readonly awareness: undefined; readonly isLoaded: false }

interface Opened {
  readonly peer: Peer
  readonly name: string
  readonly doc: Doc
  readonly awareness: Awareness
  readonly synced: SyncedDoc
}

const closed = {
  isLoaded: false,
  isCaughtUp: false,
  isDeleted: false,
  sync: undefined,
  error: undefined
} as const
const neverChanges = () => (): void => undefined

/**
 * The document at a key, with the cursors of all who have it open. It is synced while the component
 * is mounted, and then saved and destroyed. Edits do not render the component again: give `doc` to
 * an editor, or observe it. `doc` and `awareness` change only with `peer`, the key or
 * `waitForGroup`, and are `undefined` without a peer or a key.
 *
 * @example const { doc, awareness, isLoaded, sync } = useDoc(peer, ['notes', 'today'], { user: { name: 'Ada', color: '#30bced' } })
 */
export function useDoc(
  peer: Peer | undefined,
  key: KeyInput | undefined,
  { user, onError, waitForGroup }: UseDocOptions = {}
): OpenDoc & DocOrNone {
  const name = key === undefined ? undefined : toMapKey(keyBytes(key))
  const [last, setLast] = useState<Opened>()
  const stopReason = useStopped(peer)
  // `peer.forget()` deletes the device's data, as at a sign-out, so the open document is then
  // destroyed too. After any other stop of the peer, it stays on the screen.
  const isForgotten = stopReason?.details['isForgotten'] === true
  const latest = useRef(onError)
  useEffect(() => void (latest.current = onError))
  useEffect(() => {
    if (peer === undefined || key === undefined || name === undefined) return undefined
    // The peer may have stopped since the render.
    if (peer.stopped().snapshot() !== undefined) return undefined
    const doc = new Doc()
    const awareness = new Awareness(doc)
    try {
      setLast({
        peer,
        name,
        doc,
        awareness,
        synced: syncDoc(peer, key, doc, {
          awareness,
          waitForGroup,
          onError: error => latest.current?.(error)
        })
      })
    } catch (error) {
      doc.destroy()
      throw error
    }
    return () => {
      // This also ends the sync and the awareness.
      doc.destroy()
      setLast(undefined)
    }
  }, [peer, name, isForgotten, waitForGroup])
  // The render that brings another key must not show the document of the former one.
  const opened =
    last !== undefined && last.peer === peer && last.name === name && !isForgotten
      ? last
      : undefined
  // Without a `user` the field is left alone, because Tiptap fills it by itself.
  useEffect(
    () => user && opened?.awareness.setLocalStateField('user', user),
    [opened, JSON.stringify(user)]
  )
  const { status } = opened?.synced ?? {}
  const shown = useSyncExternalStore<Omit<OpenDoc, 'doc' | 'awareness'>>(
    status?.subscribe ?? neverChanges,
    status?.snapshot ?? (() => closed),
    () => closed
  )
  const stopped = stopReason && { sync: 'refused' as const, error: stopReason }
  return opened === undefined
    ? { doc: undefined, awareness: undefined, ...closed, ...stopped }
    : {
        doc: opened.doc,
        awareness: opened.awareness,
        ...shown,
        ...stopped,
        ...(shown.isDeleted && { restore: opened.synced.restore })
      }
}
