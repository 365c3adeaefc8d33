/** The public types of an entry's history. */
import type { StoreError } from '../../dynamo/core/errors.ts'
import type { Via } from '../../store/extension/write-author.ts'

/** The option `history` of a collection in a model. */
export interface HistoryOptions {
  /** The roles in a team that may read it. @default all who may read the collection */
  readonly roles?: readonly string[] | undefined
  /**
   * How long a record is kept, in milliseconds, or `Infinity`. A new value holds for the records
   * that are written from then on.
   * @default 365 days
   */
  readonly keepMs?: number | undefined
}

/** Who has made a change, and when. */
export interface ChangeOrigin {
  /**
   * The user who has made the change, as your `login` has identified her. For an action, a hook or
   * a job, it is the user who has caused it to run. It is `undefined` for a command, and for other
   * code of the back end.
   */
  readonly user: string | undefined
  /**
   * Is set instead of `user` if the change may include the edits of other users. That happens only
   * after a restore. Say that Ben's device has received an edit of Ada's, which the restore then
   * loses. His next write brings her edit back, so the history says only that he has sent it.
   *
   * There is one exception. If Ben's role is limited, and he and Ada have edited the same item of a
   * map or a set, the history names him as the `user` of both edits.
   */
  readonly sentBy?: string | undefined
  /**
   * How the change has reached the server: from a `'page'` or by `'http'`, from an `'action'`, a
   * `'hook'` or a `'job'`, by the commands `'import'` and `'undo'`, from the `'console'` of
   * `dynamesh browse`, by the `'command'` `put` or `delete`, by the entry's `'expiry'`, or from any
   * other code of the `'server'`, such as a route.
   */
  readonly via: Via
  /** The name of the action or the job, or the collection whose hook has written. */
  readonly name: string | undefined
  /**
   * When the server has taken it, by the server's clock, in milliseconds since 1970. Offline edits
   * usually arrive as one change, with the time at which the device came online.
   */
  readonly at: number
}

/** One record of a history, which is one change of an entry, or one burst of typing. */
export interface HistoryLine<Value = unknown> extends ChangeOrigin {
  /** Unique among the records. It stays the same while a burst goes on. */
  readonly id: string
  /** What has happened to the entry. */
  readonly type: 'added' | 'edited' | 'deleted'
  /** The fields that have changed. It is empty for a value without fields, such as a text. */
  readonly fields: readonly string[]
  /** Those fields as they were, or the whole value if it has none. A new entry has `undefined`. */
  readonly before: Partial<Value> | undefined
  /** The same after the change. A deleted entry has `undefined`. */
  readonly after: Partial<Value> | undefined
  /**
   * True if `before` and `after` are left out. That happens if the record would exceed 500 KiB, if
   * the values are not JSON, if the history's quota is used up, or if the entry was deleted on a
   * full server.
   */
  readonly lacksValues?: true
}

/** Options for reading a history. */
export interface ReadHistoryOptions {
  /** How many of the newest records are read. @default 100 */
  readonly limit?: number | undefined
}

/** The history of an entry, as a page knows it. */
export interface HistoryState<Value = unknown> {
  /** The newest record comes first. */
  readonly lines: readonly HistoryLine<Value>[]
  /** False until the first read. */
  readonly isKnown: boolean
  /** `ERR_FORBIDDEN` if the user may not read it, or the collection keeps none. */
  readonly error: StoreError | undefined
}
