/**
 * The types of a list's change feed, as a reader inside the running peer gets it. `README.md` says
 * why it can be trusted.
 *
 * One *owner* of the list, a peer with a replica of it, serves the feed. A *reset* is a full
 * listing, over one page or several, for a reader whose cursor is missing or no longer usable.
 */
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import type { WholeRecord } from '../../../dynamo/core/versions/record.ts'

/** The state of one item at the owner. */
export interface FeedItem {
  /** The whole key: list and item. */
  readonly key: Uint8Array
  /**
   * The record with all its values, dots and its context, so a write can be based on it. It is
   * `emptyRecord` for an item whose tombstone has been garbage-collected.
   *
   * To save bytes, a record with only one sibling may lack the list of writes that this sibling
   * supersedes. Replicas need that list, so such a record should not be merged into a replica. The
   * exception is a record that may be the last existing copy of its item.
   */
  readonly record: WholeRecord
  /** True when the item has no value. */
  readonly isDeleted: boolean
}

/** Some changed items, or none: an empty page tells that the cursor or `isCurrent` has changed. */
export interface FeedPage {
  /**
   * Each item at most once. They are states, not history: after a change of owner, one may be older
   * than what the reader has.
   */
  readonly items: readonly FeedItem[]
  /** Where to resume once this page is applied, also in the middle of a reset. */
  readonly cursor: Uint8Array
  /**
   * True for the first page of a reset. The reset lists all items in key order, without the deleted
   * ones. An item that none of its pages names is gone.
   */
  readonly reset: boolean
  /**
   * The item up to which a reset has listed the list. It is `undefined` outside a reset, and in the
   * page that ends one.
   */
  readonly last: Uint8Array | undefined
  /**
   * True when the reader has now caught up with an owner that will tell it of further changes. It
   * holds until a page says otherwise.
   */
  readonly isCurrent: boolean
  /**
   * The owner's sum of `checksumOf` over the whole list (`dynamo/protocol/feed/list-sums.ts`), to
   * compare with the reader's own. Only a page with which the reader has caught up has one. Under a
   * stream of writes the two may differ for a page or two.
   */
  readonly check: number | undefined
  /** The owner that the page comes from; `undefined` while none answers. */
  readonly owner: PeerId | undefined
  /** True if that owner has never received the list, and so may lack any item. */
  readonly isOrphaned?: boolean
}

export interface FeedOptions {
  /**
   * Where the feed begins. With the `cursor` of an earlier page, it resumes after that page. With
   * `'now'`, it gives only the changes that follow its first page with `isCurrent`.
   * @default a reset
   */
  readonly cursor?: Uint8Array | 'now' | undefined
  /** Ends the feed. */
  readonly signal?: AbortSignal | undefined
}

/**
 * The pages of one list. Nothing is queued for a slow reader. The feed goes on when an owner, a
 * connection or a storage is lost. It ends when the signal aborts, the reader stops iterating or
 * the peer stops. It throws only `ERR_FORBIDDEN`.
 *
 * A feed begins as not current, and gives no page until an owner answers.
 */
export interface ListFeed extends AsyncIterableIterator<FeedPage, undefined, undefined> {
  /** Makes a coming page a reset. */
  reset(): void
}
