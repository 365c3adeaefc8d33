/** The public types of a list's change feed, whose cursor survives restarts. */
import type { StoreError } from '../../dynamo/core/errors.ts'
import type { Remarks } from './remarks.ts'
import type { RangeEntry } from './requests.ts'

export interface ChangesOptions {
  /**
   * The `cursor` of the last page that you have dealt with, or `'now'` for later changes only. With
   * `'now'`, the first page is empty and has a cursor.
   *
   * If you give no cursor, the feed begins with the whole list, as a `reset`. It also does so if
   * the cursor is damaged, belongs to another list, or is too old.
   */
  readonly cursor?: string | null | undefined
  /** Ends the iteration. */
  readonly signal?: AbortSignal | undefined
}

/** One page of a list's feed. */
export interface ListChanges {
  /**
   * The present state of items that have changed, each with its `item`, `values`, `siblings` and a
   * `context` to write with. A deleted item has no `values`. If an item has changed several times,
   * you may get only its latest version. You may also get the same version more than once.
   */
  readonly changes: readonly RangeEntry[]
  /**
   * Where to resume. Save it when you have dealt with the page, and for every page, also an empty
   * one.
   */
  readonly cursor: string
  /** Forget all items first: the whole list follows, in this page and the next ones. */
  readonly reset: boolean
  /**
   * True when you have caught up with a peer that owns the list. If contact with the owners is
   * lost, you get an empty page in which this is false.
   */
  readonly isCurrent: boolean
}

/** One page of a collection's feed. */
export interface CollectionChanges<Value> extends Omit<ListChanges, 'changes'> {
  /** The present value of entries that have changed; `undefined` for a deleted one. */
  readonly changes: readonly ({
    readonly id: string
    readonly value: Value | undefined
  } & Remarks<Value>)[]
  /**
   * Changed entries with a value that this client cannot read. If none of its values can be read,
   * an entry is not among the `changes`.
   */
  readonly unreadable: readonly { readonly id: string; readonly error: StoreError }[]
}
