/**
 * A *source* is what keeps the watch of a list up to date. It is the change feed of an owner
 * (`list-follower.ts`), or with full replication this peer's own replica (`replica-source.ts`). A
 * *window* is the result of one live query on the list (`range-window.ts`), and a *span* is an
 * interval of keys.
 */
import type { WholeRecord } from '../../../dynamo/core/versions/record.ts'
import type { WindowFeed } from './range-window.ts'
import type { MissingSpan, WatchedList } from './watched-list.ts'
import type { WatchedPeer } from './watched-peer.ts'

export interface ListSource extends WindowFeed {
  readonly followsWholeList: boolean
  /** True during a read of the owners that fills a window. */
  readonly isFilling: boolean
  /** True if the disk lacks an item that the source has brought. */
  readonly hasLostCopies: boolean
  /** True while the source would bring a change of this item, and has missed none. */
  isCurrent(name: string): boolean
  /**
   * Called when a read has brought this item. Returns true if the source has made that read to fill
   * a window, so that the record counts as if the source had brought it.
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
   * Called when the source has brought this record. `isUnproven` is true if the record is from a
   * replica that may lag.
   */
  readonly itemReceived: (key: Uint8Array, record: WholeRecord, isUnproven: boolean) => void
  /** Called when it has changed which items the source is up to date on (`isCurrent`). */
  readonly changed: () => void
}
