/**
 * The interface between the watch of a list and its *source*, which delivers the list's changes to
 * it. The source is the change feed of an owner (`list-follower.ts`), or with full replication this
 * peer's own replica (`replica-source.ts`).
 *
 * A *window* is the result of one live query on the list (`range-window.ts`). When a window lacks
 * items, the source reads them, which *fills* the window. A *span* is an interval of keys, and an
 * item's `name` is its key as a string.
 */
import type { WholeRecord } from '../../../dynamo/core/versions/record.ts'
import type { WindowFeed } from './range-window.ts'
import type { MissingSpan, WatchedList } from './watched-list.ts'
import type { WatchedPeer } from './watched-peer.ts'

export interface ListSource extends WindowFeed {
  readonly followsWholeList: boolean
  /** True during a read of the owners that fills a window. */
  readonly isFilling: boolean
  /** True if the disk lacks an item that the source has delivered. */
  readonly hasLostCopies: boolean
  /** True while the source would deliver a change of this item, and has missed none. */
  isCurrent(name: string): boolean
  /**
   * The watch calls this when a read of the owners has returned this item. A read that finds
   * something new may mean that the feed has missed a change. But that is not so if the source
   * itself is reading the item to fill a window. In that case this returns true, and the watch
   * treats the record like one from the feed. It returns false all the same if the feed has
   * delivered the item since that read began.
   */
  isFilledBy(name: string): boolean
  /** Called when the windows or their items have changed. */
  fillWindows(): void
  /** Called when items outside the windows were dropped from memory. */
  trimmed(): void
  connectionChanged(): void
  /**
   * Reads everything again, because the disk may have lost what it had. What is shown stays
   * meanwhile.
   */
  beginAgain(): void
}

export interface SourceDependencies {
  readonly peer: WatchedPeer
  readonly watched: WatchedList
  readonly signal: AbortSignal
  readonly failed: (error: unknown) => void
  /** Resolves when the windows have all that the disk can give them. */
  readonly loaded: () => Promise<void>
  /** What some window lacks beyond the *followed* spans, which the source keeps up to date. */
  readonly missingSpan: () => MissingSpan | undefined
  readonly belongsInMemory: (name: string) => boolean
  /**
   * The source calls this for each record that it delivers. `isUnproven` is true if the record is
   * from a replica that may lag.
   */
  readonly itemReceived: (key: Uint8Array, record: WholeRecord, isUnproven: boolean) => void
  /** The source calls this when `isCurrent` may give another answer for some item. */
  readonly changed: () => void
}
