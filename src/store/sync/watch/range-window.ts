/**
 * One reader's *window* on a watched list. The window is the result of a live query: the items
 * within its bounds, up to its limit. The *reader* is the tab that shows them, and has its own
 * copy. It updates that copy by *patches* (`patches.ts`), which it gets from `take`. The first
 * patches list all items, and later ones have only the changes.
 *
 * The window keeps a dirty set of the items that have changed since the last patch, and makes the
 * next patch of those alone. So no queue grows for a slow reader, and a change costs the same in a
 * list of any length.
 *
 * The window is *current* while the list's change feed keeps it up to date. Otherwise its items
 * come from the cache, which the public API calls `'kept'`. It is *editable* if an edit need not
 * wait for the owners, because the window is current or the device knows that it is offline.
 *
 * An item's *name* is its key as a string, and a *span* is an interval of keys. The watched list
 * has three sets of spans. In `loaded`, all that this device has is in memory. In `complete`, no
 * item is missing. And `followed` is what the feed keeps up to date.
 */
import { equalBytes, toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { listPrefix } from '../../../dynamo/core/ring/two-part-key.ts'
import { emptyRecord, valueBytes, type WholeRecord } from '../../../dynamo/core/versions/record.ts'
import type { CheckedRange } from '../../engine/input/options.ts'
import { itemNamed, splitAtHole } from '../local/span-sets.ts'
import { isCovered, isIn, spanOf, type Span } from '../local/spans.ts'
import { hasValue } from '../local/stored-view.ts'
import type { WatchedList, MissingSpan } from './watched-list.ts'
import { ChangeFlag } from './change-flag.ts'
import {
  patchMax,
  readerOf,
  type RangePatch,
  type RangeState,
  type RecordReader,
  type ShownItem
} from './patches.ts'
import { firstWaitOf, type WatchedPeer } from './watched-peer.ts'

/**
 * Items that are in memory beyond the limit, so that most deletes need no read to fill the window
 * again.
 */
const readAheadItems = 8
/**
 * How long the reader is still told that the window is current after the feed has fallen behind. A
 * feed that only switches to another owner catches up within this time. Without the delay, the
 * app's "offline" badge would flicker at each such switch.
 */
const staysCurrentMs = 1000

/** What a window needs to know of the feed that it lives on. */
export interface WindowFeed {
  readonly watched: WatchedList
  /** True while the feed has caught up. */
  readonly isLive: boolean
  /** True while the items here are from an owner that had not received the whole list. */
  readonly isOrphaned: boolean
  /** True while items are arriving that do not make a whole range yet. */
  readonly isDownloading: boolean
  /** While some pages of a download have arrived and others have not: the spans of those pages. */
  readonly downloaded: readonly Span[]
}

export class RangeWindow {
  readonly changeFlag = new ChangeFlag()
  readonly span: Span
  limit: number
  /**
   * The number of the reader's last `markWatch` call, which works as a barrier. The next patch
   * carries this number. When the reader sees it, the reader knows that its copy has all writes
   * that were answered before that call (`patches.ts`).
   */
  mark = 0
  readonly #peer: WatchedPeer
  #feed: WindowFeed
  readonly #range: CheckedRange
  /** What the reader has of each item. */
  readonly #sent = new Map<string, WholeRecord>()
  readonly #dirty = new Set<string>()
  /** The span that the reader sees; `undefined` before its first listing. */
  #visibleSpan: Span | undefined
  /** The state in the last patch; `undefined` also between two patches of one change. */
  #sentState: RangeState | undefined
  #isCurrent = false
  /**
   * Is set while the window waits for the owners: at its start, and after it has ceased to be
   * current.
   */
  #cancelWait: (() => void) | undefined

  constructor(peer: WatchedPeer, feed: WindowFeed, range: CheckedRange) {
    this.#peer = peer
    this.#feed = feed
    this.#range = range
    this.span = spanOf(range)
    this.limit = range.limit
    if (firstWaitOf(peer) > 0) this.#waitForOwners(firstWaitOf(peer))
  }

  /**
   * Returns the part of the range that must still be read, given that `spans` have been read.
   * Returns `undefined` if nothing is missing. The window needs one item more than its limit, to
   * tell the reader whether the list goes on (`next`).
   */
  missingSpan(spans: readonly Span[]): MissingSpan | undefined {
    const { reverse } = this.#range
    const { covered, rest } = splitAtHole(spans, this.span, reverse)
    if (rest === undefined) return undefined
    const count = this.#feed.watched.countIn(covered)
    if (count > this.limit) return undefined
    return { span: rest, count: this.limit + readAheadItems - count, reverse }
  }

  /** The span that must stay in memory for this window. */
  get needed(): Span {
    return this.#spanOfFirst(this.#feed.watched.loaded, this.limit + readAheadItems)
  }

  /**
   * Call before the watch drops the items beyond the limit from memory. The reader may still have
   * some of them, as when new messages have pushed them out of a chat's window. They are marked as
   * dirty while their names are still known, so that the next patch removes them.
   */
  dropBeyondLimit(): void {
    if (this.#visibleSpan !== undefined)
      this.#moveTo(this.#spanOfFirst([this.#visibleSpan], this.limit))
  }

  changed(name: string, shown: WholeRecord): void {
    if (!isIn(this.span, name)) return
    const isSeen =
      this.#visibleSpan !== undefined && isIn(this.#visibleSpan, name) && hasValue(shown)
    if (isSeen || this.#sent.has(name)) this.#dirty.add(name)
    else this.#dirty.delete(name)
    this.changeFlag.set()
  }

  /**
   * Decides anew whether the window is current. Call it when the feed has caught up or fallen
   * behind, or a span has been filled.
   *
   * A window becomes current once the feed is live and follows all items that the window needs. It
   * then stays current for as long as the feed is live. So if Ada raises the limit to load more
   * items, the window does not fall back to `'kept'` while those items are fetched.
   */
  review(): void {
    const { watched, isLive } = this.#feed
    const wasCurrent = this.#isCurrent
    this.#isCurrent = isLive && (wasCurrent || this.missingSpan(watched.followed) === undefined)
    if (wasCurrent && !this.#isCurrent) this.#waitForOwners(staysCurrentMs)
    this.changeFlag.set()
  }

  /**
   * Returns the next patch, if anything has changed. It finds the span of the first `limit` items,
   * marks the items that enter or leave as dirty, and sends the dirty ones. A first listing may be
   * held back until there is something to show.
   */
  take(): RangePatch | undefined {
    const { watched } = this.#feed
    const visibleSpan = this.#spanOfFirst(
      this.#isCurrent ? watched.followed : watched.loaded,
      this.limit
    )
    const isFirst = this.#visibleSpan === undefined
    if (isFirst && this.#isTooEarlyForCache()) return undefined
    const isKnown = this.#isKnown(visibleSpan)
    // A long list is shown while it is downloaded, as soon as its first pages have an item.
    const hasFirstPages = watched.countIn(this.#spanOfFirst(this.#feed.downloaded, 1)) > 0
    if (isFirst && !isKnown && !hasFirstPages) return this.#unknownPatch()
    if (this.#awaitsReplacements(visibleSpan)) return undefined
    this.#moveTo(visibleSpan)
    const { changed, removed } = this.#takeDirty(visibleSpan)
    // A change that needs several patches brings its state with the last one.
    const state =
      this.#dirty.size > 0 ? undefined : this.#stateOf(visibleSpan, !isKnown && hasFirstPages)
    const hasNoItems = changed.length + removed.length === 0
    if (hasNoItems && state !== undefined && isSameState(state, this.#sentState)) return undefined
    this.#sentState = state
    return { isFirst, changed, removed, view: state, reader: this.#readerOf(changed) }
  }

  /** Call when another source keeps the same list up to date from now on. */
  setFeed(feed: WindowFeed): void {
    this.#feed = feed
  }

  close(): void {
    this.#cancelWait?.()
  }

  get #isWaitingForOwners(): boolean {
    return this.#cancelWait !== undefined && !this.#peer.run.connectivity.isOffline
  }

  /**
   * True while a first listing must not come from the cache yet. The owners get a short time to
   * answer first, and the window's items must have been read from the disk.
   */
  #isTooEarlyForCache(): boolean {
    if (this.#isCurrent) return false
    return this.#isWaitingForOwners || this.missingSpan(this.#feed.watched.loaded) !== undefined
  }

  /**
   * True while items have left, and those that take their place are on their way. Say that somebody
   * deletes all 20 items of a window on a long list. The reader gets the next 20 in the same
   * change, so the user never sees an empty list.
   */
  #awaitsReplacements(visibleSpan: Span): boolean {
    const { watched, isDownloading } = this.#feed
    return (
      isDownloading &&
      watched.countIn(visibleSpan) < Math.min(this.limit, this.#sent.size) &&
      this.missingSpan(watched.followed) !== undefined
    )
  }

  #waitForOwners(ms: number): void {
    this.#cancelWait?.()
    this.#cancelWait = this.#peer.run.clock.schedule(ms, () => {
      this.#cancelWait = undefined
      this.changeFlag.set()
    })
  }

  /** The span of the first `count` items, as far as `spans` have no hole. */
  #spanOfFirst(spans: readonly Span[], count: number): Span {
    const { reverse } = this.#range
    return this.#feed.watched.shortened(
      splitAtHole(spans, this.span, reverse).covered,
      count,
      reverse
    )
  }

  /**
   * True if this device knows enough of `visibleSpan` to list it. Without this test, the user would
   * see "no items" for a list that has only not been read yet. One of these must hold:
   * - The span is complete, so even an empty result is right. A newcomer's empty replica is not.
   * - The span has items, and either the disk had items of this list, or no download is under way.
   * - This device has writes of its own in the range.
   *
   * So the items of a first download that is still under way do not count here. `take` shows them
   * all the same, and marks the state as `isFirstLoad`.
   */
  #isKnown(visibleSpan: Span): boolean {
    const { watched, isDownloading, downloaded } = this.#feed
    const isLoading =
      isDownloading || (downloaded.length > 0 && this.#peer.run.connectivity.isConnected)
    const hasItems = watched.countIn(visibleSpan) > 0
    const isEmptyAtNewcomer = !hasItems && this.#peer.run.protocol.isNewcomer
    if (isCovered(watched.complete, visibleSpan) && !isEmptyAtNewcomer) return true
    if (hasItems && (watched.hasStoredItems || !isLoading)) return true
    // The overlay has this device's own writes, which are shown on top of the owners' data.
    for (const key of this.#peer.view.overlay.keys(watched.list))
      if (isIn(this.span, toMapKey(key))) return true
    return false
  }

  /**
   * Returns a patch without items, which says that nothing is known of the range. While the device
   * is online, the reader just waits for the owners' items, and gets no first such patch. Offline
   * no items will come, and to a newcomer they may not, so the reader is told. After that, it gets
   * another whenever the state changes.
   */
  #unknownPatch(): RangePatch | undefined {
    const { connectivity, protocol } = this.#peer.run
    const isEditable = connectivity.isOffline || protocol.isNewcomer
    const state = {
      from: 'kept',
      isWhole: false,
      next: undefined,
      isKnown: false,
      isEditable,
      mark: this.mark
    } as const
    const isWorthSending =
      this.#sentState === undefined ? isEditable : !isSameState(state, this.#sentState)
    if (!isWorthSending) return undefined
    this.#sentState = state
    return { isFirst: false, changed: [], removed: [], view: state, reader: this.#readerOf([]) }
  }

  /**
   * Moves the window's far edge, which is the only one that moves. The items that it passes have
   * entered or left.
   */
  #moveTo(visibleSpan: Span): void {
    const { reverse } = this.#range
    const edgeOf = (span: Span): string => (reverse ? span.from : span.before)
    const start = reverse ? this.span.before : this.span.from
    const oldEdge = this.#visibleSpan === undefined ? start : edgeOf(this.#visibleSpan)
    const [from, before] = [oldEdge, edgeOf(visibleSpan)].sort() as [string, string]
    for (const name of this.#feed.watched.namesIn({ from, before }, reverse)) this.#dirty.add(name)
    this.#visibleSpan = visibleSpan
  }

  /** Takes as many dirty items as fit into one patch. The others stay dirty for the next. */
  #takeDirty(visibleSpan: Span): Pick<RangePatch, 'changed' | 'removed'> {
    const { list, items } = this.#feed.watched
    const prefixLength = listPrefix(list).length
    const changed: ShownItem[] = []
    const removed: string[] = []
    let bytes = 0
    for (const name of this.#dirty) {
      if (changed.length + removed.length === patchMax.items || bytes >= patchMax.bytes) break
      this.#dirty.delete(name)
      const item = isIn(visibleSpan, name) ? items.all.get(name) : undefined
      const shown = item?.shown ?? emptyRecord
      if (item === undefined || !hasValue(shown)) {
        if (this.#sent.delete(name)) removed.push(name.slice(prefixLength))
      } else if (this.#sent.get(name) !== shown) {
        this.#sent.set(name, shown)
        changed.push({ name: name.slice(prefixLength), record: shown })
        bytes += valueBytes(shown)
      }
    }
    return { changed, removed }
  }

  #readerOf(items: readonly ShownItem[]): RecordReader {
    const { protocol, seal } = this.#peer.run
    return readerOf(items, protocol.members, seal)
  }

  #stateOf(visibleSpan: Span, isFirstLoad: boolean): RangeState {
    const { watched } = this.#feed
    const { reverse } = this.#range
    // A window that has just ceased to be current still counts as current for `staysCurrentMs`.
    const isCurrent =
      this.#isCurrent || (this.#sentState?.from === 'owners' && this.#isWaitingForOwners)
    const edge = reverse ? visibleSpan.from : visibleSpan.before
    const end = reverse ? this.span.from : this.span.before
    return {
      from: isCurrent ? 'owners' : 'kept',
      isWhole:
        isCovered(watched.complete, visibleSpan) || this.#peer.view.isReplicaWhole(watched.list),
      next: edge === end ? undefined : itemNamed(watched.list, edge),
      isKnown: true,
      isFirstLoad,
      isOrphaned: this.#feed.isOrphaned || this.#peer.run.protocol.isOrphaned(watched.list),
      isEditable: isCurrent || this.#peer.run.connectivity.isOffline,
      mark: this.mark
    }
  }
}

/** The fields of a state that `===` can compare, which are all but `next`. */
const plainFields = [
  'from',
  'isWhole',
  'isKnown',
  'isFirstLoad',
  'isOrphaned',
  'isEditable',
  'mark'
] as const

function isSameState(a: RangeState, b: RangeState | undefined): boolean {
  const isSameNext =
    a.next === undefined || b?.next === undefined ? a.next === b?.next : equalBytes(a.next, b.next)
  return isSameNext && plainFields.every(field => a[field] === b?.[field])
}
