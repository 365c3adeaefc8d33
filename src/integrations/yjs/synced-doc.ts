/** The options and the result of `syncDoc`. */
import type { StoreError } from '../../dynamo/core/errors.ts'
import type { SyncState } from '../../store/api/sync.ts'
import type { Live } from '../../store/support/live.ts'
import type { DocAwareness } from './awareness.ts'

export interface DocOptions {
  /**
   * Called when a save or a read fails, a stored value is no Yjs update, cursors cannot be shared,
   * or an observer throws. A lasting failure is reported once. Saves and reads are retried
   * automatically. It is also called after `peer.forget()` has deleted the device's data, as at a
   * sign-out. Take the document off the screen then.
   */
  readonly onError?: ((error: StoreError) => void) | undefined
  /**
   * An `Awareness` of `y-protocols`, with which editors show cursors. Its states are shared with
   * all who have the document open. They travel through a presence room, and are not stored. Each
   * state may have about 1,000 bytes of JSON.
   */
  readonly awareness?: DocAwareness | undefined
  /**
   * Applies in a group. By default, `caughtUp()` and `isCaughtUp` wait until a newcomer
   * has the group's data. At each start they also wait for the news in the mailbox, unless its
   * relay cannot be reached. With false, a member does not wait for those news.
   *
   * With true, every device waits until it has once synced with another member, unless its peer has
   * the option `founder`.
   */
  readonly waitForGroup?: boolean | undefined
}

export interface DocStatus {
  /** True once the stored document has been applied. */
  readonly isLoaded: boolean
  /** True while the `Doc` has what the servers have, and follows their changes. */
  readonly isCaughtUp: boolean
  /**
   * True if the `Doc` shows a document that has been deleted or has expired since. Further edits
   * are not saved, and set `error` to `ERR_DELETED`, until you call `restore()`.
   */
  readonly isDeleted: boolean
  /**
   * How far the edits have got, such as `'saving'` or `'on the server'`. It is `'refused'` for as
   * long as there is an `error`. Edits of the document also show in `peer.sync()`, and in the sync
   * state of the document's list. The browser asks before it leaves a page that is
   * `'saving'`.
   */
  readonly sync: SyncState
  /**
   * Why the document cannot be saved, or cannot be read in full. The error is cleared when its
   * cause is gone, unless the peer has stopped.
   *
   * After `ERR_FORBIDDEN` or another refusal, the edits stay in `peer.refused()`, also after a
   * reload. Those that lacked a permission are sent when the user may write again. If an edit could
   * not be stored, it waits in the `Doc`, and a sign-out warns of it.
   *
   * While `isDeleted` is false, `ERR_DELETED` means that edits of this device cannot be shown, because their document was
   * deleted. Offer `details.text` to the user, and then delete the keys in `details.keys`. Until
   * you do, the error comes back each time the document is opened.
   *
   * With `ERR_VALUE_MALFORMED`, the value at `details.key` is no update in Yjs's first format. That
   * value is never changed or deleted, and the rest of the document is shown and saved.
   */
  readonly error: StoreError | undefined
}

export interface SyncedDoc {
  /**
   * Resolves when the stored document has been applied, or the sync has ended. Offline, it resolves
   * once this device's copy of the document has been applied, or waits if the device has none.
   * Rejects with `ERR_FORBIDDEN` if the ticket has no grant to read the key.
   */
  readonly loaded: Promise<void>
  /** A live value that says whether the document is loaded, and whether its edits are safe. */
  readonly status: Live<DocStatus>
  /**
   * Resolves as soon as the `Doc` has what the servers have. Offline it waits. Rejects like
   * `loaded`, and with `ERR_CLOSED` if the sync ends first.
   *
   * @example await note.caughtUp()
   */
  caughtUp(): Promise<void>
  /**
   * Resolves when all edits so far are stored. Fails like `Peer.put`, and while `Peer.refused`
   * lists an edit of the document. It waits for the device's disk, and then for the server for 2.5
   * seconds at most.
   *
   * @example await note.saved()
   */
  saved(): Promise<void>
  /**
   * Brings a document back while `isDeleted` is true, with all that the `Doc` has. Resolves like
   * `saved`.
   *
   * @example await note.restore()
   */
  restore(): Promise<void>
  /**
   * Saves, and ends the sync. Destroying the `Doc` does the same. A `Doc` cannot take an edit back,
   * so if you discard a refused edit while its `Doc` is open, the whole document is saved again. To
   * give the edit up, stop the sync first, and then open a new `Doc`.
   *
   * @example await note.stop()
   */
  stop(): Promise<void>
}
